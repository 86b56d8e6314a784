//! Runs rustdoc on two versions of a small workspace. This also detects a change of its JSON format,
//! which could otherwise make the check pass vacuously.

use super::*;
use crate::workspace::write;

/// A module's released source, its current source, and the break that must be reported, if any.
const CASES: &[(&str, &str, Option<&str>)] = &[
    ("#[doc(hidden)] pub fn f() {}", "", Some("f: removed")),
    ("pub mod internal { pub fn f() {} }", "", None),
    (
        "pub mod internal { pub fn f() {} } pub use internal::f;",
        "pub mod internal { pub fn f() {} }",
        Some("f: removed"),
    ),
    (
        "pub fn f(_: u8) {}",
        "pub fn f(_: u16) {}",
        Some("f: changed signature"),
    ),
    (
        "pub const fn f() {}",
        "pub fn f() {}",
        Some("f: lost `const` of signature"),
    ),
    ("pub fn f(a: u8) {}", "pub const fn f(b: u8) {}", None),
    (
        "pub enum E { A }",
        "pub enum E { A, #[doc(hidden)] B }",
        Some("E: the variants gained B"),
    ),
    (
        "pub enum E { A(u8) }",
        "pub enum E { A(u8, u8) }",
        Some("E: the fields of A gained 1"),
    ),
    (
        "#[non_exhaustive] pub enum E { A }",
        "#[non_exhaustive] pub enum E { A, B }",
        None,
    ),
    (
        "pub enum E {}",
        "#[non_exhaustive] pub enum E {}",
        Some("E: the variants are no longer exhaustive"),
    ),
    (
        "pub struct S {}",
        "pub struct S { pub a: u8 }",
        Some("S: the fields gained a"),
    ),
    (
        "pub struct S {}",
        "pub struct S { a: u8 }",
        Some("S: lost constructor"),
    ),
    (
        "pub struct S { a: u8 }",
        "pub struct S { a: u16, pub b: u8 }",
        None,
    ),
    (
        "pub struct S(pub u8);",
        "pub struct S(pub u16);",
        Some("S: changed field 0"),
    ),
    (
        "pub struct S(u8);",
        "pub struct S(*const u8);",
        Some("S: lost impl core::marker::Send"),
    ),
    (
        "#[derive(Clone)] pub struct S;",
        "pub struct S;",
        Some("S: lost impl core::clone::Clone"),
    ),
    (
        "pub struct S; impl S { pub fn f() {} }",
        "pub struct S; impl S { fn f() {} }",
        Some("S: lost item f"),
    ),
    (
        "pub trait T {}",
        "pub trait T { fn f(&self); }",
        Some("T: the required items gained f"),
    ),
    ("pub trait T {}", "pub trait T { fn f(&self) {} }", None),
    (
        "pub trait T {}",
        "pub trait T { fn f() {} }",
        Some("T: lost dyn compatibility"),
    ),
    (
        "pub struct S; pub fn f(_: impl Into<S>) {}",
        "mod m { pub struct New; } pub use m::{New, New as S}; pub fn f(_: impl Into<New>) {}",
        None,
    ),
    (
        "mod m { pub mod n { pub struct S; } } pub use m::*;",
        "mod m { pub mod n { pub struct S; } } pub use m::*; pub mod n {}",
        Some("n::S: removed"),
    ),
];

/// Documents the crate `inner`, with one module per source, and `facade`, which re-exports them.
fn document<'a>(sources: impl Iterator<Item = &'a str>) -> Result<Libraries> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let root = folder.path();
    let package =
        |name| format!("[package]\nname = '{name}'\nversion = '0.0.0'\nedition = '2024'\n");
    let modules = sources
        .enumerate()
        .map(|(index, source)| format!("pub mod case{index} {{ {source} }}"));
    write(
        &root.join("Cargo.toml"),
        package("facade") + "[workspace]\n[dependencies]\ninner.path = 'inner'",
    )?;
    write(&root.join("src/lib.rs"), "#[doc(hidden)] pub use inner::*;")?;
    write(&root.join("inner/Cargo.toml"), package("inner"))?;
    write(
        &root.join("inner/src/lib.rs"),
        format!("#![allow(warnings)] {}", modules.collect::<String>()),
    )?;
    Libraries::document(root, &root.join("target"), &[])
}

#[test]
fn breaks_are_reported_and_compatible_changes_are_not() -> Result<()> {
    let released = document(CASES.iter().map(|case| case.0))?;
    let current = document(CASES.iter().map(|case| case.1))?;
    let breaks = compare(&released, &current).breaks;
    for (index, (old, new, expected)) in CASES.iter().enumerate() {
        let prefix = format!("facade::case{index}::");
        let found = breaks.iter().find_map(|line| line.strip_prefix(&prefix));
        assert_eq!(found, *expected, "from `{old}` to `{new}`");
    }
    assert_eq!(compare(&released, &released).breaks, [""; 0]);
    Ok(())
}
