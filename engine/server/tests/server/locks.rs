//! Expiry, scripts and the quota, on real nodes.

use std::time::{Duration, Instant};

use crate::harness::{
    Server, eventually, format_cluster, http, resp, start_three, status_with_leader,
};

#[test]
fn a_lock_outlives_its_leader_and_expires_after_its_time() {
    simulate!();
    let root = format_cluster(3);
    let mut nodes = Vec::from(start_three(root.path()));
    let mut digest = String::new();
    eventually("a script is loaded", || {
        digest = resp(&nodes[0].report, "SCRIPT LOAD return(#KEYS)");
        digest.starts_with("$40 ")
    });
    let asked = Instant::now();
    assert_eq!(resp(&nodes[1].report, "SET lock mine NX PX 3000"), "+OK");
    status_with_leader(root.path(), "--cluster cluster.toml");
    nodes.retain(|node| !resp(&node.report, "INFO").contains("role:leader"));

    let node = &nodes[1].report;
    eventually("the lock expires", || {
        resp(node, "SET lock yours NX") == "+OK"
    });
    assert!(
        asked.elapsed() >= Duration::from_secs(3),
        "{:?}",
        asked.elapsed()
    );
    let commands = format!("EVALSHA {} 1 k;DELIFEQ lock mine;TTL lock", &digest[4..]);
    assert_eq!(resp(node, &commands), ":1 :0 :-1");
}

#[test]
fn the_quota_refuses_growth_until_keys_are_deleted_or_it_is_raised() {
    simulate!();
    let root = format_cluster(1);
    let node = Server::start(root.path(), "r1", "--quota 1KiB");
    let has_metric = |node: &Server, line: &str| {
        http(&node.report, "/metrics").contains(&format!("\nsynod_{line}"))
    };
    eventually("the quota is set", || {
        has_metric(&node, "quota_bytes 1024\n")
    });
    let value = "v".repeat(1000);
    let replies = resp(
        &node.report,
        &format!("SET a {value};SET b 1;DEL a;SET b {value}"),
    );
    assert!(
        replies.starts_with("+OK -OOM ") && replies.ends_with(" :1 +OK"),
        "{replies}"
    );
    assert!(has_metric(&node, "keys 1\n") && has_metric(&node, "state_bytes 1033\n"));
    assert!(
        resp(&node.report, "MULTI;DEL b;SET c 1;EXEC").starts_with("+OK +QUEUED +QUEUED -OOM ")
    );
    assert!(!has_metric(&node, "resident_memory_bytes 0\n"));

    drop(node);
    let node = Server::start(root.path(), "r1", "--quota 2KiB");
    eventually("the quota is raised", || {
        resp(&node.report, "SET c 1") == "+OK"
    });
}

/// The next periodic tick is a second away, so each command needs a later reading of the clock.
#[test]
fn every_node_counts_the_time_since_the_last_tick() {
    simulate!();
    let root = format_cluster(3);
    let nodes = start_three(root.path());
    for node in nodes.iter().map(|it| &it.report) {
        let number = |commands: &str| -> i64 {
            let replies = resp(node, commands);
            replies.rsplit(':').next().unwrap().parse().expect(&replies)
        };
        eventually("a lock", || resp(node, "SET lock mine PX 600000") == "+OK");
        eventually("its time runs", || number("PTTL lock") < 600_000);
        let left_before_a_pause = || {
            let left = number("PTTL lock");
            std::thread::sleep(Duration::from_millis(150));
            left
        };
        for commands in [
            "PTTL lock",
            "INCR n;PTTL lock",
            "MULTI;INCR n;PTTL lock;EXEC",
            "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 lock pttl",
        ] {
            assert!(left_before_a_pause() > number(commands), "{commands}");
        }
        for (option, reply) in [("LT", 0), ("GT", 1)] {
            let command = format!("PEXPIRE lock {} {option}", left_before_a_pause() - 1);
            assert_eq!(number(&command), reply, "{command}");
        }
    }
}

#[test]
fn random_scripts_on_one_key_run_once_and_replay_to_their_replies() {
    simulate!();
    let root = format_cluster(3);
    let start = || start_three(root.path());
    let nodes = start();
    eventually("the version is raised", || {
        resp(&nodes[0].report, "STRLEN n") == ":0"
    });
    let add = "EVAL return(function(n)redis.call(ARGV[1],KEYS[1],n)return(n)end)(math.random(1e6)) 1 n incrby";
    let sum_at = |node: &Server| -> u64 {
        let replies = (0..20).map(|_| resp(&node.report, &[add; 5].join(";")));
        let replies = Vec::from_iter(replies).join(" ");
        replies
            .split(' ')
            .map(|it| it[1..].parse::<u64>().expect(&replies))
            .sum()
    };
    let sum: u64 = std::thread::scope(|scope| {
        let clients = nodes.each_ref().map(|node| scope.spawn(|| sum_at(node)));
        clients.map(|it| it.join().unwrap()).iter().sum()
    });
    drop(nodes);
    let nodes = start();
    status_with_leader(root.path(), "--cluster cluster.toml");
    assert_eq!(resp(&nodes[2].report, "INCRBY n 0"), format!(":{sum}"));
}
