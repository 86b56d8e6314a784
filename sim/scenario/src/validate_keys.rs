//! Validates each key and value of a document against the key table, before deserialization.
//!
//! Serde stops at the first error. This pass reports every unknown key, missing key, unknown name
//! and invalid value at once, each with its span and a suggestion. It parses values with the same
//! types that the raw tables use.

use std::ops::Range;

use synod_reports::aliases::KEYS;
use synod_reports::command;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::choices::unsynced::UnsyncedItem;
use crate::client_step_form::{AllowedOutcomes, SlotRange};
use crate::deserializer::{deserialize, integer};
use crate::extends::FileSource;
use crate::form::Core;
use crate::key_types::{Key, Table, ValueKind};
use crate::keys::{DISTRIBUTION, FILE, PICK, TIME};
use crate::message_kinds::{ANY, MessageKinds, WRITE_ACK};
use crate::names::{NameCategory, Names};
use crate::open_options;
use crate::overrides::EndpointName;
use crate::partition_form::ClientAssignment;
use crate::problem::{Problem, Source, sort_by_position};
use crate::select::{
    CLIENTS_MAX, Clients, Replica, ReplicaSelection, Replicas, SideMember, client,
};
use crate::subject_form::Words;
use crate::value::{Choice, DistributionForm, did_you_mean, suggest};

/// Returns the errors in the individual keys and values of a document, in source order, and then the warnings.
pub(super) fn check(
    document: &DeTable<'_>,
    names: &Names,
    (source, shelf): (&Source, FileSource),
) -> (Vec<Problem>, Vec<Problem>) {
    let subject_name = |table: &DeTable<'_>| {
        let subject = table.get("subject").map(Spanned::get_ref)?;
        let section = subject.as_table();
        let name = section.map_or(Some(subject), |own| own.get("name").map(Spanned::get_ref));
        name.and_then(DeValue::as_str).map(str::to_owned)
    };
    let repro = document.get("repro").map(Spanned::get_ref);
    let repro = repro.and_then(DeValue::as_table);
    let mut speller = KeyValidator {
        names,
        source,
        shelf,
        subject: repro
            .and_then(subject_name)
            .or_else(|| subject_name(document)),
        is_reproducer: repro.is_some(),
        problems: Vec::new(),
        warnings: Vec::new(),
    };
    let recorded = |option| Some((option, repro?.get(option)?));
    if let Some((option, command)) = recorded("exec").or_else(|| recorded("server"))
        && let Some(subject) = &speller.subject
        && names.subjects.iter().all(|known| known.name != subject)
    {
        let noun = if option == "exec" {
            "command"
        } else {
            "server file"
        };
        let problem = Problem::at(
            command.span(),
            format!(
                "`{subject}` is an external engine, and Synod never runs a command from a file"
            ),
            format!("the recorded {noun}"),
            format!("if you trust this {noun}, pass it with --{option}"),
        );
        return (vec![problem], Vec::new());
    }
    speller.check_table(document, &FILE, None);
    let mut problems = speller.problems;
    sort_by_position(&mut problems);
    (problems, speller.warnings)
}

fn is_open_option(name: &str) -> bool {
    open_options::find(name).is_some()
}

struct KeyValidator<'a> {
    names: &'a Names,
    source: &'a Source,
    shelf: FileSource,
    /// The system under test, if the file names one.
    subject: Option<String>,
    /// A reproducer names its system even if its scenario did not, so it may still use the message
    /// kinds and file names of other systems.
    is_reproducer: bool,
    problems: Vec<Problem>,
    warnings: Vec<Problem>,
}

