//! Parses a server file, and checks what its types cannot express.

mod client;
mod patterns;
mod slips;
mod without_effect;

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

use synod_adapter::Node;
use synod_adapter::ids::REPLICAS_MAX;
use synod_scenario::problem::Problem;

pub(crate) use self::without_effect::warnings;
use super::placeholders::{LOCAL, OF_CLUSTER, OF_PEER, OTHERS, Placeholders, fill, names_in};
use super::{FaultClass, KeyPaths, Need, ServerFile, WireProtocol};
use crate::kernel::fs::host::Host;
use crate::kernel::memory::{MILLISECOND, SECOND};
use crate::setup::trial_setup;

/// The most errors, and the most warnings, that are shown.
const PROBLEMS_MAX: usize = 50;

/// Parses the `text` of a file whose programs are on `host`. The problems are in the order of the file.
pub(crate) fn parse(text: &str, host: &dyn Host) -> Result<ServerFile, Vec<Problem>> {
    let file: ServerFile =
        toml::from_str(text).map_err(|error| name_keys(slips::explain(text, &error), text))?;
    let mut validator = Validator {
        text,
        file: &file,
        problems: Vec::new(),
    };
    validator.check_values();
    validator.check_templates();
    // Commands can be filled in only if their placeholders are valid.
    if validator.problems.is_empty() {
        validator.check_programs(host);
    }
    validator.check_client();
    validator.check_operator();
    validator.check_needs();
    validator.check_names();
    validator.check_patterns();
    validator.check_tolerated_faults();
    let mut problems = validator.problems;
    problems.sort_by_key(|it| it.place.as_ref().map(|place| place.start));
    if problems.is_empty() {
        Ok(file)
    } else {
        Err(name_keys(problems, text))
    }
}

/// Adds to each title the key at the problem's place in `text`, unless it has that key already.
fn name_keys(mut problems: Vec<Problem>, text: &str) -> Vec<Problem> {
    let keys = KeyPaths::of(text);
    problems.truncate(PROBLEMS_MAX);
    for Problem { wrong, place } in &mut problems {
        let key = place.as_ref().and_then(|it| keys.at(it.start));
        if let Some(key) = key.filter(|it| !wrong.title.contains(&format!("`{it}`"))) {
            wrong.title += &format!(" (at `{key}`)");
        }
    }
    problems
}

/// Returns the one of the `known` placeholders in `template` that lacks a brace.
fn with_one_brace<'a>(template: &str, known: &[&'a str]) -> Option<&'a str> {
    let rest = fill(template, |_| " ".to_owned());
    let is_in_name = |it: char| it.is_alphanumeric() || "-_".contains(it);
    let names = match rest.matches('{').count().cmp(&rest.matches('}').count()) {
        Ordering::Equal => Vec::new(),
        Ordering::Greater => {
            let after = rest.split('{').skip(1);
            Vec::from_iter(after.flat_map(|it| it.split(|it| !is_in_name(it)).next()))
        }
        Ordering::Less => {
            let before = rest.rsplit('}').skip(1);
            Vec::from_iter(before.flat_map(|it| it.rsplit(|it| !is_in_name(it)).next()))
        }
    };
    known.iter().copied().find(|it| names.contains(it))
}

fn unknown(place: Range<usize>, noun: &str, name: &str, known: &[&str]) -> Problem {
    let distances = known
        .iter()
        .map(|it| (strsim::damerau_levenshtein(&name.to_lowercase(), it), it));
    let closest = distances
        .min()
        .filter(|(distance, _)| *distance <= 1 + name.len() / 4);
    let hint = closest.map_or_else(String::new, |(_, it)| format!("did you mean `{it}`? "));
    Problem::at(
        place,
        format!("`{name}` is not a known {noun} here"),
        format!("unknown {noun}"),
        format!("{hint}known: {}", known.join(", ")),
    )
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_lowercase())
        && name
            .chars()
            .all(|it| matches!(it, 'a'..='z' | '0'..='9' | '-' | '_'))
}

struct Validator<'a> {
    text: &'a str,
    file: &'a ServerFile,
    problems: Vec<Problem>,
}

