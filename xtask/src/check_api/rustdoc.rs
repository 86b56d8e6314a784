//! Runs rustdoc on a workspace, and resolves references within and between its JSON files.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::workspace::{read, remove_folder};
use crate::{cargo, process};

const FLAGS: &str =
    "-Zunstable-options --output-format=json --document-hidden-items --cap-lints=allow";

/// An item's crate, as an index into [`Libraries::crates`], and its number there.
pub type ItemId = (usize, u64);

/// The rustdoc JSON of a workspace's libraries.
pub struct Libraries {
    crates: Vec<Value>,
    /// The items that the libraries define, by [`definition_key`].
    definitions: BTreeMap<String, ItemId>,
}

impl Libraries {
    /// Documents `packages`, or every library without `publish = false` if none is named.
    pub fn document(workspace: &Path, target: &Path, packages: &[String]) -> Result<Self> {
        let mut metadata = cargo::command();
        metadata.args(["metadata", "--no-deps", "--format-version=1"]);
        let metadata = parse(&process::stdout(metadata.current_dir(workspace))?)?;

        let mut doc = cargo::command();
        doc.args(["doc", "--quiet", "--no-deps", "--lib", "--target-dir"])
            .arg(target)
            .current_dir(workspace)
            // JSON output is an unstable feature.
            .env("RUSTC_BOOTSTRAP", "1")
            .env("RUSTDOCFLAGS", FLAGS);
        let mut files = Vec::new();
        for package in list(&metadata["packages"]) {
            let name = text(&package["name"]);
            let is_selected = match packages {
                [] => package["publish"].is_null(),
                named => named.iter().any(|it| it == name),
            };
            let library = list(&package["targets"])
                .iter()
                .find(|it| it["kind"][0] == "lib");
            if let Some(library) = library.filter(|_| is_selected) {
                doc.args(["--package", name]);
                files.push(target.join(format!("doc/{}.json", text(&library["name"]))));
            }
        }
        if files.len() < packages.len().max(1) {
            bail!("{} lacks a library to check", workspace.display());
        }
        remove_folder(&target.join("doc"))?;
        process::stdout(&mut doc)?;
        let crates = files.iter().map(|file| parse(&read(file)?));
        Ok(Self::new(crates.collect::<Result<_>>()?))
    }

    fn new(crates: Vec<Value>) -> Self {
        let mut definitions = BTreeMap::new();
        for (index, json) in crates.iter().enumerate() {
            for (number, summary) in json["paths"].as_object().into_iter().flatten() {
                if let (Ok(number), Some(0)) = (number.parse(), summary["crate_id"].as_u64()) {
                    definitions.insert(definition_key(summary), (index, number));
                }
            }
        }
        Self {
            crates,
            definitions,
        }
    }

    /// Returns the root module of each library.
    pub fn roots(&self) -> impl Iterator<Item = Item<'_>> {
        self.crates.iter().enumerate().map(|(index, json)| Item {
            libraries: self,
            id: (
                index,
                json["root"].as_u64().expect("rustdoc numbers its items"),
            ),
        })
    }
}

/// An item of one of the libraries, or a reference to an item of a dependency.
#[derive(Clone, Copy)]
pub struct Item<'a> {
    libraries: &'a Libraries,
    pub id: ItemId,
}

impl<'a> Item<'a> {
    fn entry(self, table: &str) -> &'a Value {
        &self.libraries.crates[self.id.0][table][self.id.1.to_string()]
    }

    /// Returns the item's description, which is null if it is private or belongs to a dependency.
    pub fn json(self) -> &'a Value {
        match self.entry("index") {
            json if json["crate_id"] == 0 => json,
            _ => &Value::Null,
        }
    }

    pub fn name(self) -> &'a str {
        let path = list(&self.entry("paths")["path"]);
        text(path.last().unwrap_or(&self.json()["name"]))
    }

    /// Returns the path of the definition, unless that is in one of the libraries.
    pub fn foreign_path(self) -> Option<String> {
        let summary = self.entry("paths");
        let segments: Vec<_> = list(&summary["path"]).iter().map(text).collect();
        (summary["crate_id"].as_u64()? != 0).then(|| segments.join("::"))
    }

    /// Returns rustdoc's name for the kind of item, such as `struct`.
    pub fn kind(self) -> &'a str {
        tag(&self.json()["inner"]).unwrap_or(text(&self.entry("paths")["kind"]))
    }

    /// Returns the part of the description that depends on the kind.
    pub fn body(self) -> &'a Value {
        &self.json()["inner"][self.kind()]
    }

    /// Follows an id in this item's description to its definition, which may be in another library.
    pub fn resolve(self, number: &Value) -> Option<Self> {
        let local = Self {
            id: (self.id.0, number.as_u64()?),
            ..self
        };
        if !local.json().is_null() {
            return Some(local);
        }
        let definition = self
            .libraries
            .definitions
            .get(&definition_key(local.entry("paths")));
        Some(definition.map_or(local, |&id| Self { id, ..self }))
    }

    /// Follows a list of ids, and skips the private items.
    pub fn children(self, numbers: &'a Value) -> impl Iterator<Item = Self> {
        let items = list(numbers).iter().filter_map(move |it| self.resolve(it));
        items.filter(|item| !item.json().is_null())
    }

    /// Returns the type of the libraries that this alias names, or else the item itself.
    pub fn without_alias(self) -> Self {
        let target =
            self.resolve(&self.json()["inner"]["type_alias"]["type"]["resolved_path"]["id"]);
        target
            .filter(|it| !it.json().is_null())
            .map_or(self, Self::without_alias)
    }
}

/// Identifies an item across crates, each of which has its own number for it.
fn definition_key(summary: &Value) -> String {
    format!("{} {}", summary["kind"], summary["path"])
}

fn parse(json: &str) -> Result<Value> {
    serde_json::from_str(json).context("cargo wrote invalid JSON")
}

/// Returns the variant name of a serialised enum.
pub fn tag(json: &Value) -> Option<&str> {
    json.as_str()
        .or_else(|| Some(json.as_object()?.keys().next()?))
}

pub fn list(json: &Value) -> &[Value] {
    json.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}
