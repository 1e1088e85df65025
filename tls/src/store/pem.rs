// SPDX-License-Identifier: Apache-2.0
//! PEM: keys and certificates as text, in one file or in several that a `PEMCFG` names.

use pkcs8::EncryptedPrivateKeyInfoRef;
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, PrivatePkcs1KeyDer, PrivatePkcs8KeyDer, PrivateSec1KeyDer,
};
use x509_parser::pem::Pem;

use super::{KeyEntry, Passwords, Problem, Store};

/// The files that a `PEMCFG` names: `source.key=/keys/tls.key`.
pub(super) fn sources(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().map(str::trim);
    let pairs = lines.filter_map(|line| line.split_once(['=', ':']));
    pairs
        .filter(|(name, _)| name.trim_end().starts_with("source."))
        .map(|(_, path)| path.trim())
}

/// Reads all keys and certificates in a PEM text.
///
/// # Errors
/// The text is malformed or holds neither.
pub(super) fn read(text: &[u8], passwords: Passwords<'_>) -> Result<Store, Problem> {
    let (mut keys, mut certificates) = (Vec::new(), Vec::new());
    for section in Pem::iter_from_buffer(text) {
        let section = section
            .map_err(|error| Problem::Undecodable("malformed PEM section", error.to_string()))?;
        let content = section.contents;
        match section.label.as_str() {
            "CERTIFICATE" | "X509 CERTIFICATE" => certificates.push(CertificateDer::from(content)),
            "PRIVATE KEY" => keys.push(Ok(PrivatePkcs8KeyDer::from(content).into())),
            "RSA PRIVATE KEY" => keys.push(Ok(PrivatePkcs1KeyDer::from(content).into())),
            "EC PRIVATE KEY" => keys.push(Ok(PrivateSec1KeyDer::from(content).into())),
            "ENCRYPTED PRIVATE KEY" => keys.push(decrypt(&content, passwords.key)),
            _ => {}
        }
    }
    if keys.is_empty() && certificates.is_empty() {
        return Err(Problem::Damaged(
            "the file holds neither a key nor a certificate",
        ));
    }
    let mut store = Store::default();
    if keys.is_empty() {
        store.certificates = certificates;
        return Ok(store);
    }
    // Which of them is a key's own is seen when it is used.
    for key in keys {
        let chain = certificates.clone();
        let alias = String::new();
        store.keys.push(KeyEntry { alias, key, chain });
    }
    Ok(store)
}

fn decrypt(info: &[u8], password: Option<&str>) -> Result<PrivateKeyDer<'static>, Problem> {
    let info = EncryptedPrivateKeyInfoRef::try_from(info);
    let info = info.map_err(|error| {
        Problem::Undecodable("the key's encryption is not supported", error.to_string())
    })?;
    let key = info
        .decrypt(password.unwrap_or_default())
        .map_err(|_| Problem::KeyPassword)?;
    Ok(PrivatePkcs8KeyDer::from(key.as_bytes().to_vec()).into())
}
