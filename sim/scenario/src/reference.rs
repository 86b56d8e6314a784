//! Generates `sim/docs/reference/scenario-keys.md` from the key table. Only tests compile this
//! module.

mod tests;

use synod_reports::aliases::KEYS;

use crate::key_types::{Bounds, Key, Table, UnitInfo, ValueKind, keywords};
use crate::keys::faults::WHEN;
use crate::keys::{DISTRIBUTION, FILE, STEP};
use crate::kinds::FAULT_KEYS;
use crate::names::{NameCategory, Names};
use crate::partition_form::ClientShare;
use crate::plan::ExpectedOutcome;
use crate::select::PARTITION_ROLES;
use crate::units::{Count, Size, Time, Unit};

const INTRODUCTION: &str = include_str!("reference/introduction.md");

const FAULTS: &str = "\
A fault is the action of a `[[step]]`, a `[[nemesis.fault]]` or a `[[condition.fault]]`, and is written the same
way in each. It lasts for the entry's `hold`, unless it is instantaneous. If `replicas` is a fault's only
required key, `kill = \"leader\"` is short for `kill = { replicas = \"leader\" }`. A pick needs the
long form: `kill = { replicas = { pick = [\"leader\", 1] } }`.";

const TRIGGERS: &str = "\
A `when` table delays a fault until a replica is about to perform an action. Every fault with a table
takes one. Write exactly one of `sends`, `sometimes`, `logs`, `rare`, `between`, `disk` and `protocol-step`. The step completes at once,
and `hold` counts from the start of the step, even for an instantaneous fault: if the trigger has not
fired when `hold` expires, the fault never happens.

Crashes, network faults and faults of disk operations start just before the action. Any other fault
starts once the replica has finished handling its current input.

```toml
[[step]]
at = \"2s\"
hold = \"1s\"
kill = { replicas = \"leader\", when = { between = [\"write\", \"sync\"], file = \"log\" } }
```";

/// Returns the text of the page.
fn page(names: &Names) -> String {
    let mut page = Page::default();
    page.block(INTRODUCTION.trim_end());
    page.keys(&DISTRIBUTION, "");
    page.block("## Top-level keys");
    page.block("TOML requires the plain keys to come before the first section.");
    page.keys(&FILE, "");
    for section in FILE.keys {
        page.section(2, section, "");
        if section.name == "step" {
            let is_fault = |key: &Key| FAULT_KEYS.iter().any(|fault| fault.name == key.name);
            let actions = STEP.keys.iter().filter(|key| key.verb && !is_fault(key));
            page.actions("Step", &actions.collect::<Vec<_>>());
        }
    }
    page.block("## Faults");
    page.block(FAULTS);
    page.actions("Fault", &FAULT_KEYS.iter().collect::<Vec<_>>());
    page.block("## Triggers");
    page.block(TRIGGERS);
    page.keys(&WHEN, "when");
    page.names(names);
    page.blocks.join("\n\n") + "\n"
}

/// Markdown blocks, which are separated by blank lines.
#[derive(Default)]
struct Page {
    blocks: Vec<String>,
}

impl Page {
    fn block(&mut self, text: impl Into<String>) {
        self.blocks.push(text.into());
    }

    fn table(&mut self, header: &[&str], rows: impl Iterator<Item = Vec<String>>) {
        let mut lines = vec![
            format!("| {} |", header.join(" | ")),
            format!("|{}", "---|".repeat(header.len())),
        ];
        lines.extend(rows.map(|cells| format!("| {} |", cells.join(" | "))));
        self.block(lines.join("\n"));
    }

    fn example(&mut self, key: &Key) {
        if let Some(example) = key.description().example {
            self.block(format!("```toml\n{example}```"));
        }
    }

    /// Adds the keys of a table other than its actions, then their values and examples.
    fn keys(&mut self, table: &Table, path: &str) {
        let keys = || table.keys.iter().filter(|key| !key.verb);
        let rows = keys().map(|key| row(key, path));
        self.table(&["key", "type", "default", "description"], rows);
        for key in keys().filter(|key| key.kind.table().is_none()) {
            let description = key.description();
            if !description.values.is_empty() {
                self.block(format!("Values of `{}`:", KEYS.shown(key.name)));
                self.block(description.values.join("\n"));
            }
            if description.example.is_some() {
                self.block(format!("Example of `{}`:", KEYS.shown(key.name)));
                self.example(key);
            }
        }
    }

