//! The commit of the tested program and the CI run, for the issues of a sweep.

use std::path::Path;
use std::process::Command;

/// Returns the commit that is checked out in `folder`. An untracked package inside an unrelated repository has none.
pub(crate) fn checked_out_commit(folder: &Path) -> Option<String> {
    git(folder, "ls-files --error-unmatch .").and(git(folder, "rev-parse --short=12 HEAD"))
}

/// Returns the commit of the working directory, or else the one that the CI system builds.
pub(crate) fn tested_commit(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    const VARIABLES: [&str; 5] = [
        "GITHUB_SHA",
        "CI_COMMIT_SHA",
        "BUILDKITE_COMMIT",
        "CIRCLE_SHA1",
        "GIT_COMMIT",
    ];
    let here = Path::new(".");
    let checked_out = checked_out_commit(here).map(|commit| match git(here, "diff --quiet HEAD") {
        Some(_) => commit,
        None => commit + " with uncommitted changes",
    });
    checked_out.or_else(|| VARIABLES.into_iter().find_map(variable))
}

/// Returns the URL of the run in GitHub Actions, GitLab, Buildkite, CircleCI or Jenkins.
pub(crate) fn ci_run(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    const VARIABLES: [&str; 4] = [
        "CI_PIPELINE_URL",
        "BUILDKITE_BUILD_URL",
        "CIRCLE_BUILD_URL",
        "BUILD_URL",
    ];
    match ["GITHUB_SERVER_URL", "GITHUB_REPOSITORY", "GITHUB_RUN_ID"].map(&variable) {
        [Some(server), Some(repository), Some(run)] => {
            Some(format!("{server}/{repository}/actions/runs/{run}"))
        }
        _ => VARIABLES.into_iter().find_map(variable),
    }
}

/// Runs git in `folder` and returns its output, or `None` if git is missing or fails.
pub(crate) fn git(folder: &Path, words: &str) -> Option<String> {
    let mut git = Command::new("git");
    // Inside a git hook, these variables point to the hook's repository.
    git.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE");
    let done = git
        .args(words.split(' '))
        .current_dir(folder)
        .output()
        .ok()?;
    let text = String::from_utf8(done.stdout).ok()?;
    done.status.success().then(|| text.trim().to_owned())
}
