//! Writes a plan as a reproducer with as few lines as possible.
//!
//! A setting is omitted if the file parses to the same plan without it, so this module needs no
//! knowledge of the defaults.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use synod_core::known_names::names;
use synod_reports::record::RunRecord;
use synod_scenario::embedded;
use synod_scenario::form::Repro;
use synod_scenario::library::split_cell;
use synod_scenario::load::parse;
use synod_scenario::names::{NameCategory, Names};
use synod_scenario::plan::Plan;
use synod_scenario::plan::draw::draw;
use synod_scenario::plan::reproducer::{to_toml, to_toml_titled};

use crate::source::Purpose;

/// Converts between plans and minimal reproducer files.
#[derive(Clone)]
pub struct ReproWriter {
    names: Names,
    repro: Repro,
    purpose: Option<Purpose>,
}

/// The TOML section and key of a setting.
pub type SettingPath = (String, String);

/// A reproducer file, split into lines that can be edited separately.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ReproFile {
    /// The lines of `format`, `title`, `why` and `[repro]`.
    pub head: Vec<String>,
    /// The `key = value` line of each setting in the file, with its section and key.
    pub settings: Vec<(SettingPath, String)>,
    /// The lines of the array tables, such as `[[override]]` and `[[step]]`.
    pub lists: Vec<String>,
}

impl ReproFile {
    /// Splits the TOML of a pinned plan.
    fn of(text: &str) -> Self {
        let mut brief = Self::default();
        let mut section = String::new();
        for line in text.lines() {
            if line.starts_with("[[") || !brief.lists.is_empty() {
                brief.lists.push(line.to_owned());
            } else if let Some(name) = line
                .strip_prefix('[')
                .and_then(|line| line.strip_suffix(']'))
                && name != "repro"
            {
                name.clone_into(&mut section);
            } else if section.is_empty() {
                brief.head.push(line.to_owned());
            } else if let Some((key, _)) = line.split_once(" = ") {
                let place = (section.clone(), key.to_owned());
                brief.settings.push((place, line.to_owned()));
            }
        }
        while brief.head.last().is_some_and(String::is_empty) {
            brief.head.pop();
        }
        brief
    }

    /// Returns a copy without the settings that satisfy `gone`.
    pub fn without(&self, gone: impl Fn(&SettingPath) -> bool) -> Self {
        let mut left = self.clone();
        left.settings.retain(|(place, _)| !gone(place));
        left
    }

    /// Returns the range of each table in [`Self::lists`], including its trailing empty line.
    pub fn blocks(&self) -> Vec<Range<usize>> {
        let starts = self
            .lists
            .iter()
            .enumerate()
            .filter(|(_, line)| line.starts_with("[["));
        let starts: Vec<usize> = starts.map(|(place, _)| place).collect();
        let ends = starts.iter().skip(1).copied().chain([self.lists.len()]);
        starts
            .iter()
            .copied()
            .zip(ends)
            .map(|(start, end)| start..end)
            .collect()
    }

    /// Returns a copy in which one of the [`Self::blocks`] has no effect. A scripted step keeps its
    /// delay, so that later steps run at the same times.
    pub fn with_block_disabled(&self, block: &Range<usize>) -> Self {
        let lines = &self.lists[block.clone()];
        let has = |key: &str| lines.iter().any(|line| line.starts_with(key));
        // A nemesis fault is independent of the script, so no step depends on its timing.
        let is_nemesis = has("at = ") && has("hold = ") && !has("line = ");
        let waits = |line: &&String| line.starts_with("after = ") || line.starts_with("at = ");
        let mut left = self.without_block(block);
        if let (false, Some(when)) = (is_nemesis, lines.iter().find(waits)) {
            let idle = ["[[step]]", when, "sleep = \"0s\"", ""].map(str::to_owned);
            left.lists.splice(block.start..block.start, idle);
        }
        left
    }

    /// Returns a copy without one of the [`Self::blocks`].
    pub fn without_block(&self, block: &Range<usize>) -> Self {
        let mut left = self.clone();
        left.lists.drain(block.clone());
        left
    }

    /// Returns all lines of the file, including section headers.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = self.head.clone();
        let mut section = "";
        for ((name, _), line) in &self.settings {
            if section != name {
                lines.extend([String::new(), format!("[{name}]")]);
                section = name;
            }
            lines.push(line.clone());
        }
        if !self.lists.is_empty() {
            lines.push(String::new());
        }
        lines.extend(self.lists.iter().cloned());
        lines
    }

    /// Returns the text of the file.
    pub fn text(&self) -> String {
        self.lines().join("\n") + "\n"
    }

    /// Returns the number of non-empty lines of faults, steps and overrides.
    pub fn entry_line_count(&self) -> usize {
        let has_text = |line: &&String| !line.is_empty();
        self.lists.iter().filter(has_text).count()
    }

    /// Returns the number of non-empty lines after the head.
    pub fn length(&self) -> usize {
        let sections: BTreeSet<&str> = self
            .settings
            .iter()
            .map(|((name, _), _)| name.as_str())
            .collect();
        self.settings.len() + sections.len() + self.entry_line_count()
    }
}

