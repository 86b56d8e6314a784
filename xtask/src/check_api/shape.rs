//! The properties of an item on which another crate can depend.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::rustdoc::{Item, list, tag};
use super::signature::Signatures;

/// Traits that the compiler implements, and that stable Rust cannot name.
const UNSTABLE_TRAITS: [&str; 4] = [
    "Freeze",
    "StructuralPartialEq",
    "TrivialClone",
    "UnsafeUnpin",
];

pub struct Shape<'a> {
    signatures: &'a Signatures<'a>,
    /// The signatures of each member. A method can be in several `impl` blocks.
    members: BTreeMap<String, Vec<Value>>,
    /// The lists that a program may spell out in full, and that therefore cannot grow.
    closed_lists: BTreeMap<String, BTreeSet<String>>,
}

impl<'a> Shape<'a> {
    pub fn of(item: Item<'_>, signatures: &'a Signatures<'a>) -> Self {
        let mut shape = Self {
            signatures,
            members: BTreeMap::new(),
            closed_lists: BTreeMap::new(),
        };
        shape.add_item("signature".to_owned(), item);
        let item = item.without_alias();
        match item.kind() {
            "struct" => shape.add_fields(item, ""),
            "enum" => shape.add_variants(item),
            "trait" => shape.add_trait_items(item),
            _ => {}
        }
        for block in item.children(&item.body()["impls"]) {
            shape.add_impl(block);
        }
        shape
    }

    /// Describes each way in which `new` breaks a program that was written for this shape.
    pub fn breaks(&self, new: &Shape<'_>) -> Vec<String> {
        let mut breaks = Vec::new();
        for (member, old) in &self.members {
            match new.members.get(member) {
                None => breaks.push(format!("lost {member}")),
                Some(new) if old.iter().all(|it| new.contains(it)) => {}
                Some(_) => breaks.push(format!("changed {member}")),
            }
        }
        for (list, old) in &self.closed_lists {
            match new.closed_lists.get(list) {
                None => breaks.push(format!("the {list} are no longer exhaustive")),
                Some(new) => breaks.extend(
                    new.difference(old)
                        .map(|name| format!("the {list} gained {name}")),
                ),
            }
        }
        breaks
    }

    fn add(&mut self, member: String, signature: Value) {
        self.members.entry(member).or_default().push(signature);
    }

    fn add_item(&mut self, member: String, item: Item<'_>) {
        if item.body()["header"]["is_const"] == true {
            self.add(format!("`const` of {member}"), Value::Null);
        }
        self.add(member, self.signatures.of(item));
    }

    fn close<'i>(&mut self, list: &str, items: impl Iterator<Item = Item<'i>>) {
        let names = items.map(|item| item.name().to_owned());
        self.closed_lists.insert(list.to_owned(), names.collect());
    }

    /// Adds the fields of a struct or a variant. `suffix` names the variant.
    fn add_fields(&mut self, item: Item<'_>, suffix: &str) {
        let kind = &item.body()["kind"];
        let form = tag(kind).unwrap_or_default();
        let fields = kind[form].get("fields").unwrap_or(&kind[form]);
        for field in item.children(fields) {
            self.add_item(format!("field {}{suffix}", field.name()), field);
        }
        let has_private =
            kind[form]["has_stripped_fields"] == true || list(fields).contains(&Value::Null);
        if is_exhaustive(item) && !has_private {
            self.add(format!("constructor{suffix}"), form.into());
            self.close(&format!("fields{suffix}"), item.children(fields));
        }
    }

    fn add_variants(&mut self, item: Item<'_>) {
        let variants = || item.children(&item.body()["variants"]);
        for variant in variants() {
            self.add(format!("variant {}", variant.name()), Value::Null);
            self.add_fields(variant, &format!(" of {}", variant.name()));
        }
        if is_exhaustive(item) {
            self.close("variants", variants());
        }
    }

    fn add_trait_items(&mut self, item: Item<'_>) {
        let members = || item.children(&item.body()["items"]);
        for member in members() {
            self.add_item(format!("item {}", member.name()), member);
        }
        let is_required = |member: &Item<'_>| match member.kind() {
            "function" => member.body()["has_body"] == false,
            "assoc_const" => member.body()["value"].is_null(),
            _ => member.body()["type"].is_null(),
        };
        self.close("required items", members().filter(is_required));
        if item.body()["is_dyn_compatible"] == true {
            self.add("dyn compatibility".to_owned(), Value::Null);
        }
    }

    fn add_impl(&mut self, block: Item<'_>) {
        let body = block.body();
        let Some(implemented) = block.resolve(&body["trait"]["id"]) else {
            let members = block.children(&body["items"]);
            for member in members.filter(|it| it.json()["visibility"] == "public") {
                self.add_item(format!("item {}", member.name()), member);
            }
            return;
        };
        let is_direct = body["blanket_impl"].is_null() && body["is_negative"] == false;
        if is_direct && !UNSTABLE_TRAITS.contains(&implemented.name()) {
            let header = self
                .signatures
                .normalise(block, &json!([body["trait"], body["for"]]));
            self.add(
                format!("impl {}", self.signatures.name(implemented)),
                header,
            );
        }
    }
}

fn is_exhaustive(item: Item<'_>) -> bool {
    !list(&item.json()["attrs"])
        .iter()
        .any(|it| it == "non_exhaustive")
}
