//! Tells the user of `cargo test -p CRATE` how to run the tests of an optimised crate.

fn main() {
    let package = env!("CARGO_PKG_NAME");
    let prefix = package.replace('-', "_");
    eprintln!(
        "note: `-p {package}` runs only doc tests. The others run with `--workspace`, or with:\n    \
         cargo test -p synod-unit-tests --test '{prefix}*'"
    );
}
