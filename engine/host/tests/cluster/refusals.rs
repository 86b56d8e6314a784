//! Mistaken and hostile callers get a clear refusal, and the cluster keeps serving.

use std::io::{Read, Write};
use std::net::TcpStream;

use synod_engine::codec::request::encode_request;
use synod_engine::ids::{CommandPosition, Sequence, SessionId, Slot};
use synod_engine::message::Request;
use synod_host::net::{ConnectError, Refusal};
use synod_host::{
    Admin, AdminError, AdminSettings, Client, ClientSettings, Cluster, Host, HostError, Secret,
};

use crate::harness::{Counter, LocalCluster, add, eventually, name};

fn refusal(settings: ClientSettings) -> Refusal {
    match Client::connect_blocking(settings) {
        Err(ConnectError::Refused { refusal, .. }) => refusal,
        other => panic!("{other:?}"),
    }
}

fn frame(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).unwrap().to_le_bytes(), bytes].concat()
}

/// Returns the bytes with which a client opens a connection and sends `request`.
fn raw_client(cluster: &Cluster, request: &Request, times: usize) -> Vec<u8> {
    let hello = format!(
        r#"{{"versions":[1,1],"cluster":"{}","name":"raw","role":"client"}}"#,
        cluster.id
    );
    let request = [
        &[0],
        &*encode_request(&mut Vec::new(), cluster.id.0, request),
    ]
    .concat();
    [
        frame(hello.as_bytes()),
        frame(b""),
        frame(&request).repeat(times),
    ]
    .concat()
}

fn send(local: &LocalCluster, bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(local.cluster.founders[0].as_str()).unwrap();
    stream.write_all(bytes).unwrap();
    stream
}

fn answer_to(local: &LocalCluster, bytes: &[u8]) -> String {
    let mut answer = Vec::new();
    send(local, bytes).read_to_end(&mut answer).unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

#[test]
fn callers_need_the_cluster_id_and_their_credentials() {
    simulate!();
    let mut local = LocalCluster::formatted(1);
    local.start_with(name("r1"), |it| {
        (it.password, it.max_clients) = (Some(Secret::new("password")), 1)
    });
    let stranger = Cluster::generate(&local.cluster.founders).unwrap();
    assert!(matches!(
        refusal(ClientSettings::of(&stranger)),
        Refusal::Cluster { .. }
    ));
    let mut settings = local.client_settings();
    assert_eq!(refusal(settings.clone()), Refusal::Credentials);

    let mut operator = AdminSettings::of(&local.cluster);
    operator.secret = Secret::new("password");
    let error = Admin::new(operator).unwrap().leader().unwrap_err();
    assert!(matches!(
        error,
        AdminError::Connect(ConnectError::Refused {
            refusal: Refusal::Credentials,
            ..
        })
    ));

    settings.password = Some(Secret::new("password"));
    let client = Client::connect_blocking(settings.clone()).unwrap();
    assert_eq!(add(&client), 1);
    assert_eq!(refusal(settings), Refusal::TooManyClients(1));
    assert_eq!(add(local.hosts[&name("r1")].client()), 2);
}

#[test]
fn a_node_of_another_cluster_is_refused_by_its_would_be_peers() {
    simulate!();
    let (mut local, r3) = (LocalCluster::formatted(3), name("r3"));
    let (dir, stranger) = (
        local.root.path().join("stranger"),
        Cluster::generate(&local.cluster.founders).unwrap(),
    );
    Host::format(&dir, &stranger, r3).unwrap();
    let _stranger = Host::start(dir, Counter::default()).unwrap();
    ["r1", "r2"]
        .into_iter()
        .for_each(|node| local.start(name(node)));
    eventually("a refusal", || {
        local.status(name("r1")).counters.refusals > 0
    });
    assert_eq!(add(&local.client()), 1);
}

#[test]
fn garbage_and_foreign_sessions_are_refused() {
    simulate!();
    let local = LocalCluster::running(1);
    let client = local.client();
    assert_eq!(add(&client), 1);
    for garbage in [
        &b"GET / HTTP/1.1\r\n\r\n"[..],
        &[0xff; 5000],
        &frame(b"{}").repeat(2),
    ] {
        assert!(answer_to(&local, garbage).contains("expects a Synod handshake"));
    }
    let opening = raw_client(&local.cluster, &Request::Register { nonce: 0 }, 0);
    for (garbage, reason) in [
        (&[0xff; 4][..], "exceeds the limit"),
        (&frame(b"\0junk"), "malformed"),
        (&frame(b"junk"), "not a request"),
    ] {
        assert!(
            answer_to(&local, &[&opening, garbage].concat()).contains(reason),
            "{reason}"
        );
    }
    // The session of `client` is among these.
    for slot in 0..4 {
        let session = SessionId::at(CommandPosition {
            slot: Slot(slot),
            index: 0,
        });
        let write = Request::Apply {
            session,
            sequence: Sequence(9),
            answered_below: Sequence(9),
            operation: [].into(),
        };
        assert!(
            answer_to(&local, &raw_client(&local.cluster, &write, 1)).contains("foreign-session")
        );
    }
    assert_eq!(add(&client), 2);
}

#[test]
fn a_client_that_never_reads_is_disconnected() {
    let local = LocalCluster::running(1);
    let client = local.client();
    eventually("version 4", || local.status(local.leader()).version == 4);
    assert_eq!(add(&client), 1);
    let read = Request::Read {
        nonce: 1,
        operation: [0; 1000].into(),
    };
    let _open = send(&local, &raw_client(&local.cluster, &read, 100));
    eventually("a refusal", || {
        add(&client);
        local.status(name("r1")).counters.refusals == 1
    });
    assert_eq!(local.status(name("r1")).client_connections, 1);
}

#[test]
fn a_directory_has_one_node_and_is_formatted_once() {
    let (mut local, r1) = (LocalCluster::running(1), name("r1"));
    let (dir, cluster) = (local.dir(r1), local.cluster.clone());
    assert!(matches!(
        Host::start(&dir, Counter::default()),
        Err(HostError::Locked(_))
    ));
    assert_eq!(add(&local.client()), 1);
    local.hosts.clear();
    assert!(matches!(
        Host::format(&dir, &cluster, r1),
        Err(HostError::NotEmpty(_))
    ));
    assert!(matches!(
        Host::format(dir.join("x"), &cluster, name("r2")),
        Err(HostError::NotAFounder(_))
    ));

    // An error that is not the disk's stops the node, and does not count as corruption.
    let obstacle = dir.join("log-00009999");
    std::os::unix::fs::symlink(&obstacle, &obstacle).unwrap();
    let error = Host::start(&dir, Counter::default()).unwrap_err();
    assert!(
        matches!(&error, HostError::File { path, .. } if *path == obstacle),
        "{error}"
    );
    std::fs::remove_file(obstacle).unwrap();
    local.start(r1);
    assert_eq!(add(&local.client()), 2);
}
