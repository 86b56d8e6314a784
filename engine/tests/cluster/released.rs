//! The data directories and frames that release 0.1.0 wrote (`tests/released/0.1.0`) still open.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use synod_engine::codec::frame::{self, Class, Header};
use synod_engine::codec::{message, request};
use synod_engine::ids::{CommandPosition, SessionId, Slot};
use synod_engine::io::Input;
use synod_engine::key_value::Operation;
use synod_engine::membership::{ChangeError, MembershipChange};
use synod_engine::message::Message;
use synod_engine::options::Options;

use crate::directory::Directory;
use crate::harness::{Cluster, config, write};

/// The fixture's client appended the bytes `0..WRITES` to the key `k`, one per request.
const WRITES: u8 = 40;

/// The session of that client: its registration is the first command of the log.
const SESSION: SessionId = SessionId::at(CommandPosition {
    slot: Slot(0),
    index: 0,
});

fn fixtures(release: &str) -> PathBuf {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../engine/tests");
    tests.join("released").join(release)
}

fn open(state: &str) -> Cluster {
    let folder = fixtures("0.1.0").join(state);
    Cluster::open(config, |node| {
        Directory::load(&folder.join(format!("node-{node}")))
    })
}

/// Checks the stored value and session, and that the cluster accepts a new write.
fn assert_no_write_lost(cluster: &mut Cluster) {
    let mut expected: Vec<u8> = (0..WRITES).collect();
    assert_eq!(cluster.get("k"), Some(expected.clone()));
    // The session is restored, so a retry of the last request is not executed again.
    cluster.append(SESSION, u64::from(WRITES - 1), "k", &[WRITES - 1]);
    cluster.append(SESSION, u64::from(WRITES), "k", &[WRITES]);
    expected.push(WRITES);
    assert_eq!(cluster.get("k"), Some(expected));
}

#[test]
fn every_quorum_of_released_directories_holds_every_write() {
    for absent in 0..3 {
        let mut cluster = open("running");
        cluster.kill(absent);
        assert_no_write_lost(&mut cluster);
    }
}

#[test]
fn released_cluster_upgrades_in_place_and_replaces_its_members() {
    let mut cluster = open("running");
    for index in 0..3 {
        cluster.machines[index].options = Options::first_version();
        cluster.start(index);
    }
    for index in 0..3 {
        assert_eq!(cluster.get("k"), Some((0..WRITES).collect()));
        let refusal = cluster.raise_version();
        assert!(
            matches!(refusal, Err(ChangeError::NotUpgraded(_))),
            "{refusal:?}"
        );
        cluster.machines[index].options = Options::default();
        cluster.start(index);
    }
    let new = [2, 3, 4].map(|index| cluster.format_new_member(index));
    assert_eq!(cluster.reconfigure(&MembershipChange::new(0, new)), Ok(()));
    cluster.kill(0);
    cluster.kill(1);
    assert_no_write_lost(&mut cluster);
}

#[test]
fn promise_written_by_the_release_is_honoured() {
    let mut cluster = open("running");
    cluster.get("k");
    let frames = cluster.frames.iter();
    let first = frames
        .filter_map(|bytes| message::decode(bytes).ok())
        .find_map(|(_, message)| match message {
            Message::Prepare { ballot, .. } => Some(ballot),
            _ => None,
        });
    assert!(first.is_some_and(|ballot| ballot.round > 2), "{first:?}");
}

#[test]
fn corrupt_released_snapshot_falls_back_to_the_older_snapshot_and_log() {
    let mut cluster = open("running");
    for machine in &mut cluster.machines {
        let newest = machine.directory.names("snap-").pop();
        machine.directory.file(newest.expect("each node has two"))[600] ^= 1;
    }
    assert_no_write_lost(&mut cluster);
}

#[test]
fn repair_started_by_the_release_completes() {
    let mut cluster = open("repairing");
    cluster.run(1);
    assert!(cluster.pending_repair(2).is_some());
    cluster.run(3000);
    assert_eq!(cluster.pending_repair(2), None);
    cluster.kill(0);
    cluster.start(2);
    assert_no_write_lost(&mut cluster);
}

