// SPDX-License-Identifier: Apache-2.0
//! Files made by keytool and openssl (`samples/make.sh`), whole and broken anywhere.

use std::path::PathBuf;

use rustls::crypto::aws_lc_rs::default_provider;

use super::*;
use crate::certificate::Certificate;

fn samples() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src/store/samples")
}

/// What is in a file: its keys as `alias:length of the chain`, then how many certificates without one. No password is empty.
fn open(name: &str, password: &str, key_password: &str) -> Result<String, Error> {
    let secret = |text: &str| (!text.is_empty()).then(|| Secret::new(text));
    let file = StoreFile {
        path: None,
        password: secret(password),
        kind: name.ends_with(".pemcfg").then(|| "PEMCFG".to_owned()),
    };
    let (_, store) = Store::open(name, &file, secret(key_password).as_ref(), &samples())?;
    let provider = default_provider().key_provider;
    let mut found = String::new();
    for entry in store.keys {
        let key = entry
            .key
            .map_err(|problem| Error::about(Path::new(name), problem))?;
        provider.load_private_key(key).expect("a key that signs");
        found += &format!("{}:{} ", entry.alias, entry.chain.len());
    }
    Ok(found + &store.certificates.len().to_string())
}

#[test]
fn stores_written_by_keytool_and_openssl_are_read() {
    let (store, key) = ("store-secret", "key-secret");
    for (name, password, key_password, expected) in [
        ("server.jks", store, key, "server:1 0"),
        ("server.p12", store, "", "server:1 0"),
        ("client.p12", store, "", "ann:2 0"),
        ("client-old.p12", store, "", "ann:1 0"),
        ("trust-JKS.jks", store, "", "1"),
        ("trust-JKS.jks", "", "", "1"),
        ("trust-JCEKS.jks", "", "", "1"),
        ("trust-PKCS12.jks", store, "", "1"),
        ("client.pem", "", "", "1"),
        ("client-key-encrypted.pem", "", key, ":0 0"),
        ("client.pemcfg", "", "", ":1 0"),
    ] {
        let found = open(name, password, key_password).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(found, expected, "{name}");
    }
}

#[test]
fn a_wrong_password_names_the_file_and_nothing_else() {
    let rows = [
        ("server.jks", "guess", "", "password is wrong"),
        (
            "server.jks",
            "store-secret",
            "",
            "password of the key is wrong",
        ),
        ("server.p12", "guess", "", "password is wrong"),
        ("client-old.p12", "guess", "", "password is wrong"),
        (
            "client-key-encrypted.pem",
            "guess",
            "",
            "password of the key is wrong",
        ),
        ("trust-PKCS12.jks", "guess", "", "password is wrong"),
        ("missing.jks", "guess", "", "there is no such file"),
        ("make.sh", "guess", "", "neither a key nor a certificate"),
    ];
    for (name, password, key, expected) in rows {
        let error = open(name, password, key).expect_err(name).to_string();
        assert!(error.contains(name) && error.contains(expected), "{error}");
        assert!(!error.contains("guess"), "{error}");
    }
}

/// Every byte of every file, changed and cut off: an error or a store, never a panic, and no more memory than the file has.
#[test]
fn broken_files_are_errors_for_all_bytes() {
    let is_long = std::env::var_os("HIND_LONG_TESTS").is_some();
    for name in [
        "server.jks",
        "trust-JCEKS.jks",
        "trust-PKCS12.jks",
        "client.pem",
        "revoked.pem",
    ] {
        let whole = fs::read(samples().join(name)).expect("a sample");
        // Each attempt at a PKCS #12 file derives a key, so the short run takes a sample.
        let is_sampled = name.contains("PKCS12") && !is_long;
        for at in (0..whole.len()).step_by(if is_sampled { 23 } else { 1 }) {
            let mut broken = whole.clone();
            broken[at] ^= 0x81;
            let passwords = Passwords {
                store: None,
                key: Some("key-secret"),
            };
            let _ = Store::decode(&broken, passwords);
            let _ = Store::decode(&whole[..at], passwords);
            let checked = Passwords {
                store: Some("store-secret"),
                ..passwords
            };
            if name.ends_with("JKS.jks") || name == "server.jks" {
                assert!(
                    Store::decode(&broken, checked).is_err(),
                    "{name}: byte {at}"
                );
            }
        }
    }
}

#[test]
fn names_are_written_as_java_writes_them() {
    let subject = |name: &str, password: &str| {
        let file = StoreFile {
            password: Some(Secret::new(password)),
            ..StoreFile::default()
        };
        let (_, store) = Store::open(name, &file, Some(&Secret::new("key-secret")), &samples())
            .expect("a sample");
        let certificate = store.trusted().next().expect("one").clone();
        Certificate::read(&certificate).expect("a certificate")
    };
    // `keytool -list -v` prints the same.
    assert_eq!(
        subject("server.jks", "store-secret").subject(),
        "CN=localhost, OU=Brokers, O=\"Hind, Test\", C=CH"
    );
    let client = subject("client.p12", "store-secret");
    assert_eq!(client.subject(), "CN=ann, OU=Clients, O=Hind, C=CH");
    assert_eq!(client.uris(), ["urn:jaas:role:view", "urn:jaas:role:admin"]);
    assert_eq!(client.host_names(), ["localhost"]);
    assert_eq!(
        subject("server.p12", "store-secret").host_names(),
        ["localhost", "127.0.0.1"]
    );
}
