//! The guide's certificates, and its procedures that replace them, the secret and an address. These
//! tests need `openssl` 3.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use synod_host::Cluster;

use crate::harness::{
    Server, assert_fails, eventually, format_cluster, free_port, http, run, signal,
    warnings_at_start,
};

const GUIDE: &str = include_str!("../../../docs/server-operations.md");
const NODES: [&str; 3] = ["r1", "r2", "r3"];

fn shell(dir: &Path, script: &str) {
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(dir)
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
}

/// Runs the guide's commands, as changed by `edit`, in the new folder `folder`.
fn issue_certificates(dir: &Path, folder: &str, edit: impl Fn(&str) -> String) {
    let blocks = GUIDE.split("```").filter_map(|it| it.strip_prefix("sh\n"));
    let blocks: Vec<_> = blocks.filter(|it| it.contains("openssl req")).collect();
    let id = Cluster::load(&dir.join("cluster.toml")).unwrap().id;
    let (authority, node) = (blocks[0], edit(blocks[1]));
    shell(
        dir,
        &format!(
            "mkdir {folder}; cd {folder}; ID={id}; HOST=localhost\n{authority}\nfor NODE in r1 r2 r3; do\n{node}\ndone"
        ),
    );
}

fn tls_flags(folder: &str, node: &str) -> String {
    format!("--tls-ca ca.pem --tls-cert {folder}/{node}.pem --tls-key {folder}/{node}.key")
}

#[test]
fn the_guide_s_certificates_are_strictly_valid_and_unsafe_files_get_a_warning() {
    let root = format_cluster(1);
    let dir = root.path();
    issue_certificates(dir, "good", str::to_owned);
    issue_certificates(dir, "client", |it| it.replace("serverAuth,", ""));
    shell(
        dir,
        "cat good/ca.pem client/ca.pem > ca.pem; umask 077; echo word > password",
    );
    for purpose in ["sslserver", "sslclient"] {
        shell(
            dir,
            &format!("openssl verify -x509_strict -purpose {purpose} -CAfile ca.pem good/r1.pem"),
        );
    }
    let warnings = |folder| {
        warnings_at_start(
            dir,
            "r1",
            &format!("{} --password-file password", tls_flags(folder, "r1")),
        )
    };
    assert_eq!(warnings("good"), "");
    assert!(warnings("client").contains("does not allow server authentication"));
    for file in ["password", "good/r1.key", "r1/host.toml"] {
        fs::set_permissions(dir.join(file), Permissions::from_mode(0o644)).unwrap();
        assert!(
            warnings("good").contains(&format!("{file} holds a secret")),
            "{file}"
        );
    }
}

#[test]
fn the_authority_the_secret_and_an_address_change_in_rolling_restarts() {
    simulate!();
    let root = format_cluster(3);
    let dir = root.path();
    issue_certificates(dir, "old", str::to_owned);
    issue_certificates(dir, "new", str::to_owned);
    shell(dir, "cp old/ca.pem ca.pem; cp cluster.toml old.toml");
    let mut servers = NODES.map(|node| Server::start(dir, node, &tls_flags("old", node)));
    let mut restart = |index: usize, folder, change: &str| {
        let (server, node) = (&mut servers[index], NODES[index]);
        signal(&server.report["pid"], Signal::TERM);
        assert!(server.process.wait().unwrap().success());
        run(dir, &format!("configure --dir {node} {change}"));
        *server = Server::start(dir, node, &tls_flags(folder, node));
        eventually("all nodes are ready", || {
            servers
                .iter()
                .all(|it| http(&it.report, "/ready").contains("200 OK"))
        });
    };
    for (step, trusted, folder) in [
        ("add", "old/ca.pem new/ca.pem", "old"),
        ("switch", "old/ca.pem new/ca.pem", "new"),
        ("drop", "new/ca.pem", "new"),
    ] {
        shell(dir, &format!("cat {trusted} > ca.pem"));
        run(dir, &format!("rotate-secret {step} --cluster cluster.toml"));
        (0..3).for_each(|index| restart(index, folder, "--secrets-from cluster.toml"));
    }
    assert_fails(
        dir,
        "status --cluster old.toml --tls-ca ca.pem",
        "wrong secret",
    );
    assert_fails(
        dir,
        "status --cluster cluster.toml --tls-ca old/ca.pem",
        "trusted authority",
    );

    let address = format!("127.0.0.1:{}", free_port());
    restart(1, "new", &format!("--address {address}"));
    let now = run(
        dir,
        &format!("member add {address} --cluster cluster.toml --tls-ca ca.pem"),
    );
    assert_eq!(now["members"][1]["address"], address);
}