impl Validator<'_> {
    fn require(&mut self, holds: bool, place: Range<usize>, title: &str, help: &str) {
        if !holds {
            self.problems
                .push(Problem::at(place, title, "invalid here", help));
        }
    }

    fn require_within(
        &mut self,
        (value, place): (u64, Range<usize>),
        range: RangeInclusive<u64>,
        help: &str,
    ) {
        self.require(
            range.contains(&value),
            place,
            "the value is out of range",
            help,
        );
    }

    fn check_values(&mut self) {
        let file = self.file;
        let spelling = "start with a letter, and use only a-z, 0-9, `-` and `_`";
        self.require(
            *file.format == 1,
            file.format.place(),
            "this version of Synod reads only format 1",
            "write format = 1, or upgrade Synod",
        );
        self.require(
            is_identifier(&file.name),
            file.name.place(),
            "invalid name",
            spelling,
        );
        if let Some(range) = &file.replicas {
            let is_valid = [1, range[0], range[1], REPLICAS_MAX].is_sorted();
            self.require(
                is_valid,
                range.place(),
                "invalid cluster sizes",
                "write the fewest and the most replicas, from 1 to 9, such as [3, 5]",
            );
        }
        if let Some(time) = &file.election_timeout {
            self.require_within(
                ((**time).0, time.place()),
                MILLISECOND..=600 * SECOND,
                "write a time from 1ms to 10m",
            );
        }
        if let Some(factor) = &file.timeout_multiplier {
            self.require_within(
                ((**factor).into(), factor.place()),
                1..=1000,
                "write a number from 1 to 1000",
            );
        }
        if let Some(leader) = &file.leader
            && let Some(flag) = leader.one_per_term.as_ref().filter(|it| ***it)
        {
            let has_group = leader.leads.0.captures_len() > 1;
            self.require(
                has_group,
                flag.place(),
                "`leads` captures no term",
                r"add a group, as in 'leader in term (\d+)'",
            );
        }
        let mut taken = [OF_CLUSTER, OF_PEER, &[OTHERS, LOCAL]].concat();
        let pairs = file.pairs().map(|(name, it)| (name, it[0].place()));
        for (name, place) in file
            .options
            .iter()
            .map(|(name, it)| (name, it.place()))
            .chain(pairs)
        {
            self.require(
                is_identifier(name),
                place.clone(),
                &format!("invalid placeholder name `{name}`"),
                spelling,
            );
            self.require(
                !taken.contains(&name.as_str()),
                place,
                &format!("the placeholder `{name}` exists already"),
                "choose another name",
            );
            taken.push(name);
        }
        for command in file.commands() {
            let help = "write a program and its arguments";
            self.require(
                !command.trim().is_empty(),
                command.place(),
                "the command is empty",
                help,
            );
        }
        if let Some(command) = file.maintenance.get("digest") {
            self.require(
                false,
                command.place(),
                "`digest` is not a maintenance command",
                "this is a top-level key; move it above the first [table]",
            );
        }
        for values in file.options.values() {
            self.require(
                !values.is_empty(),
                values.place(),
                "the option has no value",
                "list its values, the default first",
            );
        }
        for (path, content) in &file.files {
            let rest = path
                .strip_prefix("{config}/")
                .or(path.strip_prefix("{data}/"));
            let is_valid =
                rest.is_some_and(|it| it.split('/').all(|name| !["", ".", ".."].contains(&name)));
            self.require(
                is_valid,
                content.place(),
                &format!("cannot create `{path}`"),
                "write a path such as \"{config}/server.conf\" or \"{data}/myid\"",
            );
        }
    }

    /// Checks that `template`, which is at `place`, has only `known` placeholders. Returns those that it has.
    fn check_placeholders(
        &mut self,
        template: &str,
        place: Range<usize>,
        known: &[&str],
    ) -> Vec<String> {
        if let Some(name) = with_one_brace(template, known) {
            let title = format!("the placeholder {{{name}}} lacks a brace");
            self.require(false, place.clone(), &title, "add that brace");
        }
        let used = names_in(template);
        for name in used.iter().filter(|name| !known.contains(&name.as_str())) {
            let start = self
                .text
                .get(place.clone())
                .and_then(|it| it.find(&format!("{{{name}}}")));
            let place = start.map_or(place.clone(), |at| {
                place.start + at..place.start + at + name.len() + 2
            });
            self.problems
                .push(unknown(place, "placeholder", name, known));
        }
        used
    }

    fn check_templates(&mut self) {
        let file = self.file;
        let options = Vec::from_iter(file.options.keys().map(String::as_str));
        let [first, join, upgrade] = [&file.first, &file.join, &file.upgrade]
            .map(|it| Vec::from_iter(it.keys().map(String::as_str)));
        let plain = [OF_PEER, &[OTHERS, LOCAL], OF_CLUSTER, &options].concat();
        let all = [&plain[..], &first, &join, &upgrade].concat();
        let mut used = Vec::new();
        for it in file.pairs().flat_map(|it| it.1) {
            used.extend(self.check_placeholders(it, it.place(), &plain));
        }
        for it in file
            .operator
            .all()
            .chain(file.maintenance.values())
            .chain(&file.digest)
            .chain(&file.stop.command)
        {
            self.check_placeholders(it, it.place(), &[&plain[..], &upgrade].concat());
        }
        for it in [&file.command]
            .into_iter()
            .chain(&file.setup)
            .chain(&file.bootstrap)
            .chain(&file.ready)
            .chain(&file.client.command)
            .chain(file.files.values())
            .chain(file.env.values())
        {
            used.extend(self.check_placeholders(it, it.place(), &all));
        }
        for (name, [first, _]) in file.pairs() {
            let placeholder = format!("{{{name}}}");
            let mut templates = file
                .commands()
                .chain(file.files.values())
                .chain(file.env.values());
            let title = format!("nothing uses the placeholder {placeholder}");
            self.require(
                templates.any(|it| it.contains(&placeholder)),
                first.place(),
                &title,
                "put it into a command, a file or `env`",
            );
        }
        let forms_cluster = used.iter().any(|it| it == "peers" || it == OTHERS)
            || !file.init.is_empty()
            || *file.client.protocol == WireProtocol::Maelstrom;
        let help = "pass {peers} or {others}, or state the cluster sizes, such as replicas = [1, 1] for a single server";
        self.require(
            forms_cluster || file.replicas.is_some(),
            file.command.place(),
            "nothing tells a replica about its peers",
            help,
        );
        for (path, content) in &file.files {
            self.check_placeholders(path, content.place(), &all);
        }
        for it in &file.init {
            self.check_placeholders(it, it.place(), &[OF_CLUSTER, &options, &upgrade].concat());
        }
        for it in file.client.model.iter().chain(&file.programs) {
            self.check_placeholders(it, it.place(), &[&["folder"], &upgrade[..]].concat());
        }
        if let Some(it) = &file.peer {
            self.check_placeholders(it, it.place(), &[OF_PEER, &options].concat());
        }
    }

    fn check_programs(&mut self, host: &dyn Host) {
        let file = self.file;
        let trial = trial_setup(file);
        let placeholders = Placeholders::new(file, host, &trial, Node(0));
        let mut checked = BTreeSet::new();
        for command in file.commands() {
            let (words, wrong) = match placeholders.words(command) {
                Ok(words) => (
                    words,
                    "the command is empty or has an open quote".to_owned(),
                ),
                Err(error) => (Vec::new(), error.to_string()),
            };
            if words.is_empty() {
                self.require(
                    false,
                    command.place(),
                    &wrong,
                    "write a program and its arguments",
                );
                continue;
            }
            let title = format!("cannot find the program `{}`", words[0]);
            let mut help =
                "put it on PATH, or give the path of an executable file, relative to this file"
                    .to_owned();
            for name in names_in(command.split_whitespace().next().unwrap_or_default()) {
                let tables = [
                    ("upgrade", file.upgrade.contains_key(&name)),
                    ("first", file.first.contains_key(&name)),
                    ("join", file.join.contains_key(&name)),
                    ("options", file.options.contains_key(&name)),
                ];
                if let Some((table, _)) = tables.iter().find(|it| it.1) {
                    help += &format!("; {{{name}}} is from `{table}.{name}`");
                }
            }
            self.require(
                !checked.insert(words[0].clone()) || host.find_program(&words[0]).is_some(),
                command.place(),
                &title,
                &help,
            );
            let needs_shell = words
                .iter()
                .any(|it| ["&&", "||", "|", ">", ">>", "2>&1"].contains(&it.as_str()));
            self.require(
                !needs_shell,
                command.place(),
                "no shell runs this command",
                "write sh -c '...'",
            );
        }
        for program in &file.programs {
            let path = host
                .find_program(&placeholders.fill(program))
                .unwrap_or_default();
            let is_valid = path
                .rsplit_once('/')
                .is_none_or(|(folder, _)| !folder.contains(':'));
            let title = "the path of this program has a colon, so its folder cannot be on PATH";
            self.require(is_valid, program.place(), title, "rename the folder");
        }
    }

    /// Checks the names that the user chooses, and the texts that must not be empty.
    fn check_names(&mut self) {
        let file = self.file;
        let commands = file.maintenance.iter().map(|(name, it)| (name, it.place()));
        let milestones = file.milestones.iter().map(|(name, it)| (name, it.place()));
        let assertions = file
            .disk_fault_assertions
            .iter()
            .map(|it| (&**it, it.place()));
        for (name, place) in commands.chain(milestones).chain(assertions) {
            let is_valid = !name.trim().is_empty() && !name.contains(char::is_control);
            let title = "the name is empty or has a control character";
            self.require(is_valid, place, title, "write a name on one line");
        }
        for (name, value) in &file.env {
            let is_valid = !name.is_empty() && !name.contains(['=', '\0']) && !value.contains('\0');
            let help = "write a name without `=`, and a value without NUL";
            self.require(
                is_valid,
                value.place(),
                "invalid environment variable",
                help,
            );
        }
        if let Some(peer) = &file.peer {
            let help = "write one replica's entry, such as \"{address}:7000\"";
            self.require(
                !peer.trim().is_empty(),
                peer.place(),
                "`peer` is empty",
                help,
            );
        }
        let entry = fill(file.peer.as_deref().map_or("x", |it| it), |_| {
            "x".to_owned()
        });
        let is_open =
            entry.starts_with(char::is_alphanumeric) && entry.ends_with(char::is_alphanumeric);
        if let Some(separator) = &file.peer_separator {
            let title = "`peer-separator` is empty, so the entries run into each other";
            let is_valid = !separator.is_empty() || !is_open;
            self.require(
                is_valid,
                separator.place(),
                title,
                "write a text such as \",\"",
            );
        }
    }

    /// Checks that each class in `tolerates` has what its faults need.
    fn check_tolerated_faults(&mut self) {
        let file = self.file;
        for (class, is_possible, title, help) in [
            (
                FaultClass::LateWrites,
                file.tolerates.contains(&FaultClass::Kill),
                "`late-writes` needs `kill`: only a killed process leaves such writes",
                "add \"kill\", or remove \"late-writes\"",
            ),
            (
                FaultClass::Rollback,
                !file.upgrade.is_empty(),
                "`rollback` needs `upgrade`: the server has only one version",
                "name both versions, as in upgrade.program = [\"old/server\", \"server\"]",
            ),
        ] {
            let is_valid = is_possible || !file.tolerates.contains(&class);
            self.require(is_valid, file.tolerates.place(), title, help);
        }
    }

    fn check_needs(&mut self) {
        let file = self.file;
        let Some(needs) = &file.needs else { return };
        let help = "write [\"majority\"], which is the default";
        self.require(!needs.is_empty(), needs.place(), "`needs` is empty", help);
        let fewest = file.replicas.as_ref().map_or(1, |range| range[0]);
        for need in needs.iter() {
            let Need::Replica(node) = need else { continue };
            self.require(
                node.0 < fewest,
                needs.place(),
                &format!("the smallest cluster has no {node}"),
                "raise the first number of `replicas`",
            );
            self.require(
                file.operator.remove.is_none(),
                needs.place(),
                &format!("the cluster needs {node}, but `operator.remove` may remove it"),
                "write \"all\", or delete the commands for membership changes",
            );
        }
    }

    fn check_operator(&mut self) {
        let operator = &self.file.operator;
        if let Some(it) = [&operator.add, &operator.remove, &operator.replace]
            .into_iter()
            .flatten()
            .next()
        {
            let has_both = operator.add.is_some() && operator.remove.is_some();
            self.require(
                has_both,
                it.place(),
                "membership changes need both `add` and `remove`",
                "add the missing command",
            );
        }
        if let Some(it) = &operator.raise_version {
            let help = "name both versions, as in upgrade.program = [\"old/server\", \"server\"]";
            self.require(
                !self.file.upgrade.is_empty(),
                it.place(),
                "the server has only one version",
                help,
            );
        }
    }
}
