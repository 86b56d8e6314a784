//! Decides how a draft changes an issue tracker, so that a failure is filed once and no closed issue hides it.

use serde::{Deserialize, Serialize};

use super::Issue;

/// An issue as GitHub's `gh issue list` or GitLab's API returns it.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
pub struct FiledIssue {
    #[serde(alias = "iid")]
    number: u64,
    state: String,
    /// The key is required, because an issue without it could never match.
    #[serde(alias = "description", deserialize_with = "Option::deserialize")]
    body: Option<String>,
}

impl FiledIssue {
    fn is_closed(&self) -> bool {
        self.state.eq_ignore_ascii_case("closed")
    }
}

/// The kinds of change to a tracker.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrackerAction {
    /// No issue has the failure's marker.
    Create,
    /// Only closed issues have it.
    Reopen,
    /// An open issue has it, or the sweep does not have the failure.
    None,
}

/// The change for one draft.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct TrackerUpdate {
    /// The kind of the change.
    pub action: TrackerAction,
    /// The number of the issue that has the marker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// The body of that issue with the current marker, if it has a former one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub updated_body: Option<String>,
}

const ENGINE_MARKER: &str = "<!-- synod-engine: ";
/// The most characters of an engine's name in its marker.
const ENGINE_MAX: usize = 100;

/// Returns the line that keeps the issues of two engines apart, because their symptoms have the same fingerprints.
pub(super) fn engine_marker(engine: &str) -> String {
    let plain = |it: char| if it.is_alphanumeric() { it } else { '_' };
    let name = String::from_iter(engine.chars().take(ENGINE_MAX).map(plain));
    format!("{ENGINE_MARKER}{name} -->\n")
}

fn engine_of(body: &str) -> Option<&str> {
    body.split_once(ENGINE_MARKER)?.1.split(' ').next()
}

/// Returns the change for `issue`. A former marker may cover several causes, so the first of them replaces it in
/// `filed`.
pub fn update_for(issue: &Issue, filed: &mut [FiledIssue]) -> TrackerUpdate {
    let is_of_other_engine = |body: &str| {
        let engines = engine_of(body).zip(engine_of(&issue.body));
        engines.is_some_and(|(theirs, own)| theirs != own)
    };
    let mut markers = [&issue.marker].into_iter().chain(&issue.former_markers);
    let found = markers.find_map(|marker| {
        let having = filed.iter().enumerate().filter(|(_, it)| {
            it.body
                .as_ref()
                .is_some_and(|it| it.contains(marker) && !is_of_other_engine(it))
        });
        let (index, _) = having.max_by_key(|(_, it)| (!it.is_closed(), it.number))?;
        Some((index, marker))
    });
    let (mut action, mut number, mut updated_body) = (TrackerAction::Create, None, None);
    if let Some((index, marker)) = found {
        let filed = &mut filed[index];
        action = if filed.is_closed() {
            TrackerAction::Reopen
        } else {
            TrackerAction::None
        };
        number = Some(filed.number);
        if *marker != issue.marker {
            filed.body = filed
                .body
                .take()
                .map(|it| it.replace(marker, &issue.marker));
            updated_body.clone_from(&filed.body);
        }
    }
    TrackerUpdate {
        action: if issue.runs == 0 {
            TrackerAction::None
        } else {
            action
        },
        number,
        updated_body,
    }
}