    /// Adds a section for `key` and for each table nested in it, if `key` holds a table.
    fn section(&mut self, level: usize, key: &Key, parent: &str) {
        let Some(table) = key.kind.table().filter(|table| !is_trigger(table)) else {
            return;
        };
        self.block(format!("{} {}", "#".repeat(level), heading(key, parent)));
        self.blocks.extend(key.description().paragraphs);
        self.example(key);
        self.nested(level, table, &child_path(parent, key));
    }

    fn nested(&mut self, level: usize, table: &Table, path: &str) {
        self.keys(table, path);
        for key in table.keys.iter().filter(|key| !key.verb) {
            self.section(level + 1, key, path);
        }
    }

    /// Adds an index of the actions, then a section for each.
    fn actions(&mut self, label: &str, actions: &[&Key]) {
        let heading = |key: &Key| format!("{label} `{}`", key.name);
        let rows = actions.iter().map(|key| {
            let name = link(&format!("`{}`", key.name), &heading(key));
            vec![name, key.description().summary().to_owned()]
        });
        self.table(&[&label.to_lowercase(), "effect"], rows);
        for key in actions {
            let description = key.description();
            self.block(format!("### {}", heading(key)));
            self.blocks.extend(description.paragraphs);
            self.example(key);
            match key.kind.table() {
                Some(table) => self.nested(3, table, key.name),
                None => self.block(format!("Type: {}.", value_type(key, ""))),
            }
            if !description.values.is_empty() {
                self.block(description.values.join("\n"));
            }
        }
    }

    fn names(&mut self, names: &Names) {
        self.block("## Names");
        self.block(
            "Message kinds and file name prefixes depend on the system under test; those below are \
             the built-in\nPaxos engine's. `synod bugs list` lists the injectable bugs.",
        );
        let shown = |category: NameCategory| {
            let all = names.of(category, None).into_iter();
            let mut all = Vec::from_iter(all.map(|name| category.aliases().shown(name)));
            all.sort_unstable();
            all
        };
        let categories = [
            ("message kinds", shown(NameCategory::Message)),
            ("file name prefixes", names.files(None).to_vec()),
            ("milestones", shown(NameCategory::Milestone)),
            ("checks and failure classes", shown(NameCategory::Failure)),
            ("systems under test", names.all(NameCategory::Subject)),
        ];
        let rows = categories.iter().map(|(category, names)| {
            let names: Vec<_> = names.iter().map(|name| format!("`{name}`")).collect();
            vec![(*category).to_owned(), names.join(", ")]
        });
        self.table(&["category", "names"], rows);
    }
}

fn row(key: &Key, parent: &str) -> Vec<String> {
    let description = key.description();
    let text = match key.kind.table() {
        Some(table) if !is_trigger(table) => description.summary().to_owned(),
        _ => description.paragraphs.join(" "),
    };
    let default = match description.default {
        _ if key.required => "required".to_owned(),
        Some(default) => default,
        None => "unset".to_owned(),
    };
    let name = format!("`{}`", KEYS.shown(key.name));
    vec![name, value_type(key, parent), default, text]
}

/// The `when` table is shared by several faults, so the page describes it only once.
fn is_trigger(table: &Table) -> bool {
    std::ptr::eq(table, &raw const WHEN)
}

fn child_path(parent: &str, key: &Key) -> String {
    match parent {
        "" => key.name.to_owned(),
        _ => format!("{parent}.{}", KEYS.shown(key.name)),
    }
}

fn heading(key: &Key, parent: &str) -> String {
    let path = child_path(parent, key);
    match key.kind {
        ValueKind::Tables(_) => format!("`[[{path}]]`"),
        _ if parent.is_empty() => format!("`[{path}]`"),
        _ => format!("`{path}`"),
    }
}

/// Returns the anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    let hyphenated = heading.to_lowercase().replace(' ', "-");
    hyphenated.replace(|c: char| !c.is_alphanumeric() && c != '-', "")
}

fn link(text: &str, heading: &str) -> String {
    format!("[{text}](#{})", anchor(heading))
}

fn quoted(words: &[&str]) -> String {
    let words: Vec<_> = words.iter().map(|word| format!("`\"{word}\"`")).collect();
    words.join(", ")
}

