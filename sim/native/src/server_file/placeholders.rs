//! Fills in placeholders such as `{address}`, and turns commands into programs.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex_lite::{Captures, Regex};
use synod_adapter::membership::Deployment;
use synod_adapter::{Node, Setup, Span};

use super::texts::{TextError, Texts};
use super::{ServerFile, shell_script};
use crate::error::RunnerError;
use crate::kernel::fs::host::Host;
use crate::kernel::fs::layout::ASSERTIONS;
use crate::kernel::fs::{CONFIG, DATA, TEMPORARY};
use crate::kernel::memory::MILLISECOND;
use crate::kernel::net::address_of;
use crate::kernel::platform::Program;

/// The placeholders that are the same on all replicas.
pub(super) const OF_CLUSTER: &[&str] = &[
    "peers",
    "replicas",
    "data",
    "config",
    "folder",
    "election-ms",
    "election-max-ms",
    "heartbeat-ms",
];
/// Those that identify one replica.
pub(super) const OF_PEER: &[&str] = &["name", "id", "address"];
pub(super) const OTHERS: &str = "others";
pub(super) const LOCAL: &str = "local";

/// The software version with the first value of each placeholder in `upgrade`.
pub(crate) const OLD_VERSION: u32 = 1;
pub(crate) const NEW_VERSION: u32 = 2;

/// Matches `{{literal}}`, a shell's `${variable}`, or `{placeholder}`.
static BRACES: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\{(\{[\w-]+\})\}|\$\{|\{([A-Za-z][\w-]*)\}").expect("the pattern is valid")
});

/// Replaces each placeholder in `template` by its `value`.
pub(crate) fn fill(template: &str, mut value: impl FnMut(&str) -> String) -> String {
    let replace = |found: &Captures<'_>| match (found.get(1), found.get(2)) {
        (Some(literal), _) => literal.as_str().to_owned(),
        (_, Some(name)) => value(name.as_str()),
        _ => found[0].to_owned(),
    };
    BRACES.replace_all(template, replace).into_owned()
}

/// Returns the names of the placeholders in `template`.
pub(super) fn names_in(template: &str) -> Vec<String> {
    let mut names = Vec::new();
    fill(template, |name| {
        names.push(name.to_owned());
        String::new()
    });
    names
}

/// The values of the placeholders for one replica.
#[derive(Clone, Copy)]
pub(crate) struct Placeholders<'a> {
    pub file: &'a ServerFile,
    pub host: &'a dyn Host,
    pub setup: &'a Setup,
    pub deployment: &'a Deployment,
    pub node: Node,
    /// The machine on which a command runs. Only a command of the operator can be about another `node`.
    pub local: Node,
}

impl<'a> Placeholders<'a> {
    pub const fn new(
        file: &'a ServerFile,
        host: &'a dyn Host,
        (setup, deployment): &'a (Setup, Deployment),
        node: Node,
    ) -> Self {
        Self {
            file,
            host,
            setup,
            deployment,
            node,
            local: node,
        }
    }

    /// Returns the members at the time when this machine was set up.
    fn members(&self) -> &[Node] {
        self.deployment
            .joining
            .as_ref()
            .map_or(&self.deployment.founders, |it| &it.members)
    }

    /// Returns whether this replica forms the cluster. It does not if it joins again later, on a new machine.
    pub fn is_first_founder(&self) -> bool {
        self.deployment.joining.is_none() && self.deployment.founders.first() == Some(&self.node)
    }

    /// Returns how many times faster than the simulator's clocks those of the server run.
    pub fn clock_speed(&self) -> u64 {
        let (asked, _) = self.setup.knobs.election_timeout;
        self.file
            .election_timeout
            .as_deref()
            .map_or(1, |own| own.0.div_ceil(asked.0.max(1)))
    }

    pub fn fill(&self, template: &str) -> String {
        self.fill_with(template, &mut |text| text)
    }

