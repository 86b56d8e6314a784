//! Lists every path by which another crate can name an item, except through an `internal` module.

use std::collections::BTreeMap;

use super::rustdoc::{Item, ItemId, Libraries, text};

/// One path can name a different item in each namespace.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Namespace {
    Type,
    Value,
    Macro,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Export {
    pub path: String,
    namespace: Namespace,
}

impl Export {
    fn new(path: String, item: Item<'_>) -> Self {
        let namespace = match item.kind() {
            "function" | "constant" | "static" => Namespace::Value,
            "macro" | "proc_attribute" | "proc_derive" => Namespace::Macro,
            _ => Namespace::Type,
        };
        Self { path, namespace }
    }
}

pub type Exports<'a> = BTreeMap<Export, Item<'a>>;

pub fn public_paths(libraries: &Libraries) -> Exports<'_> {
    let mut paths = Exports::new();
    let roots = libraries
        .roots()
        .map(|root| (root.name().to_owned(), root, Vec::new()));
    let mut pending: Vec<_> = roots.collect();
    while let Some((path, item, mut parents)) = pending.pop() {
        if item.kind() == "module" && path.ends_with("::internal") {
            continue;
        }
        // A module may re-export one of its parents.
        if item.kind() == "module" && !parents.contains(&item.id) {
            parents.push(item.id);
            for (name, child) in names_in(item, &[]) {
                pending.push((format!("{path}::{}", name.path), child, parents.clone()));
            }
        }
        paths.insert(Export::new(path, item), item);
    }
    paths
}

/// Returns the names in a module or an enum, which the glob imports of `importers` lead to.
fn names_in<'a>(parent: Item<'a>, importers: &[ItemId]) -> Exports<'a> {
    let (mut names, mut explicit) = (Exports::new(), Exports::new());
    if importers.contains(&parent.id) {
        return names;
    }
    let items = parent
        .children(&parent.body()["items"])
        .filter(|it| it.json()["visibility"] == "public");
    for child in items.chain(parent.children(&parent.body()["variants"])) {
        let body = child.body();
        if child.kind() != "use" {
            explicit.insert(Export::new(child.name().to_owned(), child), child);
        } else if let Some(target) = child.resolve(&body["id"]) {
            if body["is_glob"] == true {
                names.extend(names_in(target, &[importers, &[parent.id]].concat()));
            } else {
                explicit.insert(Export::new(text(&body["name"]).to_owned(), target), target);
            }
        }
    }
    // An explicit name shadows one from a glob.
    names.extend(explicit);
    names
}