/// Describes the values that a key accepts.
fn value_type(key: &Key, parent: &str) -> String {
    let name = |text: &str| link(text, "Names");
    let named = |naming| match naming {
        NameCategory::Milestone => name("milestone"),
        NameCategory::Failure => name("check or failure class"),
        NameCategory::Ending => "string".to_owned(),
        NameCategory::Subject => name("system under test"),
        NameCategory::Message => name("message kind"),
        NameCategory::Check => name("check"),
        NameCategory::Bug => name("bug"),
    };
    match key.kind {
        ValueKind::Text => "string".to_owned(),
        ValueKind::Named(naming) => named(naming),
        ValueKind::Subject => format!("{}, or a section", named(NameCategory::Subject)),
        ValueKind::AllNamed(naming) => format!("list of {} names", named(naming)),
        ValueKind::SomeNamed(naming) => format!("{}, a list, `\"any\"`, or a pick", named(naming)),
        ValueKind::FilePrefix => name("file name prefix or pattern"),
        ValueKind::Digest => "string of 16 hexadecimal digits".to_owned(),
        ValueKind::Whole => {
            let limits = limits(key.bounds, u32::MAX.into(), |number| number.to_string());
            format!("integer{limits}")
        }
        ValueKind::Bool => "boolean".to_owned(),
        ValueKind::Flag => "boolean, or a pick".to_owned(),
        ValueKind::Word(words) => quoted(words),
        ValueKind::Words(words) => format!("{}, or a pick", quoted(words)),
        ValueKind::Sequence(words) => format!("exactly `{words:?}`"),
        ValueKind::Quantity(measure) => quantity(measure, key.bounds),
        ValueKind::PerReplica(measure) => {
            format!(
                "{}, or a list with one per replica",
                quantity(measure, None)
            )
        }
        ValueKind::Distribution => link("distribution", "Distributions"),
        ValueKind::Replicas => link("replicas", "Selecting replicas"),
        ValueKind::Replica => "replica name".to_owned(),
        ValueKind::Slots => "string `\"MIN..MAX\"`".to_owned(),
        ValueKind::Order => "list of replica names".to_owned(),
        ValueKind::Client => "client name, `\"c1\"` to `\"c64\"`".to_owned(),
        ValueKind::Clients => "list of client names".to_owned(),
        ValueKind::Parted => format!(
            "{}, or a list of client names",
            quoted(keywords!(ClientShare))
        ),
        ValueKind::Party => "replica or client name".to_owned(),
        ValueKind::Core => {
            "`\"majority\"`, `\"all\"`, an integer, or a list of replica names".to_owned()
        }
        ValueKind::Endings => {
            let words = quoted(keywords!(ExpectedOutcome));
            format!("{words}, `{{ value = \"..\" }}`, or a list")
        }
        ValueKind::Groups => {
            let roles = quoted(PARTITION_ROLES);
            format!("list of lists of replica names, client names and {roles}")
        }
        ValueKind::Strings | ValueKind::UnsyncedParts => "list of strings".to_owned(),
        ValueKind::Options => "list of times".to_owned(),
        ValueKind::Matrix => "section".to_owned(),
        ValueKind::Table(table) if is_trigger(table) => link("trigger", "Triggers"),
        ValueKind::Table(_) if parent.is_empty() => link("section", &heading(key, parent)),
        ValueKind::Table(_) => link("table", &heading(key, parent)),
        ValueKind::Tables(table) if table.keys.is_empty() => "list of steps".to_owned(),
        ValueKind::Tables(_) => link("list of tables", &heading(key, parent)),
        ValueKind::ReplicasOr(_) | ValueKind::WordsOr(..) => {
            unreachable!("only actions have a short form, and each has its own section")
        }
    }
}

fn quantity(measure: &UnitInfo, bounds: Option<Bounds>) -> String {
    let noun = measure.what.trim_start_matches("a ");
    let (noun, unlimited) = match noun {
        "number" => ("count", Count::MAX),
        "size" => (noun, Size::MAX),
        _ => (noun, Time::MAX),
    };
    let show = |value| (measure.show)(i64::try_from(value).expect("a quantity fits in an i64"));
    let limits = limits(bounds, unlimited.into(), show);
    format!("{}{limits}", link(noun, "Quantities"))
}

/// Formats the bounds of a key. A maximum of `unlimited` or more is only the limit of the type.
fn limits(bounds: Option<Bounds>, unlimited: i128, show: impl Fn(i128) -> String) -> String {
    match bounds {
        None => String::new(),
        Some(Bounds { min, max, .. }) if min == max => format!(", exactly {}", show(min)),
        Some(Bounds { min, max, .. }) if max >= unlimited => format!(", at least {}", show(min)),
        Some(Bounds { min: 0, max, .. }) => format!(", at most {}", show(max)),
        Some(Bounds { min, max, .. }) => format!(", {} to {}", show(min), show(max)),
    }
}
