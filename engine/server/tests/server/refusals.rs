//! Unsafe settings and misbehaving clients get a clear refusal, and the server keeps serving.

use std::fs;
use std::io::{Read, Write};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use synod_host::Cluster;
use synod_host::net::{Target, Tcp, Tls, Transport};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{
    Server, assert_fails, connect, eventually, exchange, format_cluster, http, lead, resp, run,
    status_with_leader,
};

#[test]
fn garbage_excess_connections_and_a_client_that_never_reads_are_refused() {
    let root = format_cluster(1);
    let server = Server::start(root.path(), "r1", "--max-connections 2");
    let node = &server.report;
    assert_fails(root.path(), "start --dir r1", "in use by another process");
    let garbage: Vec<u8> = (0..=255).cycle().take(4000).collect();
    for (port, reason) in [
        ("resp", "-ERR Protocol error"),
        ("address", "expects a Synod handshake"),
        ("metrics", "400 Bad Request"),
    ] {
        assert!(exchange(&node[port], &garbage).contains(reason), "{port}");
    }
    assert!(
        exchange(&node["resp"], b"*2\r\n$3\r\nGET\r\n$999999999\r\n").contains("exceeds the limit")
    );

    let mut deaf = connect(&node["resp"]);
    write!(
        deaf,
        "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n{}\r\n",
        "v".repeat(1_000_000)
    )
    .unwrap();
    deaf.write_all(&b"GET k\r\n".repeat(1000)).unwrap();
    assert_eq!(resp(node, "INCR n"), ":1");
    eventually("a refusal", || {
        http(node, "/metrics").contains("\nsynod_resp_refusals_total 3\n")
    });

    eventually("free slots", || {
        http(node, "/metrics").contains("\nsynod_resp_connections 0\n")
    });
    let open = [(); 2].map(|()| connect(&node["resp"]));
    assert_eq!(
        exchange(&node["resp"], b"PING\r\n"),
        "-ERR max number of clients reached\r\n"
    );
    drop(open);
    eventually("service", || resp(node, "GET n") == "$1 1");
}

#[test]
fn a_write_with_an_unknown_outcome_closes_its_connection() {
    simulate!();
    let root = format_cluster(2);
    let servers = ["r1", "r2"].map(|node| Server::start(root.path(), node, "--election-min 2s"));
    run(root.path(), "raise-version --cluster r1");
    lead(root.path(), "r1");
    assert_eq!(resp(&servers[0].report, "INCR n"), ":1");
    servers[1].pause();
    let (mut stream, mut answer) = (connect(&servers[0].report["resp"]), String::new());
    stream.write_all(b"PING\r\nINCR n\r\nPING\r\n").unwrap();
    let closed = stream.read_to_string(&mut answer);
    assert_eq!(answer, "+PONG\r\n");
    closed.unwrap();
}

#[test]
fn other_addresses_than_loopback_need_tls_and_a_password() {
    simulate!();
    let root = format_cluster(1);
    let (dir, cluster) = (
        root.path(),
        Cluster::load(&root.path().join("cluster.toml")).unwrap(),
    );
    let mut parameters = CertificateParams::default();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(parameters, KeyPair::generate().unwrap()).unwrap();
    fs::write(dir.join("ca.pem"), authority.pem()).unwrap();
    fs::write(dir.join("password"), "secret\r\n").unwrap();
    for node in ["r1", "r2"] {
        let (key, names) = (
            KeyPair::generate().unwrap(),
            Tls::names_of(cluster.id, node.parse().unwrap()),
        );
        let certificate = CertificateParams::new(names)
            .unwrap()
            .signed_by(&key, &authority)
            .unwrap();
        fs::write(
            dir.join(format!("{node}.pem")),
            certificate.pem() + &key.serialize_pem(),
        )
        .unwrap();
    }
    let (tls, password) = (
        "--tls-ca ca.pem --tls-cert r1.pem --tls-key r1.pem",
        "--password-file password",
    );
    // No interface has this address, which is reserved for documentation.
    for flags in [
        "--resp 192.0.2.1:1".to_owned(),
        format!("--listen 192.0.2.1:1 {tls}"),
        format!("--resp 192.0.2.1:1 {password}"),
    ] {
        assert_fails(
            dir,
            &format!("start --dir r1 {flags}"),
            "not a loopback address",
        );
    }
    assert_fails(
        dir,
        &format!("start --dir r1 --metrics 192.0.2.1:1 {tls} {password}"),
        "--insecure-metrics",
    );
    for flags in ["--insecure".to_owned(), format!("{tls} {password}")] {
        assert_fails(
            dir,
            &format!("start --dir r1 --listen 192.0.2.1:1 {flags}"),
            "cannot listen",
        );
    }
    assert_fails(
        dir,
        &format!("start --dir r1 {}", tls.replace("r1", "r2")),
        "needs the DNS names",
    );

    let server = Server::start(dir, "r1", &format!("{tls} {password}"));
    let transport = Tcp::new(Some(Tls::for_client(&dir.join("ca.pem")).unwrap()));
    let address = server.report["resp"].as_str().unwrap().parse().unwrap();
    let mut answer = String::new();
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(async {
            let mut stream = transport
                .connect(&address, Target::new(cluster.id, None))
                .await
                .unwrap();
            stream
                .write_all(b"INCR n\r\nAUTH secret\r\nINCR n\r\nQUIT\r\n")
                .await
                .unwrap();
            stream.read_to_string(&mut answer).await.unwrap();
        });
    assert_eq!(
        answer,
        "-NOAUTH Authentication required.\r\n+OK\r\n:1\r\n+OK\r\n"
    );

    status_with_leader(dir, "--cluster cluster.toml --tls-ca ca.pem");
    let file = fs::read_to_string(dir.join("cluster.toml")).unwrap();
    fs::write(
        dir.join("guess.toml"),
        file.replace("secret = \"", "secret = \"x"),
    )
    .unwrap();
    assert_fails(
        dir,
        "snapshot --cluster guess.toml --tls-ca ca.pem",
        "wrong secret or password",
    );
}