    /// Fills in `template`, and passes each value that is not from the server file or from Synod through `escape`.
    fn fill_with(&self, template: &str, escape: &mut dyn FnMut(String) -> String) -> String {
        let millis = |span: Span| {
            (span.0 * self.clock_speed())
                .div_ceil(MILLISECOND)
                .to_string()
        };
        let settings = &self.setup.knobs;
        fill(template, |name| match name {
            "name" => self.node.to_string(),
            "id" => (self.node.0 + 1).to_string(),
            "address" => address_of(self.node).to_string(),
            "peers" => self.peers_except(None, escape),
            OTHERS => self.peers_except(Some(self.node), escape),
            LOCAL => address_of(self.local).to_string(),
            "replicas" => self.members().len().to_string(),
            "data" => DATA.to_owned(),
            "config" => CONFIG.to_owned(),
            "folder" => escape(self.host.folder().to_owned()),
            "election-ms" => millis(settings.election_timeout.0),
            "election-max-ms" => millis(settings.election_timeout.1),
            // Servers such as etcd refuse a longer interval.
            "heartbeat-ms" => millis(
                settings
                    .heartbeat
                    .min(Span(settings.election_timeout.0.0 / 5)),
            ),
            name if self.file.first.contains_key(name) => self.fill_with(
                &self.file.first[name][usize::from(!self.is_first_founder())],
                escape,
            ),
            name if self.file.join.contains_key(name) => self.fill_with(
                &self.file.join[name][usize::from(self.deployment.joining.is_some())],
                escape,
            ),
            name if self.file.upgrade.contains_key(name) => self.fill_with(
                &self.file.upgrade[name][usize::from(self.deployment.version != OLD_VERSION)],
                escape,
            ),
            option => {
                let listed = self.file.options.get(option).map_or(&[][..], |it| it);
                match settings.own.get(option) {
                    Some(value) if listed.iter().any(|it| it.0 == *value) => value.clone(),
                    Some(value) => {
                        self.host.show_paths_in(value);
                        escape(value.clone())
                    }
                    None => listed.first().map(|it| it.0.clone()).unwrap_or_default(),
                }
            }
        })
    }

    fn peers_except(
        &self,
        omitted: Option<Node>,
        escape: &mut dyn FnMut(String) -> String,
    ) -> String {
        let template = self
            .file
            .peer
            .as_deref()
            .map_or("{address}", String::as_str);
        let nodes = self
            .members()
            .iter()
            .copied()
            .filter(|node| Some(*node) != omitted);
        let entries =
            Vec::from_iter(nodes.map(|node| Self { node, ..*self }.fill_with(template, escape)));
        entries.join(self.file.peer_separator.as_deref().map_or(",", |it| it))
    }

    /// Returns the words of `command`. There are none if it has an open quote.
    pub(super) fn words(&self, command: &str) -> Result<Vec<String>, TextError> {
        let mut texts = Texts::default();
        let command = self.fill_with(command, &mut |text| texts.hide(text));
        texts.show_in_words(&super::words::split(&command).unwrap_or_default())
    }

    /// Returns the content of the entry of `files` at `path`.
    pub fn content(&self, path: &str, template: &str) -> Result<String, TextError> {
        if !shell_script::is_script(path, template) {
            return Ok(self.fill(template));
        }
        let mut texts = Texts::default();
        let script = self.fill_with(template, &mut |text| texts.hide(text));
        texts.show_in_script(&script)
    }

    /// Returns the paths of the file's `programs`.
    pub fn further_programs(&self) -> impl Iterator<Item = String> {
        self.file
            .programs
            .iter()
            .filter_map(|it| self.host.find_program(&self.fill(it)))
    }

    pub fn program(&self, command: &str) -> Result<Program, RunnerError> {
        let missing = || {
            RunnerError::Configuration(format!(
                "cannot find the program of `{}`",
                self.fill(command)
            ))
        };
        let mut arguments = self.words(command)?;
        let path = (arguments.first())
            .and_then(|it| self.host.find_program(it))
            .ok_or_else(missing)?;
        arguments[0] = path.clone();
        let programs = self.further_programs().chain([path]);
        let folders = programs.filter_map(|it| Some(format!("{}:", it.rsplit_once('/')?.0)));
        let search_path = String::from_iter(folders) + "/usr/local/bin:/usr/bin:/bin";
        let mut environment = BTreeMap::from([
            ("PATH".to_owned(), search_path),
            ("HOME".to_owned(), TEMPORARY.to_owned()),
            (
                "ANTITHESIS_SDK_LOCAL_OUTPUT".to_owned(),
                ASSERTIONS.to_owned(),
            ),
        ]);
        environment.extend(self.file.env.iter().map(|(name, value)| {
            (
                name.clone(),
                Self {
                    node: self.local,
                    ..*self
                }
                .fill(value),
            )
        }));
        Ok(Program {
            path: arguments[0].clone(),
            arguments,
            environment,
        })
    }
}
