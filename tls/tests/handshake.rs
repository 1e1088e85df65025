// SPDX-License-Identifier: Apache-2.0
//! Handshakes between an acceptor and a connector, in memory: which certificates each side accepts.

mod ocsp;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use hind_tls::{Certificate, Client, Options, Server};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConnection, ConnectionCommon, Error, HandshakeKind, ServerConnection};

fn samples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src/store/samples")
}

fn parameters(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split(' ').filter_map(|pair| pair.split_once('='))
}

fn acceptor(text: &str) -> Server {
    let options = Options::acceptor().parse(parameters(text)).expect("valid");
    let (server, warnings) =
        Server::open(options, &samples()).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(warnings, Vec::<String>::new());
    server
}

/// What one side has to say reaches the other.
fn carry<A, B>(from: &mut ConnectionCommon<A>, to: &mut ConnectionCommon<B>) -> Result<(), Error> {
    let mut wire = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut wire).expect("memory");
    }
    let mut rest = &wire[..];
    while !rest.is_empty() {
        to.read_tls(&mut rest).expect("memory");
        to.process_new_packets()?;
    }
    Ok(())
}

/// The outcome of a handshake with a server at `host`: the client that the server sees, or the side that fails and why.
fn meet(server: &Server, connector: &str, host: &str) -> Result<Option<String>, String> {
    let options = Options::connector()
        .parse(parameters(connector))
        .expect("valid");
    let client = Client::open(&options, &samples()).map_err(|error| error.to_string())?;
    let name = client
        .server_name(host)
        .map_err(|error| error.to_string())?;
    handshake(
        server,
        ClientConnection::new(client.config(), name).expect("a client"),
    )
}

fn accepted(server: &Server, mut calls: ClientConnection) -> Result<ServerConnection, String> {
    let mut answers = ServerConnection::new(server.config()).expect("a server");
    while calls.is_handshaking() || answers.is_handshaking() {
        carry(&mut calls, &mut answers).map_err(|error| format!("server: {error}"))?;
        carry(&mut answers, &mut calls).map_err(|error| format!("client: {error}"))?;
    }
    Ok(answers)
}

fn handshake(server: &Server, calls: ClientConnection) -> Result<Option<String>, String> {
    let answers = accepted(server, calls)?;
    let shown = answers.peer_certificates().and_then(|chain| chain.first());
    Ok(shown
        .and_then(Certificate::read)
        .map(|it| it.subject().to_owned()))
}

const SERVER: &str = "keyStorePath=server.p12 keyStorePassword=store-secret";
const OLD_SERVER: &str =
    "keyStorePath=server.jks keyStorePassword=store-secret keyPassword=key-secret";
const TRUST: &str = "trustStorePath=trust-JKS.jks trustStorePassword=store-secret";

#[test]
fn a_client_accepts_a_trusted_server_only_under_the_names_of_its_certificate() {
    let server = acceptor(SERVER);
    for host in ["localhost", "127.0.0.1"] {
        assert_eq!(meet(&server, TRUST, host), Ok(None), "{host}");
    }
    let refused = meet(&server, TRUST, "other.example").expect_err("not its name");
    assert!(
        refused.starts_with("client: invalid peer certificate: certificate not valid for name"),
        "{refused}"
    );
    let anywhere = format!("{TRUST} verifyHost=false");
    assert_eq!(meet(&server, &anywhere, "other.example"), Ok(None));
    assert!(
        meet(&server, "", "localhost").is_err(),
        "nobody has signed it whom the system trusts"
    );
    assert_eq!(meet(&server, "trustAll=true", "localhost"), Ok(None));
}

/// keytool names the host nowhere else unless it is told to.
#[test]
fn a_certificate_without_alternative_names_is_for_the_host_of_its_common_name() {
    let server = acceptor(OLD_SERVER);
    let itself = "trustStorePath=server.jks trustStorePassword=store-secret";
    // The password of its key is not asked for where only certificates are wanted.
    assert_eq!(meet(&server, itself, "localhost"), Ok(None));
    assert!(meet(&server, itself, "127.0.0.1").is_err());
}

#[test]
fn a_client_is_asked_for_a_certificate_as_the_acceptor_says() {
    let needed = acceptor(&format!(
        "{SERVER} needClientAuth=true trustStorePath=authority.pem"
    ));
    let wanted = acceptor(&format!(
        "{SERVER} wantClientAuth=true trustStorePath=authority.pem"
    ));
    let ann = format!("{TRUST} keyStorePath=client.p12 keyStorePassword=store-secret");
    let subject = Some("CN=ann, OU=Clients, O=Hind, C=CH".to_owned());
    assert_eq!(meet(&needed, &ann, "localhost"), Ok(subject.clone()));
    assert_eq!(meet(&wanted, &ann, "localhost"), Ok(subject));
    assert_eq!(meet(&wanted, TRUST, "localhost"), Ok(None));
    assert!(meet(&needed, TRUST, "localhost").is_err());
    // A certificate without a trusted issuer.
    let stranger = format!("{TRUST} keyStorePath=server.p12 keyStorePassword=store-secret");
    assert!(meet(&needed, &stranger, "localhost").is_err());
}

