// SPDX-License-Identifier: Apache-2.0
//! PKCS #12: what keytool writes since JDK 9, and `openssl pkcs12 -export`.

use p12_keystore::error::Error;
use p12_keystore::{CertificateBag, Pkcs12Archive, PrivateKeyBag};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};

use super::{KeyEntry, Passwords, Problem, Store};

/// Reads a PKCS #12 store.
///
/// # Errors
/// The password is wrong, or the file is damaged.
pub(super) fn read(file: &[u8], passwords: Passwords<'_>) -> Result<Store, Problem> {
    let archive = Pkcs12Archive::from_pkcs12(file, passwords.store.unwrap_or_default());
    let archive = archive.map_err(|error| problem(&error))?;
    let mut certificates = archive.certs;
    let mut store = Store::default();
    for key in archive.keys {
        let chain = chain(&key, &certificates);
        let der = PrivatePkcs8KeyDer::from(key.key.as_der().to_vec());
        store.keys.push(KeyEntry {
            alias: key.friendly_name.unwrap_or_default(),
            key: Ok(der.into()),
            chain,
        });
    }
    // Java marks trusted certificates; other programs write only trusted ones to a file without keys.
    let any_marked = certificates.iter().any(|bag| bag.trusted);
    certificates.retain(|bag| bag.trusted || (!any_marked && store.keys.is_empty()));
    store.certificates = certificates.iter().map(der).collect();
    Ok(store)
}

/// The certificate of a key, followed by its issuers.
fn chain(key: &PrivateKeyBag, all: &[CertificateBag]) -> Vec<CertificateDer<'static>> {
    let id = key.local_key_id.as_ref().map(AsRef::as_ref);
    let own = all
        .iter()
        .find(|bag| id.is_some() && bag.local_key_id.as_deref() == id);
    let mut chain: Vec<&CertificateBag> = own.into_iter().collect();
    while let Some(last) = chain.last()
        && let Some(next) = all
            .iter()
            .find(|bag| bag.cert.subject() == last.cert.issuer())
        && !chain.contains(&next)
    {
        chain.push(next);
    }
    if chain.is_empty() {
        // Without marks the key itself tells which is its own.
        chain.extend(all.iter().filter(|bag| !bag.trusted));
    }
    chain.into_iter().map(der).collect()
}

fn der(bag: &CertificateBag) -> CertificateDer<'static> {
    CertificateDer::from(bag.cert.as_der().to_vec())
}

fn problem(error: &Error) -> Problem {
    match error {
        Error::MacError(_) | Error::UnpadError | Error::Pkcs5Error(_) => Problem::Password,
        Error::UnsupportedEncryptionScheme | Error::UnsupportedMacAlgorithm => {
            Problem::Damaged("the PKCS #12 encryption is not supported")
        }
        _ => Problem::Undecodable("malformed PKCS #12", error.to_string()),
    }
}
