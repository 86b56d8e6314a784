//! Assigns each kind of message or event its group in the legend, its colour and its symbol.
//!
//! All three depend only on the kind's name, so they are the same in every report. A group has one
//! colour, and a kind's symbol is its position in the group. Add new kinds at the end of a list.

use std::collections::BTreeSet;

use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use crate::page::model::Page;

/// The number of dash patterns in `app/legend.js`.
const DASHES: usize = 12;
/// The number of event symbols for the kinds in [`GROUPS`]: 8 shapes in 3 styles. The fourth style
/// in `app/legend.js` is for all other kinds.
const SYMBOLS: usize = 24;
const SHAPES: usize = 8;
/// The number of colours in `app/page.css`, without grey.
const HUES: usize = 7;

struct Group {
    title: &'static str,
    hue: usize,
    /// The kinds, separated by commas. `|` joins the names that different engines have for one kind.
    messages: &'static str,
    events: &'static str,
}

const GROUPS: [Group; 8] = [
    Group {
        title: "Elections",
        hue: 3,
        messages: "prepare|request_vote|request-vote|vote|MsgVote|MsgRequestVote,\
            promise|response_vote|vote-reply|MsgVoteResp|MsgRequestVoteResponse,\
            pre-vote|MsgPreVote|MsgRequestPreVote,\
            pre-vote-reply|MsgPreVoteResp|MsgRequestPreVoteResponse,\
            reject,resign,take-over|timeout-now|MsgTimeoutNow,MsgTransferLeader",
        events: "becomes leader,promises,campaigns,steps down,starts-handover,ends-handover,\
            campaign,transfer",
    },
    Group {
        title: "Replication",
        hue: 0,
        messages: "accept|append|append_entries|append-entries|MsgApp|MsgAppend,\
            accepted|append_reply|append-reply|MsgAppResp|MsgAppendResponse,\
            accept-backlog,digest,low-space,room-request|space-request,room|space-offer,\
            MsgProp|MsgPropose,budget",
        events: "accepts,commits,applies,executes,verifies-state,disputes-state",
    },
    Group {
        title: "Recovery",
        hue: 4,
        messages: "catch-up,catch-up-reply,fetch-snapshot,\
            snapshot-part|install_snapshot|snapshot|MsgSnap|MsgSnapshot,\
            hello,unknown-disk,boots,boot-verdict,boot-inquiry,boot-inquiry-reply,later-boot",
        events: "starts,recovers,is ready,installs snapshot,uses older snapshot,resumes transfer,\
            finds corruption,starts log repair,finishes log repair,resumes-state,snapshot",
    },
    Group {
        title: "Membership",
        hue: 6,
        messages: "profile,profile-reply",
        events: "adopts-configuration,proposes-configuration,recovers-stop,voids-stop,is-removed,\
            operator,reconfigure,replace,reformat,upgrade,rollback,raise-version",
    },
    Group {
        title: "Reads",
        hue: 1,
        messages: "lease-request,lease-grant,lease-release,read-index|MsgReadIndex,\
            read-index-reply|MsgReadIndexResp",
        events: "lease,reads-under-lease,holds-lease,gives-up-lease,withholds-promise,consumer",
    },
    Group {
        title: "Routine",
        hue: HUES,
        messages: "request,reply,heartbeat|MsgHeartbeat,\
            heartbeat-reply|MsgHeartbeatResp|MsgHeartbeatResponse,message,sent before the window,\
            get,put,append-to-key,cas,delete",
        events: "logs,link session established,link session closed,sent-in-no-session",
    },
    Group {
        title: "Faults",
        hue: 5,
        messages: "",
        events: "fault,is killed|exits,loses power,halts,is paused,is resumed,kill|stop,power-loss,pause,\
            crash-in-step,crash-at-trigger,crash-in-recovery,stale-clock-reading,slow-cpu,\
            corruption,disconnect,clock-jump,clock-drift,diverge,override,burst|preload,excused,\
            fault-budget,failure",
    },
    Group {
        title: "Disk faults",
        hue: 2,
        messages: "",
        events: "disk error,sync-failure,write-failure,read-failure,disk-full,small-disk|tight-disk,slow-disk,disk-stall,\
            torn-write,lost-sectors,lost-directory-entries,lost-words,late-writes,bit-rot,\
            sector-error,misdirected-write,disk-loss",
    },
];

/// The appearance of one kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
struct Mark {
    /// An index into [`Legend::groups`].
    group: usize,
    hue: usize,
    /// The dash pattern of a message, or the symbol of an event.
    symbol: usize,
}

impl Mark {
    fn of(kind: &str, is_message: bool) -> Self {
        let listed = GROUPS.iter().enumerate().find_map(|(group, it)| {
            let mut kinds = if is_message { it.messages } else { it.events }.split(',');
            let symbol = kinds.position(|names| names.split('|').any(|name| name == kind))?;
            let hue = it.hue;
            Some(Self { group, hue, symbol })
        });
        listed.unwrap_or_else(|| {
            let [hue, symbol, ..] = xxh3_64(kind.as_bytes()).to_le_bytes().map(usize::from);
            Self {
                group: GROUPS.len(),
                hue: hue % HUES,
                symbol: if is_message {
                    symbol % DASHES
                } else {
                    SYMBOLS + symbol % SHAPES
                },
            }
        })
    }
}

/// The legend of a report.
#[derive(Serialize)]
pub(super) struct Legend {
    /// The titles of all groups.
    groups: Vec<&'static str>,
    /// The mark of each of [`Page::kinds`].
    marks: Vec<Mark>,
}

impl Legend {
    /// The maximum number of marks, which bounds the legend's share of the report's size.
    const MARKS_MAX: u16 = 2_000;

    pub fn of(page: &Page) -> Self {
        let messages: BTreeSet<u16> = page.messages.iter().map(|it| it.kind).collect();
        let kinds = (0..Self::MARKS_MAX).zip(&page.kinds);
        let marks = kinds.map(|(index, kind)| Mark::of(kind, messages.contains(&index)));
        Self {
            groups: GROUPS.iter().map(|it| it.title).chain(["Other"]).collect(),
            marks: marks.collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_kinds_have_distinct_marks_that_the_page_can_draw() {
        for (is_message, limit) in [(true, DASHES), (false, SYMBOLS)] {
            let mut seen = BTreeSet::new();
            for group in &GROUPS {
                let kinds = [group.events, group.messages][usize::from(is_message)];
                for names in kinds.split_terminator(',') {
                    let name = names.split('|').next().unwrap_or_default();
                    let Mark { hue, symbol, .. } = Mark::of(name, is_message);
                    assert!(symbol < limit, "{name} has symbol {symbol}");
                    assert!(seen.insert((hue, symbol)), "{name} repeats a mark");
                }
            }
        }
    }

    #[test]
    fn mark_does_not_depend_on_the_other_kinds() {
        let marks = |kinds: &[&str]| {
            let kinds = kinds.iter().map(|kind| (*kind).to_owned()).collect();
            let page = Page {
                kinds,
                ..Page::default()
            };
            Legend::of(&page).marks
        };
        let all = marks(&["starts", "unlisted", "commits", "gossips"]);
        assert_eq!(marks(&["gossips", "commits"]), [all[3], all[2]]);
        assert_ne!(all[1], all[3]);
    }
}
