//! Names the key of a server file that has a given place.

use std::ops::Range;

use toml::de::{DeTable, DeValue};

/// The keys that decide whether a replica starts, finds its peers and gets requests.
const OF_START: [&str; 17] = [
    "command",
    "programs",
    "init",
    "setup",
    "files",
    "env",
    "options",
    "first",
    "join",
    "upgrade",
    "peer",
    "peer-separator",
    "bootstrap",
    "ready",
    "client.protocol",
    "client.port",
    "client.command",
];

/// The place and the path of each value that is no table, such as `client.get.absent`, in the order of the file.
pub(crate) struct KeyPaths(Vec<(Range<usize>, String)>);

fn is_below(path: &str, table: &str) -> bool {
    (path.strip_prefix(table)).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

impl KeyPaths {
    pub fn of(text: &str) -> Self {
        let mut keys = Self(Vec::new());
        if let Ok(file) = DeTable::parse(text) {
            keys.add_table(file.get_ref(), "");
        }
        keys.0.sort_by_key(|it| it.0.start);
        keys
    }

    fn add_table(&mut self, table: &DeTable<'_>, prefix: &str) {
        for (key, value) in table {
            let path = format!("{prefix}{}", key.get_ref().escape_debug());
            let tables = match value.get_ref() {
                DeValue::Array(list) => {
                    Vec::from_iter(list.iter().flat_map(|it| it.get_ref().as_table()))
                }
                other => Vec::from_iter(other.as_table()),
            };
            for table in &tables {
                self.add_table(table, &format!("{path}."));
            }
            if tables.iter().all(|it| it.is_empty()) {
                self.0.push((value.span(), path));
            }
        }
    }

    /// Returns the key whose value has the byte at `offset`.
    pub fn at(&self, offset: usize) -> Option<&str> {
        let after = self.0.partition_point(|it| it.0.start <= offset);
        let (place, path) = self.0[..after].last()?;
        place.contains(&offset).then_some(path)
    }

    /// Returns the keys in or below `table`, with their places.
    pub fn below<'a>(&'a self, table: &'a str) -> impl Iterator<Item = &'a (Range<usize>, String)> {
        self.0.iter().filter(move |it| is_below(&it.1, table))
    }

    /// Lists the keys in or below `tables`, for a message.
    pub fn list(&self, tables: &[&str]) -> String {
        let mut paths =
            Vec::from_iter(tables.iter().flat_map(|it| self.below(it)).map(|it| &*it.1));
        paths.dedup();
        format!("`{}`", paths.join("`, `"))
    }

    /// Lists the keys that may keep a cluster from serving any request.
    pub fn list_of_start(&self) -> String {
        self.list(&OF_START)
    }
}