impl KeyValidator<'_> {
    fn check_table(
        &mut self,
        table: &DeTable<'_>,
        known: &'static Table,
        place: Option<&Range<usize>>,
    ) {
        for (name, value) in table {
            match known.key(name.get_ref()) {
                Some(key) => {
                    let before = self.problems.len();
                    self.check_value(KEYS.shown(key.name), value, key.kind);
                    if self.problems.len() == before {
                        self.check_bounds(value, key);
                    }
                }
                None => self.problems.push(unknown_key(name, known)),
            }
        }
        for key in known
            .keys
            .iter()
            .filter(|key| key.required && !table.contains_key(key.name))
        {
            let title = format!("the key `{}` is missing", key.name);
            let help = format!("add `{} = ..`. {}", key.name, key.description().summary());
            self.problems.push(match place {
                Some(place) => Problem::at(
                    place.clone(),
                    title,
                    format!("no `{}` here", key.name),
                    help,
                ),
                None => Problem::whole_file(title, help),
            });
        }
    }

    /// Validates the value of the key `name`, recursing into tables, lists and picks.
    fn check_value(&mut self, name: &str, value: &Spanned<DeValue<'_>>, kind: ValueKind) {
        let place = value.span();
        match (value.get_ref(), kind) {
            (DeValue::Datetime(date), _) => {
                let title = format!("the date `{date}` is not valid here");
                let help = format!("`{name}` does not take a date: put a string in quotes");
                self.report(place, title, "wrong type", help);
            }
            (
                DeValue::Table(table),
                ValueKind::Table(known)
                | ValueKind::ReplicasOr(known)
                | ValueKind::WordsOr(_, known),
            ) => self.check_table(table, known, Some(&place)),
            (DeValue::Table(table), ValueKind::Distribution) => {
                let before = self.problems.len();
                self.check_table(table, &DISTRIBUTION, Some(&place));
                let constants = table.get("pick").and_then(|pick| pick.get_ref().as_array());
                for constant in constants.into_iter().flat_map(|list| list.iter()) {
                    self.check_value(name, constant, TIME);
                }
                if self.problems.len() == before {
                    self.check_parses_as::<DistributionForm>(value);
                }
            }
            (DeValue::Table(table), _) if kind.allows_pick() => {
                self.check_pick(name, table, kind, &place)
            }
            (DeValue::Array(list), ValueKind::PerReplica(measure)) => {
                for entry in list.iter() {
                    self.check_value(name, entry, ValueKind::Quantity(measure));
                }
            }
            (DeValue::Array(list), ValueKind::Tables(known)) => {
                for entry in list.iter() {
                    match entry.get_ref() {
                        DeValue::Table(table) => {
                            self.check_table(table, known, Some(&entry.span()))
                        }
                        _ => self.report_not_a_table(name, entry.span(), true),
                    }
                }
            }
            (DeValue::Array(list), ValueKind::Groups) => {
                for member in list.iter().filter_map(|side| side.get_ref().as_array()) {
                    member
                        .iter()
                        .for_each(|entry| self.check_parses_as::<SideMember>(entry));
                }
                if list.iter().any(|side| !side.get_ref().is_array()) {
                    self.check_parses_as::<Vec<Vec<SideMember>>>(value);
                }
            }
            (DeValue::Array(_), ValueKind::WordsOr(_, known)) if known.key("groups").is_some() => {
                self.report(
                    place,
                    format!("invalid value for `{name}`"),
                    "a list of sides needs the key `groups`",
                    format!("write {name} = {{ groups = [[\"r1\", \"c1\"], [\"r2\", \"r3\"]] }}"),
                );
            }
            (DeValue::Array(list), ValueKind::UnsyncedParts) => list
                .iter()
                .for_each(|entry| self.check_unsynced_part(entry)),
            (DeValue::Array(list), ValueKind::AllNamed(naming) | ValueKind::SomeNamed(naming)) => {
                if list.is_empty() && matches!(kind, ValueKind::SomeNamed(_)) {
                    self.check_parses_as::<MessageKinds>(value);
                }
                for entry in list.iter() {
                    match entry.get_ref().as_str() {
                        Some(WRITE_ACK) if name == "sends" => {}
                        Some(text) if naming != NameCategory::Check => {
                            let unknown = self.unknown_name(text, &entry.span(), naming, &[]);
                            self.warnings.extend(unknown);
                        }
                        _ => self.check_value(name, entry, ValueKind::Named(naming)),
                    }
                }
            }
            (DeValue::Table(own), ValueKind::Subject) => self.check_subject(own),
            (_, ValueKind::Subject) => {
                self.check_value(name, value, ValueKind::Named(NameCategory::Subject))
            }
            (DeValue::String(text), ValueKind::Named(naming)) => {
                let unknown = self.unknown_name(text, &place, naming, &[]);
                self.problems.extend(unknown);
            }
            (DeValue::String(text), _) if name == "sends" && text == WRITE_ACK => {}
            // A fault that names an unknown message kind matches no message.
            (DeValue::String(text), ValueKind::SomeNamed(naming)) => {
                let unknown = self.unknown_name(text, &place, naming, &[ANY]);
                self.warnings.extend(unknown);
            }
            (DeValue::String(text), ValueKind::FilePrefix) => {
                let unknown = self.unknown_file_prefix(text, place);
                self.warnings.extend(unknown);
            }
            (DeValue::String(digest), ValueKind::Digest) => self.check_digest(digest, place),
            (_, ValueKind::Table(_)) => self.report_not_a_table(name, place, false),
            (_, ValueKind::Tables(_)) => self.report_not_a_table(name, place, true),
            _ => self.check_scalar(name, value, kind),
        }
    }

    /// Validates a value that has no nested keys.
    fn check_scalar(&mut self, name: &str, value: &Spanned<DeValue<'_>>, kind: ValueKind) {
        match kind {
            ValueKind::Text | ValueKind::FilePrefix | ValueKind::Named(_) | ValueKind::Digest => {
                self.check_parses_as::<String>(value);
            }
            ValueKind::AllNamed(_) | ValueKind::Strings | ValueKind::UnsyncedParts => {
                self.check_parses_as::<Vec<String>>(value)
            }
            ValueKind::SomeNamed(_) => self.check_parses_as::<MessageKinds>(value),
            ValueKind::Bool => self.check_parses_as::<bool>(value),
            ValueKind::Flag => self.check_parses_as::<Choice<bool>>(value),
            ValueKind::Word(words) | ValueKind::Words(words) | ValueKind::WordsOr(words, _) => {
                self.check_keyword(name, value, words);
            }
            ValueKind::Sequence(words) => {
                if deserialize::<Vec<String>>(value).is_ok_and(|found| found == words) {
                    return;
                }
                let words: Vec<String> = words.iter().map(|word| format!("\"{word}\"")).collect();
                let help = format!("write [{}]", words.join(", "));
                let title = format!("invalid value for `{name}`");
                self.report(value.span(), title, "not the allowed list", help);
            }
            ValueKind::Distribution => self.check_parses_as::<DistributionForm>(value),
            ValueKind::Replicas | ValueKind::ReplicasOr(_) => {
                self.check_parses_as::<ReplicaSelection>(value)
            }
            ValueKind::Replica => self.check_parses_as::<Replica>(value),
            ValueKind::Slots => self.check_parses_as::<SlotRange>(value),
            ValueKind::Order => self.check_parses_as::<Replicas>(value),
            ValueKind::Clients => self.check_parses_as::<Clients>(value),
            ValueKind::Parted => self.check_parses_as::<ClientAssignment>(value),
            ValueKind::Client => {
                let text = value.get_ref().as_str();
                if text.is_some_and(|name| client(name).is_some()) {
                    return;
                }
                let title = text.map_or_else(
                    || "this is not the name of a client".to_owned(),
                    |text| format!("`{text}` is not the name of a client"),
                );
                let help = format!("clients are named c1 to c{CLIENTS_MAX}");
                self.report(value.span(), title, "unknown client", help);
            }
            ValueKind::Party => self.check_parses_as::<EndpointName>(value),
            ValueKind::Core => self.check_parses_as::<Core>(value),
            ValueKind::Endings => self.check_parses_as::<AllowedOutcomes>(value),
            ValueKind::Groups => self.check_parses_as::<Vec<Vec<SideMember>>>(value),
            // `check_table` checks the bounds of the key.
            ValueKind::Quantity(measure) | ValueKind::PerReplica(measure) => {
                self.problems.extend((measure.read)(value).err());
                if measure.is_percentage() {
                    self.warnings.extend(implied_percent(value));
                }
            }
            ValueKind::Whole => {
                if integer(value.get_ref()).is_none() {
                    let help = "write it without a fraction, a unit or quotes: 3";
                    self.report(value.span(), "expected an integer", "not an integer", help);
                }
            }
            ValueKind::Options
            | ValueKind::Matrix
            | ValueKind::Subject
            | ValueKind::Table(_)
            | ValueKind::Tables(_) => {}
        }
    }

    /// Validates the `[subject]` section.
    fn check_subject(&mut self, own: &DeTable<'_>) {
        for (key, value) in own {
            let name = key.get_ref();
            // A `--set` argument applies to all files of a sweep, even those of other systems.
            let is_set = self.source.is_in_set_argument(&key.span());
            let subject = self.subject.as_deref().filter(|_| !is_set);
            let known: Vec<_> = self.names.subject_settings(subject).collect();
            if name == "name" {
                self.check_value(name, value, ValueKind::Named(NameCategory::Subject));
            } else if let Some(setting) = known.iter().find(|setting| setting.name == name) {
                match is_open_option(name) {
                    true => self.check_open_option(name, value, setting.values),
                    false => self.check_value(name, value, ValueKind::Words(setting.values)),
                }
            } else {
                let names = known.iter().map(|setting| setting.name);
                let has_open = names.clone().any(is_open_option);
                let names = names.filter(|it| !has_open || is_open_option(it));
                let hint = suggest(name, names.clone());
                let mut seen = std::collections::BTreeSet::new();
                let names: Vec<&str> = ["name"]
                    .into_iter()
                    .chain(names)
                    .filter(|it| seen.insert(*it))
                    .collect();
                let help = format!(
                    "{hint}allowed: {}; settings common to all engines belong in [engine]",
                    names.join(", ")
                );
                let title = format!("unknown key `{name}`");
                self.report(key.span(), title, "not a setting of this engine", help);
            }
        }
    }

    /// Validates a placeholder of a server file. `--set` can give it any text, and a file only the `listed` ones.
    fn check_open_option(
        &mut self,
        name: &str,
        value: &Spanned<DeValue<'_>>,
        listed: &[&'static str],
    ) {
        let words = deserialize::<Words>(value).map_err(|it| self.problems.push(it));
        let words = words.map(|it| it.0).unwrap_or_default();
        let Some(word) = words.iter().find(|it| !listed.contains(&it.as_str())) else {
            return;
        };
        let title = format!(
            "the server file does not list `{}` for `{name}`",
            word.escape_debug()
        );
        let hint = suggest(word, listed.iter().copied());
        let help = format!("{hint}it lists `{}`", listed.join("`, `"));
        let is_set = self.source.is_in_set_argument(&value.span());
        if !is_set && self.shelf == FileSource::Disk {
            let flag = open_options::set_flag(name, &words);
            let help = format!("{help}; if you trust this value, pass it with {flag}");
            self.report(
                value.span(),
                title,
                "would go into the server's commands",
                help,
            );
        } else if !self.is_reproducer {
            let warning = Problem::at(value.span(), title, "passed on as text", help);
            self.warnings.push(warning);
        }
    }

    fn check_parses_as<T: for<'de> serde::Deserialize<'de>>(
        &mut self,
        value: &Spanned<DeValue<'_>>,
    ) {
        self.problems.extend(deserialize::<T>(value).err());
    }

    fn report(
        &mut self,
        place: Range<usize>,
        title: impl Into<String>,
        label: &str,
        help: impl Into<String>,
    ) {
        self.problems.push(Problem::at(place, title, label, help));
    }

    fn check_keyword(&mut self, name: &str, value: &Spanned<DeValue<'_>>, words: &[&'static str]) {
        let allowed: Vec<String> = words.iter().map(|word| format!("\"{word}\"")).collect();
        let allowed = allowed.join(", ");
        let Some(text) = value.get_ref().as_str() else {
            let help = format!("write one of {allowed}");
            self.report(
                value.span(),
                format!("invalid value for `{name}`"),
                "not a string",
                help,
            );
            return;
        };
        if words.contains(&text) {
            return;
        }
        let hint = suggest(text, words.iter().copied());
        self.report(
            value.span(),
            format!("`{text}` is not a valid value for `{name}`"),
            "unknown value",
            format!("{hint}write one of {allowed}"),
        );
    }

    /// Validates `{ pick = [..] }`. Each option must be a valid value of the key by itself.
    fn check_pick(
        &mut self,
        name: &str,
        table: &DeTable<'_>,
        kind: ValueKind,
        place: &Range<usize>,
    ) {
        self.check_table(table, &PICK, Some(place));
        let Some(options) = table.get("pick") else {
            return;
        };
        match options.get_ref().as_array() {
            Some(list) if list.is_empty() => self.report(
                options.span(),
                "`pick` has no options",
                "empty list",
                "write `{ pick = [..] }` with at least one value",
            ),
            Some(list) => {
                for option in list.iter() {
                    self.check_value(name, option, kind);
                }
            }
            None => self.report(
                options.span(),
                "`pick` needs a list",
                "not a list",
                "write `{ pick = [..] }`",
            ),
        }
    }

    fn report_not_a_table(&mut self, name: &str, place: Range<usize>, list: bool) {
        let (title, help) = if list {
            let help = match name {
                "fault" => {
                    "write [[nemesis.fault]] on a line of its own, and its keys below".into()
                }
                _ => format!("write [[{name}]] on a line of its own, and its keys below"),
            };
            (format!("`{name}` must be a list of tables"), help)
        } else if FILE
            .key(name)
            .is_some_and(|key| matches!(key.kind, ValueKind::Table(_)))
        {
            let help = format!("write [{name}] on a line of its own, and its keys below");
            (format!("`{name}` must be a section"), help)
        } else {
            (
                format!("`{name}` must be a table"),
                format!("write {name} = {{ KEY = VALUE }}"),
            )
        };
        self.report(place, title, "not a table", help);
    }

    /// Validates an entry of `crash-points.keep`, which names an unsynced part of a file.
    fn check_unsynced_part(&mut self, value: &Spanned<DeValue<'_>>) {
        self.check_parses_as::<String>(value);
        let Some(text) = value.get_ref().as_str() else {
            return;
        };
        match UnsyncedItem::try_from(text.to_owned()) {
            Err(help) => {
                let (title, help) = help.split_once(": ").unwrap_or((&help, ""));
                self.report(value.span(), title, "invalid entry", help);
            }
            Ok(loose) => {
                let unknown = self.unknown_file_prefix(loose.file.as_str(), value.span());
                self.problems.extend(unknown);
            }
        }
    }

    /// Returns a problem if no file of the system under test has this name or prefix.
    fn unknown_file_prefix(&self, prefix: &str, place: Range<usize>) -> Option<Problem> {
        let known = self.names.files(self.subject.as_deref());
        if let Some((_, name)) = prefix.rsplit_once('/') {
            let help = format!("only a file's own name is matched: write \"{name}\"");
            let title = format!("`{prefix}` names a directory");
            return Some(Problem::at(place, title, "matches nothing", help));
        }
        let start = prefix.split(['*', '?']).next().unwrap_or(prefix);
        let fits = |known: &str| known.starts_with(start) || start.starts_with(known);
        // A scenario that names no system may be a built-in one, written for another engine.
        let is_generic = self.is_reproducer || self.subject.is_none();
        let library = self.names.files.iter().filter(|_| is_generic);
        if known.is_empty() || known.iter().chain(library).any(|known| fits(known)) {
            return None;
        }
        let hint = suggest(prefix, known.iter().copied());
        Some(Problem::at(
            place,
            format!("no file of this engine starts with `{prefix}`"),
            "matches nothing",
            format!("{hint}its file names start with {}", known.join(", ")),
        ))
    }

    /// Checks an integer, or both ends of a quantity, against the bounds of its key.
    fn check_bounds(&mut self, value: &Spanned<DeValue<'_>>, key: &Key) {
        let Some(bounds) = key.bounds else { return };
        let (low, high, shown) = match key.kind {
            ValueKind::Quantity(measure) => match (measure.read)(value) {
                Err(_) => return,
                Ok((low, high)) => {
                    let (first, last) = ((measure.show)(low), (measure.show)(high));
                    (i128::from(low), i128::from(high), (first, last))
                }
            },
            _ => match integer(value.get_ref()) {
                None => return,
                Some(number) => (number, number, (number.to_string(), number.to_string())),
            },
        };
        if bounds.min <= low && high <= bounds.max {
            return;
        }
        let value_text = match shown {
            (low, high) if low == high => low,
            (low, high) => format!("{low} to {high}"),
        };
        let title = format!("{value_text} is out of bounds");
        self.report(value.span(), title, "out of bounds", bounds.help);
    }

    fn check_digest(&mut self, digest: &str, place: Range<usize>) {
        let digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if digest.len() != 16 || !digest.bytes().all(digit) {
            self.problems.push(Problem::at(
                place,
                format!("`{digest}` is not a digest"),
                "invalid digest",
                "a digest is 16 lowercase hexadecimal digits, as `synod replay` prints it; remove \
                 the key to skip the comparison",
            ));
        }
    }

    /// Returns a problem if `name` is neither a known name nor one of `also`.
    fn unknown_name(
        &self,
        name: &str,
        place: &Range<usize>,
        naming: NameCategory,
        also: &[&'static str],
    ) -> Option<Problem> {
        let mut known = self.names.of(naming, self.subject.as_deref());
        // A scenario that names no system may run on any of them.
        let any = self.subject.is_none() || (self.is_reproducer && !known.is_empty());
        if naming == NameCategory::Message && any {
            known = self.names.all(naming);
        }
        if known.is_empty() && naming == NameCategory::Bug {
            return Some(Problem::at(
                place.clone(),
                "this engine has no injectable bugs",
                "unknown bug",
                "remove `bug`",
            ));
        }
        if known.is_empty() {
            return None;
        }
        known.extend(also);
        if naming == NameCategory::Message {
            known.extend(crate::message_kinds::ROLES);
        }
        if known.contains(&name) {
            return None;
        }
        let mut known = Vec::from_iter(known.into_iter().map(|it| naming.aliases().shown(it)));
        known.sort_unstable();
        let hint = suggest(name, known.iter().copied());
        let all = match naming {
            NameCategory::Bug => format!("`{}` lists all bugs", command::with("bugs list")),
            _ => format!("known: {}", known.join(", ")),
        };
        Some(Problem::at(
            place.clone(),
            format!("`{name}` is not {}", naming.noun()),
            "unknown name",
            format!("{hint}{all}"),
        ))
    }
}

