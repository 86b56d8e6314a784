//! Lists the injectable bugs of a system under test for the command line.

use synod_adapter::catalog;
use synod_adapter::process::BugInfo;
use synod_reports::command;
use synod_reports::hunt::HuntedBug;

/// Returns the injectable bugs of `subject`. The list is empty if `subject` is unknown.
pub fn bugs(subject: &str) -> Vec<HuntedBug> {
    let shown = |card: BugInfo| HuntedBug {
        name: card.name.to_owned(),
        component: card.component.to_owned(),
        class: card.class.to_owned(),
        difficulty: card.difficulty.to_owned(),
        behaviour: card.behaviour.to_owned(),
        source: card.source.to_owned(),
    };
    let cards = catalog::find(subject).map(|subject| subject.bugs());
    cards.unwrap_or_default().into_iter().map(shown).collect()
}

/// Returns the bug `name` of `subject`, or else the [`unknown_bug_message`].
pub fn find_bug(subject: &str, name: &str) -> Result<HuntedBug, String> {
    let found = bugs(subject).into_iter().find(|card| card.name == name);
    found.ok_or_else(|| unknown_bug_message(subject, name))
}

/// Returns the error message for an unknown bug name, with the closest match if there is one.
pub fn unknown_bug_message(subject: &str, name: &str) -> String {
    let cards = bugs(subject);
    if cards.is_empty() {
        return format!("`{subject}` has no injectable bugs");
    }
    let mut near: Vec<(f64, &str)> = cards
        .iter()
        .map(|card| (strsim::jaro_winkler(name, &card.name), card.name.as_str()))
        .filter(|(likeness, _)| *likeness > 0.8)
        .collect();
    near.sort_by(|one, two| two.0.total_cmp(&one.0));
    let list = command::with("bugs list");
    match near.first() {
        Some((_, likely)) => {
            format!("unknown bug `{name}`; did you mean `{likely}`? (see `{list}`)")
        }
        None => format!("unknown bug `{name}`; see `{list}`"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_bug_name_gets_a_suggestion() {
        assert!(
            unknown_bug_message("synod", "accept-bellow-promise")
                .contains("did you mean `accept-below-promise`")
        );
        assert!(unknown_bug_message("synod", "zzz").contains("bugs list"));
        assert_eq!(
            unknown_bug_message("other", "x"),
            "`other` has no injectable bugs"
        );
    }
}
