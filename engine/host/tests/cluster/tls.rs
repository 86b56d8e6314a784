//! Mutual TLS, and the binding of certificates to members.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use synod_host::net::{ConnectError, Tcp, Tls};
use synod_host::{Client, Cluster};

use crate::harness::{LocalCluster, add, assert_refused, eventually, name};

struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    file: PathBuf,
}

impl Authority {
    fn new(file: PathBuf) -> Self {
        let mut parameters = CertificateParams::default();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer =
            CertifiedIssuer::self_signed(parameters, KeyPair::generate().unwrap()).unwrap();
        std::fs::write(&file, issuer.pem()).unwrap();
        Self { issuer, file }
    }

    /// Issues a certificate for `node`, to a party that trusts the authority in `trusted`.
    fn issue(&self, cluster: &Cluster, node: &str, trusted: &Path) -> Tls {
        let key = KeyPair::generate().unwrap();
        let parameters = CertificateParams::new(Tls::names_of(cluster.id, name(node))).unwrap();
        let certificate = parameters.signed_by(&key, &self.issuer).unwrap();
        let file = self.file.with_extension(node);
        std::fs::write(&file, certificate.pem() + &key.serialize_pem()).unwrap();
        Tls::for_node(trusted, &file, &file).unwrap()
    }
}

#[test]
fn a_peer_needs_the_authority_s_certificate_for_its_own_name() {
    simulate!();
    let mut local = LocalCluster::formatted(3);
    let [own, foreign] =
        ["own", "foreign"].map(|file| Authority::new(local.root.path().join(file)));
    let (cluster, r3) = (local.cluster.clone(), name("r3"));
    let start = |local: &mut LocalCluster, node, tls| {
        local.start_with(name(node), |it| {
            it.transport = Arc::new(Tcp::new(Some(tls)))
        });
    };
    for node in ["r1", "r2"] {
        start(&mut local, node, own.issue(&cluster, node, &own.file));
    }
    let mut settings = local.client_settings();
    settings.transport = Arc::new(Tcp::new(Some(Tls::for_client(&foreign.file).unwrap())));
    let error = Client::connect_blocking(settings.clone()).unwrap_err();
    assert!(
        matches!(error, ConnectError::Unreachable { .. })
            && error.to_string().contains("certificate"),
        "{error}"
    );
    settings.transport = Arc::new(Tcp::new(Some(Tls::for_client(&own.file).unwrap())));
    let client = Client::connect_blocking(settings).unwrap();

    let of_r2 = own.issue(&cluster, "r2", &own.file);
    assert!(
        of_r2.check_certificate(cluster.id, r3).is_err()
            && of_r2.check_certificate(cluster.id, name("r2")).is_ok()
    );
    let untrusted = foreign.issue(&cluster, "r3", &own.file);
    assert_refused(
        untrusted.check_certificate(cluster.id, r3),
        "trusted authority",
    );
    for wrong in [untrusted, of_r2] {
        let before = local.status(name("r1")).counters.refusals;
        start(&mut local, "r3", wrong);
        eventually("two refusals", || {
            local.status(name("r1")).counters.refusals >= before + 2
        });
        add(&client);
        assert_eq!(local.status(r3).applied_index, 0);
        local.hosts.remove(&r3);
    }
    start(&mut local, "r3", own.issue(&cluster, "r3", &own.file));
    eventually("r3 catches up", || local.status(r3).applied_index > 0);
}