/// Warns about a probability without a unit: the author of `0.5` may have meant 50%.
fn implied_percent(value: &Spanned<DeValue<'_>>) -> Option<Problem> {
    let text = value.get_ref().as_str().map(str::to_owned);
    let text = text.or_else(|| integer(value.get_ref()).map(|number| number.to_string()))?;
    let mut ends = text
        .split("..")
        .map(|end| end.trim_start_matches('=').trim());
    let is_bare = |end: &&str| end.ends_with(|last: char| last.is_ascii_digit()) && *end != "0";
    let bare = ends.find(is_bare)?;
    Some(Problem::at(
        value.span(),
        format!("`{bare}` is read as {bare}%"),
        "no unit",
        format!("write \"{bare}%\" to confirm the unit"),
    ))
}

/// Keys of a fault's own table that users tend to write beside the fault.
const FAULT_QUALIFIERS: [&str; 2] = ["when", "files"];

fn unknown_key(name: &Spanned<std::borrow::Cow<'_, str>>, known: &Table) -> Problem {
    let text = name.get_ref();
    let hint = did_you_mean(known.suggestion(text));
    let mut keys = Vec::from_iter(known.names(false).into_iter().map(|it| KEYS.shown(it)));
    keys.sort_unstable();
    let keys = keys.join(", ");
    let allowed = if known.verbs && FAULT_QUALIFIERS.contains(&&**text) {
        format!(
            "move `{text}` into the fault's table, as in kill = {{ replicas = 1, when = {{ ... }} }}"
        )
    } else if known.verbs {
        format!(
            "actions: {}; other keys: {keys}",
            known.names(true).join(", ")
        )
    } else {
        format!("allowed: {keys}")
    };
    Problem::at(
        name.span(),
        format!("unknown key `{text}`"),
        format!("not {}", known.what),
        format!("{hint}{allowed}"),
    )
}