#[test]
fn released_frames_decode_and_encode_to_the_same_bytes() {
    let frames = Directory::load(&fixtures("0.1.0").join("frames")).files;
    assert_eq!(frames.len(), FRAME_KINDS);
    for (name, bytes) in frames {
        let Header {
            class,
            cluster,
            sender,
            incarnation,
        } = frame::parse(&bytes).expect("a frame").header;
        let buffer = &mut Vec::new();
        let again = match class {
            Class::Peer => message::decode(&bytes)
                .map(|(_, it)| message::encode(buffer, cluster, sender, incarnation, &it)),
            Class::Request => request::decode_request(&bytes)
                .map(|(_, it)| request::encode_request(buffer, cluster, &it)),
            Class::Reply => request::decode_reply(&bytes)
                .map(|(_, it)| request::encode_reply(buffer, cluster, sender, incarnation, &it)),
        };
        assert_eq!(again.as_deref(), Ok(&bytes[..]), "{name}");
    }
}

/// The fixture has all 14 kinds of peer message, all 3 kinds of request, and 4 kinds of reply.
const FRAME_KINDS: usize = 21;

#[test]
#[ignore = "writes the fixtures of this version; run it once, for a release"]
fn write_fixtures() {
    let folder = fixtures(env!("CARGO_PKG_VERSION"));
    assert!(
        !folder.join("running").exists(),
        "fixtures are never rewritten"
    );
    let store = |cluster: &Cluster, state: &str| {
        for (node, machine) in cluster.machines.iter().enumerate() {
            let path = folder.join(state).join(format!("node-{node}"));
            machine.directory.store(&path);
        }
    };
    let mut cluster = Cluster::format(|node| synod_engine::config::Config {
        message_bytes: 50,
        ..config(node)
    });
    assert_eq!(cluster.register(), SESSION);
    cluster.step(0, Input::Campaign);
    for byte in 0..WRITES - 1 {
        cluster.append(SESSION, byte.into(), "k", &[byte]);
        match byte {
            // Node 2 misses two snapshots of its peers, and later a few slots.
            2 | 30 => cluster.kill(2),
            18 | 33 => cluster.start(2),
            8 | 14 | 22 | 28 => (0..3).for_each(|node| cluster.step(node, Input::Snapshot)),
            25 => cluster.step(1, Input::Campaign),
            _ => {}
        }
        cluster.run(100);
    }
    // Every node accepts the last write, and none learns that it is chosen.
    cluster.drops = |_, _, message| matches!(message, Message::Accepted { .. });
    let (key, suffix) = (&b"k"[..], &[WRITES - 1][..]);
    let last = write(
        SESSION,
        u64::from(WRITES - 1),
        Operation::Append { key, suffix },
    );
    assert_eq!(cluster.send(1, &last), None);
    store(&cluster, "running");

    // Node 2 finds a corrupt segment and is stopped before a peer can repair it.
    let mut repairing = cluster.clone();
    (0..3).for_each(|node| repairing.kill(node));
    let directory = &mut repairing.machines[2].directory;
    let segments = directory.names("log-");
    directory.file(segments[segments.len() - 2])[600] ^= 1;
    repairing.start(2);
    repairing.run(100);
    assert!(repairing.pending_repair(2).is_some());
    store(&repairing, "repairing");

    // The leader misses an election, so that it is rejected and resigns.
    cluster.drops = |_, to, _| to.0 == 1;
    cluster.step(0, Input::Campaign);
    cluster.run(1);
    cluster.drops =
        |from, to, message| from.0 != 1 && to.0 == 1 && !matches!(message, Message::Reject { .. });
    cluster.run(100);
    cluster.get("k");
    let mut frames = BTreeMap::new();
    for bytes in &cluster.frames {
        let frame = frame::parse(bytes).expect("a frame");
        let name = format!("{:?}-{:02}", frame.header.class, frame.kind).to_lowercase();
        let name = synod_port::files::FileName::new(&name).expect("a short name");
        let longest: &mut Vec<u8> = frames.entry(name).or_default();
        if bytes.len() > longest.len() {
            *longest = bytes.to_vec();
        }
    }
    let frames = Directory {
        files: frames,
        ..Directory::default()
    };
    frames.store(&folder.join("frames"));
}