impl ReproWriter {
    /// Creates a writer whose files have `repro` as their `[repro]` section.
    pub fn new(repro: Repro) -> Self {
        Self {
            names: names(),
            repro,
            purpose: None,
        }
    }

    /// Makes [`Self::titled`] quote `purpose`, unless a replay finds it in the built-in library.
    pub fn keep_purpose(&mut self, purpose: Option<Purpose>) {
        let file = split_cell(&self.repro.scenario).0;
        self.purpose = purpose.filter(|_| embedded::files().iter().all(|it| it.0 != file));
    }

    /// Records the failed check and the digest of `record` in the `[repro]` section.
    #[must_use]
    pub fn with_outcome(mut self, record: &RunRecord) -> Self {
        self.repro.check.clone_from(&record.check);
        self.repro.digest = Some(record.digest.clone());
        self
    }

    /// Returns `brief` with the given `title` and `why`, and the complete `[repro]` section.
    pub fn titled(&self, brief: &ReproFile, plan: &Plan, title: &str, why: &str) -> ReproFile {
        let why = &match &self.purpose {
            Some(own) => format!("{why}\nIts scenario is \"{}\": {}", own.title, own.why),
            None => why.to_owned(),
        };
        let mut titled = brief.clone();
        titled.head = ReproFile::of(&to_toml_titled(plan, &self.repro, title, why)).head;
        titled
    }

    /// Returns the message kinds that a file can name, which are none without a message reader.
    pub fn message_kinds(&self) -> Vec<&'static str> {
        self.names
            .of(NameCategory::Message, self.repro.subject.as_deref())
    }

    /// Parses a file into its plan. Returns `None` if the file is invalid.
    pub fn read(&self, text: &str) -> Option<Plan> {
        let scenario = parse("shrunk", text, &[], &self.names).ok()?;
        let seed = scenario
            .repro
            .as_ref()
            .map_or(self.repro.seed, |repro| repro.seed);
        Some(draw(&scenario, seed).without_lines())
    }

    /// Writes `plan` and reads it back. Returns `None` if that changes the plan.
    pub fn round_trip(&self, plan: &Plan) -> Option<Plan> {
        self.read(&to_toml(plan, &self.repro))
            .filter(|read| read == plan)
    }

    /// Returns the shortest file that parses to `plan`.
    pub fn minimal_file(&self, plan: &Plan) -> ReproFile {
        let whole = ReproFile::of(&to_toml(plan, &self.repro));
        let same = |brief: &ReproFile| self.read(&brief.text()).as_ref() == Some(plan);
        let mut brief = self.needed(plan, &whole);
        // A default can depend on other settings, so try to drop each remaining setting too.
        for (place, _) in brief
            .settings
            .clone()
            .into_iter()
            .filter(|(place, _)| place.0 != "knobs")
        {
            let without = brief.without(|other| *other == place);
            if same(&without) {
                brief = without;
            }
        }
        let mut unnumbered = brief.clone();
        unnumbered
            .lists
            .retain(|line| !line.starts_with("number = "));
        if same(&unnumbered) { unnumbered } else { brief }
    }

    /// Starts from a file with almost no settings, and adds those that parse to a wrong value until
    /// the file gives `plan`.
    fn needed(&self, plan: &Plan, whole: &ReproFile) -> ReproFile {
        let mut kept: BTreeSet<SettingPath> = BTreeSet::new();
        kept.insert(("cluster".to_owned(), "replicas".to_owned()));
        loop {
            let brief = whole.without(|place| !kept.contains(place));
            let read = self.read(&brief.text());
            if read.as_ref() == Some(plan) {
                return brief;
            }
            let Some(read) = read else {
                return whole.clone();
            };
            let other = ReproFile::of(&to_toml(&read, &self.repro));
            let other: BTreeMap<&SettingPath, &String> = other
                .settings
                .iter()
                .map(|(place, line)| (place, line))
                .collect();
            let before = kept.len();
            let differ = |(place, line): &&(SettingPath, String)| other.get(place) != Some(&line);
            kept.extend(
                whole
                    .settings
                    .iter()
                    .filter(differ)
                    .map(|(place, _)| place.clone()),
            );
            if kept.len() == before {
                return whole.clone();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disabled_step_keeps_its_delay_and_nemesis_fault_is_removed() {
        let brief = ReproFile::of(
            "format = 1\n\n[[step]]\nnumber = 1\nat = \"1s\"\nhold = \"2s\"\npause = \"r1\"\n\n\
             [[step]]\nline = 7\nafter = \"300ms\"\nkill = \"r1\"\n\n[[step]]\nline = 9\nheal = \"all\"\n",
        );
        let blocks = brief.blocks();
        let left = |nth: usize| brief.with_block_disabled(&blocks[nth]).lists.join("\n");
        assert!(!left(0).contains("pause") && !left(0).contains("sleep"));
        assert!(
            left(1).contains("[[step]]\nafter = \"300ms\"\nsleep = \"0s\"\n\n[[step]]\nline = 9")
        );
        assert!(!left(1).contains("kill") && !left(2).contains("heal"));
        assert_eq!(brief.with_block_disabled(&blocks[2]).blocks().len(), 2);
    }
}
