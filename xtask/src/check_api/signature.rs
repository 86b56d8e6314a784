//! Normalises types and signatures, so that those of two trees can be compared.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::exports::Exports;
use super::rustdoc::{Item, ItemId, list};

/// The names of one tree's types. A type is named by the first path that it has in both trees, so a
/// move or a rename that keeps the old path changes no signature.
pub struct Signatures<'a> {
    names: BTreeMap<ItemId, &'a str>,
}

impl<'a> Signatures<'a> {
    pub fn new(own: &'a Exports<'_>, other: &Exports<'_>) -> Self {
        let mut names = BTreeMap::new();
        for (export, item) in own.iter().filter(|(export, _)| other.contains_key(export)) {
            names.entry(item.id).or_insert(export.path.as_str());
        }
        Self { names }
    }

    /// Returns the signature of a function, or the type and generic parameters of another item.
    pub fn of(&self, item: Item<'_>) -> Value {
        let body = item.body();
        let parts = match item.kind() {
            "struct_field" => body.clone(),
            "function" => {
                let (header, signature) = (&body["header"], &body["sig"]);
                let inputs: Vec<_> = list(&signature["inputs"])
                    .iter()
                    .map(|named| &named[1])
                    .collect();
                json!([
                    inputs,
                    signature["output"],
                    body["generics"],
                    header["is_async"],
                    header["is_unsafe"]
                ])
            }
            kind => json!([kind, body["type"], body["generics"], body["bounds"]]),
        };
        self.normalise(item, &parts)
    }

    /// Replaces each reference in `json`, a part of the description of `owner`, by a name.
    pub fn normalise(&self, owner: Item<'_>, json: &Value) -> Value {
        let normalise = |part| self.normalise(owner, part);
        match (json, owner.resolve(&json["id"])) {
            (_, Some(target)) => json!([self.name(target), normalise(&json["args"])]),
            (Value::Array(parts), _) => parts.iter().map(normalise).collect(),
            // The name of the parameter behind `impl Trait` is its source text.
            _ if json["kind"]["type"]["is_synthetic"] == true => Value::Null,
            (Value::Object(parts), _) => parts
                .iter()
                .map(|(key, part)| (key, normalise(part)))
                .collect(),
            _ => json.clone(),
        }
    }

    pub fn name(&self, item: Item<'_>) -> String {
        let shared = || self.names.get(&item.id).copied().unwrap_or(item.name());
        item.foreign_path().unwrap_or_else(|| shared().to_owned())
    }
}
