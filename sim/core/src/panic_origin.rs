//! Distinguishes a panic of the harness from a panic of the system under test.

/// One file from the `src` folder of each harness crate that runs during a simulation.
///
/// The compiler gives all paths of a crate the same prefix, whether the crate is in a workspace, a
/// git checkout or a registry.
const HARNESS_FILES: [&str; 5] = [
    file!(),
    synod_check::ROOT_FILE,
    synod_linearizability::ROOT_FILE,
    synod_reports::ROOT_FILE,
    synod_scenario::ROOT_FILE,
];

/// Whether a panic location, written with forward slashes, is in the harness. Adapters and the
/// adapter kit count as the system under test.
pub fn is_harness_location(place: &str) -> bool {
    HARNESS_FILES
        .into_iter()
        .any(|file| is_in_crate(place, file))
}

/// Whether a panic location is in the crate that has `file` directly in its `src` folder.
pub fn is_in_crate(place: &str, file: &str) -> bool {
    let folder = file.trim_end_matches(|c| c != '/' && c != '\\');
    place.starts_with(&folder.replace('\\', "/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_harness_crates_are_blamed() {
        for own in [
            &file!().replace("panic_origin.rs", "world/network.rs:7"),
            "sim/check/src/checkers/suite.rs:7",
            "sim/linearizability/src/checker/breadth_first.rs:7",
            "sim/scenario/src/plan/draw.rs:7",
            "reports/src/record.rs:7",
        ] {
            assert!(is_harness_location(own), "{own}");
        }
        for other in [
            "/home/me/sim/core/src/world/network.rs:7",
            "src/main.rs:7",
            "engine/src/roles/acceptor.rs:7",
            "sim/builtin/src/primary_copy.rs:7",
            "sim/adapter/src/kit/log_replica.rs:7",
        ] {
            assert!(!is_harness_location(other), "{other}");
        }
    }
}