#[test]
fn a_certificate_that_was_revoked_is_refused() {
    let text =
        format!("{SERVER} needClientAuth=true trustStorePath=authority.pem crlPath=revoked.pem");
    let ann = format!("{TRUST} keyStorePath=client.pemcfg keyStoreType=PEMCFG");
    let refused = meet(&acceptor(&text), &ann, "localhost").expect_err("revoked");
    assert!(
        refused.contains("revoked") || refused.contains("Revoked"),
        "{refused}"
    );
}

#[test]
fn both_sides_have_to_speak_a_version_and_a_suite_in_common() {
    let old = acceptor(&format!(
        "{SERVER} enabledProtocols=TLSv1,TLSv1.2 enabledCipherSuites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"
    ));
    assert_eq!(meet(&old, TRUST, "localhost"), Ok(None));
    assert!(
        meet(
            &old,
            &format!("{TRUST} enabledProtocols=TLSv1.3"),
            "localhost"
        )
        .is_err()
    );
}

#[test]
fn files_that_change_are_read_again_and_bad_ones_change_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let put = |name: &str| {
        std::fs::copy(samples().join(name), folder.path().join("keys")).expect("copied")
    };
    put("server.p12");
    let options = Options::acceptor().parse(parameters(
        "keyStorePath=keys keyStorePassword=store-secret",
    ));
    let (server, _) = Server::open(options.expect("valid"), folder.path()).expect("readable");
    let first = server.config();
    assert_eq!(server.refresh(), Ok((false, Vec::new())));
    put("make.sh");
    let error = server.refresh().expect_err("no key store").to_string();
    assert!(error.contains("keys: "), "{error}");
    assert!(Arc::ptr_eq(&first, &server.config()));
    assert_eq!(server.refresh(), Ok((false, Vec::new())), "said once");
    put("client.p12");
    assert_eq!(server.refresh(), Ok((true, Vec::new())));
    assert!(!Arc::ptr_eq(&first, &server.config()));
}

#[test]
fn files_named_by_a_pemcfg_are_reloaded() {
    let folder = tempfile::tempdir().expect("a folder");
    let put = |name: &str, to: &str| {
        std::fs::copy(samples().join(name), folder.path().join(to)).expect("copied")
    };
    for name in ["client.pemcfg", "client-key.pem", "client.pem"] {
        put(name, name);
    }
    let options =
        Options::acceptor().parse(parameters("keyStorePath=client.pemcfg keyStoreType=PEMCFG"));
    let (server, _) = Server::open(options.expect("valid"), folder.path()).expect("readable");
    assert_eq!(server.refresh(), Ok((false, Vec::new())));
    put("make.sh", "client.pem");
    server.refresh().expect_err("no certificate");
    put("client.pem", "client.pem");
    assert_eq!(server.refresh(), Ok((true, Vec::new())));
}

/// A file of `tests/certificates`, relative to [`samples`].
fn unusual(name: &str) -> String {
    format!("../../../tests/certificates/{name}.pem")
}

/// A handshake of each TLS version, in which a client presents this chain and signs with this key.
fn present(chain: &str, key: &str, trust: &str) -> [Result<Option<String>, String>; 2] {
    let chain = CertificateDer::pem_file_iter(samples().join(unusual(chain))).expect("a file");
    let chain: Vec<_> = chain.map(|it| it.expect("a certificate")).collect();
    let key = PrivateKeyDer::from_pem_file(samples().join(key)).expect("a key");
    let key = rustls::crypto::aws_lc_rs::sign::any_supported_type(&key).expect("usable");
    let options = Options::connector()
        .parse(parameters(TRUST))
        .expect("valid");
    let client = Client::open(&options, &samples()).expect("opens");
    let mut config = Arc::unwrap_or_clone(client.config());
    config.client_auth_cert_resolver =
        Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain, key)));
    let config = Arc::new(config);
    ["TLSv1.2", "TLSv1.3"].map(|version| {
        let server = acceptor(&format!(
            "{SERVER} needClientAuth=true enabledProtocols={version} {trust}"
        ));
        let name = client.server_name("localhost").expect("a name");
        handshake(
            &server,
            ClientConnection::new(Arc::clone(&config), name).expect("a client"),
        )
    })
}

fn trusting(name: &str) -> String {
    format!("trustStorePath={}", unusual(name))
}

