//! What a sweep needs to know about the child processes of an [`Engine`].

use std::any::Any;
use std::path::Path;
use std::time::Duration;

use synod_adapter::Subject;
use synod_adapter::internal::Runner;
use xxhash_rust::xxh3::xxh3_64;

use crate::{Engine, first_differing_line, unreaped_cpu_time};

pub(crate) struct ChildRunner<'a>(pub &'a Engine);

impl Runner for ChildRunner<'_> {
    fn option(&self) -> &'static str {
        "--exec"
    }

    fn selection(&self) -> Option<(&str, Duration)> {
        let engine = self.0.as_installed()?;
        Some((engine.command()?, engine.step_timeout()))
    }

    fn installed_engine(&self) -> Option<&'static dyn Any> {
        Some(self.0.as_installed()?)
    }

    fn provenance(&self) -> Vec<(&'static str, &str)> {
        Vec::from_iter(self.0.command().map(|command| ("exec", command)))
    }

    /// Covers the command and the files that it names, but nothing that those files load.
    fn identity(&self) -> u64 {
        let command = self.0.command().unwrap_or_default();
        let words = command
            .split_whitespace()
            .map(|word| word.trim_matches(['\'', '"']));
        let files = words
            .filter(|word| Path::new(word).is_file())
            .flat_map(std::fs::read);
        let hashes = files.flat_map(|file| xxh3_64(&file).to_le_bytes());
        xxh3_64(&Vec::from_iter(command.bytes().chain(hashes)))
    }

    fn first_difference(&self, run: &mut dyn FnMut()) -> Option<String> {
        Some(format!(
            "{}; a replica must depend only on the lines that it has read since `init`, and write \
             nothing after `done`",
            first_differing_line(run)?
        ))
    }

    fn unreaped_cpu_time(&self) -> Duration {
        unreaped_cpu_time()
    }

    fn stop_idle_processes(&self) {
        self.0.stop_idle_children();
    }
}
