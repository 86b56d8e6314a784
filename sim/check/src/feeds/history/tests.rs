//! For each rule of a stream, a history that passes and one that fails.

use super::*;

/// Runs a script with one consumer. `a` is an acknowledged write, `a=1` one with a position, and `a@1` a delivery.
/// `>1` asks from a position, `<1` is a compaction below it, and `!` is a maintenance command.
fn run(rules: StreamRules, script: &str) -> Result<FeedHistory, FailureReason> {
    let (mut history, mut cursor) = (FeedHistory::new(Feed::Log, 1, rules), Cursor::at(1));
    let node = Node(0);
    for (event, word) in (0..).zip(script.split(' ')) {
        let change = Change {
            key: b"@log"[..].into(),
            value: Some(word.as_bytes()[..1].into()),
        };
        let number = word[word.len() - 1..].parse::<u64>();
        match (word.as_bytes(), number) {
            (b"!", _) => history.maintain(event),
            ([b'>', _], Ok(from)) => cursor = Cursor::at(from),
            ([b'<', _], Ok(oldest)) => {
                history.compact(Compaction {
                    node,
                    event,
                    oldest,
                });
                cursor = Cursor::at(oldest);
            }
            ([_, b'@', _], Ok(position)) => {
                let source = DeliverySource {
                    node,
                    consumer: Client(0),
                    event,
                    is_first: false,
                };
                let write = history.receive(&change, source)?;
                history.place(write, &mut cursor, position, source)?;
            }
            (_, position) => {
                history.invoke(change.clone(), event);
                if let Ok(position) = position {
                    history.name_position(&change, position);
                }
                history.acknowledge(&change);
            }
        }
    }
    history.check_whole_stream().map(|()| history)
}

#[track_caller]
fn check(declare: fn(&mut StreamRules), cases: &[(&str, &str)]) {
    let mut rules = StreamRules::default();
    declare(&mut rules);
    for (script, expected) in cases {
        let result = run(rules, script).map_or_else(|it| it.to_string(), |_| "passes".to_owned());
        assert!(result.contains(expected), "{script}: {result}");
    }
}

#[test]
fn a_missing_write_is_lost_or_late() {
    for (script, fate) in [
        ("a a@1 b >1 b@1", WriteFate::Lost),
        ("a b b@2", WriteFate::Lost),
        ("a b b@2 >1 a@1", WriteFate::Late),
        ("a b a@1 >1 b@2", WriteFate::Unknown),
    ] {
        let reason = run(StreamRules::default(), script).unwrap_err();
        let write = reason.involved().details.missing_write.unwrap();
        assert_eq!(
            (write.value.as_deref(), write.fate),
            (Some("a"), fate),
            "{script}"
        );
    }
}

#[test]
fn an_undeclared_freedom_fails_and_names_its_key() {
    check(
        |_| (),
        &[
            ("a b a@1 b@1", "feeds.log.shared-positions"),
            ("a a@1 a@2", "feeds.log.duplicates"),
        ],
    );
}

#[test]
fn the_events_of_a_shared_position_are_still_checked() {
    check(
        |it| it.shares_positions = true,
        &[
            ("a=1 b=1 c=2 a@1 b@1 c@2 >1 a@1 >2 c@2", "passes"),
            ("a b c a@1 b@1 >1 a@1 c@2", "missed"),
            ("a b a@1 b@1 >1 b@1", "within position 1"),
            ("a b c a@1 c@2", "is lost"),
            ("a b a@2 b@1", "had reached"),
            ("a=1 b=2 a@1 b@1", "acknowledged with position 2"),
        ],
    );
}

#[test]
fn only_the_first_copy_of_a_write_is_ordered() {
    check(
        |it| it.has_duplicates = true,
        &[
            ("a=2 b a@1 a@2 b@3 a@4", "passes"),
            ("a b c <3 a@3 c@4", "passes"),
            ("a b b@1 a@2", "had taken effect"),
            ("a b c a@1 a@2 c@3", "is lost"),
            ("a=2 b a@1 b@2", "acknowledged with position 2"),
        ],
    );
}

#[test]
fn a_write_is_delivered_at_its_acknowledged_position() {
    check(
        |_| (),
        &[
            ("a=1 b=3 a@1 b@3", "passes"),
            ("a=1 b=3 <2 b@3", "passes"),
            ("a=2 a@1", "acknowledged with position 2"),
            ("a=2 b <2 b@3", "is lost"),
            ("a=1 b=1", "both acknowledged"),
        ],
    );
}

#[test]
fn a_compaction_keeps_what_is_promised() {
    check(
        |it| it.keeps_newest = 2,
        &[
            ("a b c <2 b@2", "passes"),
            ("a <5 a@5", "passes"),
            ("a b c <3 c@3", "at most 1 of the 2"),
            ("a b <3 c d c@3 d@4", "at most 0 of the 2"),
        ],
    );
    check(
        |it| it.keeps_until_maintenance = true,
        &[
            ("a b ! <2 b@2", "passes"),
            ("a b <2 ! b@2", "no maintenance"),
        ],
    );
    let is_unchecked = |script| {
        run(StreamRules::default(), script)
            .unwrap()
            .has_unchecked_compaction()
    };
    assert!(is_unchecked("a b <2 b@2"));
    assert!(!is_unchecked("a a@1 b <2 b@2"));
}