#[test]
fn client_certificates_that_java_accepts_are_accepted() {
    let rows = [
        ("version-1", "version-1"),
        ("policies", "policies"),
        ("sha-1", "sha-1"),
        ("version-1", "authority"),
        ("ca", "authority"),
        ("policies", "authority"),
        ("below-policies", "authority"),
    ];
    for (chain, trusted) in rows {
        for outcome in present(chain, &unusual("key"), &trusting(trusted)) {
            assert_eq!(outcome, Ok(Some("CN=localhost".to_owned())), "{chain}");
        }
        for outcome in present(chain, "client-key.pem", &trusting(trusted)) {
            let refusal = outcome.expect_err("signed with another key");
            assert!(refusal.contains("BadSignature"), "{chain}: {refusal}");
        }
    }
}

#[test]
fn a_relaxed_certificate_still_has_to_pass_every_other_check() {
    let trust = format!(
        "{} crlPath={} crcOptions=SOFT_FAIL",
        trusting("authority"),
        unusual("revocations")
    );
    let rows = [
        ("forged", "BadSignature"),
        ("forged-version-1", "BadSignature"),
        ("expired", "expired"),
        ("revoked", "Revoked"),
        ("only-signs-certificates", "CaUsedAsEndEntity"),
        ("only-signs-code", "RequiredEkuNotFound"),
        ("unknown-critical", "UnsupportedCriticalExtension"),
        ("below-version-1", "UnsupportedCertVersion"),
    ];
    for (chain, cause) in rows {
        for outcome in present(chain, &unusual("key"), &trust) {
            let refusal = outcome.expect_err(chain);
            assert!(
                refusal.starts_with("server:") && refusal.contains(cause),
                "{chain}: {refusal}"
            );
        }
    }
    assert!(
        present("ca", &unusual("key"), &trust)
            .iter()
            .all(Result::is_ok)
    );
}

#[test]
fn weak_cryptography_is_refused_with_its_cause() {
    let rows = [
        ("sha-1", "authority", "CN=localhost is signed with SHA-1"),
        (
            "rsa-1024",
            "authority",
            "CN=localhost has an RSA key of 1024 bits",
        ),
        (
            "below-rsa-1024",
            "short-authority",
            "CN=Short has an RSA key of 1024 bits",
        ),
    ];
    for (chain, trusted, cause) in rows {
        for outcome in present(chain, &unusual("key"), &trusting(trusted)) {
            let refusal = outcome.expect_err(chain);
            assert!(refusal.contains(cause), "{chain}: {refusal}");
        }
    }
    let own = format!("keyStorePath={}", unusual("rsa-1024"));
    let options = Options::acceptor().parse(parameters(&own)).expect("valid");
    let error = Server::open(options, &samples())
        .expect_err("too short")
        .to_string();
    assert!(error.contains("an RSA key of 1024 bits"), "{error}");
}

#[test]
fn server_certificates_follow_the_same_rules_and_must_name_the_host() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = |chain: &str| {
        let read = |name| std::fs::read(samples().join(unusual(name))).expect("a file");
        std::fs::write(
            folder.path().join("keys"),
            [read("key"), read(chain)].concat(),
        )
        .expect("written");
        let options = Options::acceptor()
            .parse(parameters("keyStorePath=keys"))
            .expect("valid");
        Server::open(options, folder.path()).expect("opens").0
    };
    let trust = trusting("authority");
    for chain in ["version-1", "ca", "below-policies"] {
        assert_eq!(
            meet(&server(chain), &trust, "localhost"),
            Ok(None),
            "{chain}"
        );
        let refusal = meet(&server(chain), &trust, "other.example").expect_err(chain);
        assert!(refusal.contains("not valid for name"), "{refusal}");
    }
    for (chain, cause) in [("forged", "BadSignature"), ("sha-1", "signed with SHA-1")] {
        let refusal = meet(&server(chain), &trust, "localhost").expect_err(chain);
        assert!(refusal.contains(cause), "{refusal}");
    }
}

#[test]
fn a_session_with_a_valid_certificate_is_resumed_unless_its_host_must_be_checked() {
    let connector = format!("{TRUST} keyStorePath=client.pemcfg keyStoreType=PEMCFG");
    let options = Options::connector()
        .parse(parameters(&connector))
        .expect("valid");
    for (more, expected) in [
        ("enabledProtocols=TLSv1.2", HandshakeKind::Resumed),
        ("enabledProtocols=TLSv1.3", HandshakeKind::Resumed),
        ("verifyHost=true", HandshakeKind::Full),
    ] {
        let server = acceptor(&format!(
            "{SERVER} needClientAuth=true trustStorePath=authority.pem {more}"
        ));
        let client = Client::open(&options, &samples()).expect("opens");
        let kinds = [(); 2].map(|()| {
            let name = client.server_name("localhost").expect("a name");
            let calls = ClientConnection::new(client.config(), name).expect("a client");
            accepted(&server, calls).expect(more).handshake_kind()
        });
        assert_eq!(kinds, [Some(HandshakeKind::Full), Some(expected)], "{more}");
    }
}
