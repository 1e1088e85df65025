// SPDX-License-Identifier: Apache-2.0
//! This side's identity: the keys of its key store, each with its certificate chain.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use hind_model::security::certificate::ServerCertificate;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::sign::CertifiedKey;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

use crate::certificate::distinguished_name;
use crate::error::Error;
use crate::options::Options;
use crate::store::{KeyEntry, Store};
use crate::weakness;

/// The usable keys of a key store; at least one.
#[derive(Debug)]
pub(crate) struct Identity {
    pub keys: Vec<Arc<CertifiedKey>>,
    /// Warnings about their certificates.
    pub warnings: Vec<String>,
}

/// Reads the key store; `None` if none is configured.
///
/// # Errors
/// The store cannot be read, or lacks the configured key.
pub(crate) fn load(
    options: &Options,
    provider: &CryptoProvider,
    folder: &Path,
) -> Result<Option<Identity>, Error> {
    let Some((path, entries)) = entries(options, folder)? else {
        return Ok(None);
    };
    let mut warnings = Vec::new();
    let mut keys = Vec::new();
    for entry in entries {
        let key = certified(entry, provider).map_err(|what| Error::about(&path, what))?;
        if let Some(warning) = validity_warning(&key.cert[0]) {
            warnings.push(format!("{}: {warning}", path.display()));
        }
        keys.push(Arc::new(key));
    }
    Ok(Some(Identity { keys, warnings }))
}

/// The key store's path and the entries that `keyStoreAlias` selects, at least one; `None` if no store is configured.
///
/// # Errors
/// The store cannot be read, or lacks the configured key.
pub(crate) fn entries(
    options: &Options,
    folder: &Path,
) -> Result<Option<(PathBuf, Vec<KeyEntry>)>, Error> {
    let Some(path) = &options.keys.path else {
        return Ok(None);
    };
    let (path, mut store) =
        Store::open(path, &options.keys, options.key_password.as_ref(), folder)?;
    if let Some(alias) = &options.key_alias {
        let known: Vec<String> = store.keys.iter().map(|entry| entry.alias.clone()).collect();
        store
            .keys
            .retain(|entry| entry.alias.eq_ignore_ascii_case(alias));
        if store.keys.is_empty() {
            let problem = format!(
                "no key has the keyStoreAlias {alias}; the aliases are {}",
                known.join(", ")
            );
            return Err(Error::about(&path, problem));
        }
    }
    if store.keys.is_empty() {
        return Err(Error::about(
            &path,
            "the key store holds certificates but no key",
        ));
    }
    Ok(Some((path, store.keys)))
}

/// A key with its certificate chain, its own certificate first.
pub(crate) fn certified(
    entry: KeyEntry,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    let named = if entry.alias.is_empty() {
        String::new()
    } else {
        format!(" {}", entry.alias)
    };
    let key = entry.key.map_err(|problem| problem.to_string())?;
    let key = provider.key_provider.load_private_key(key);
    let key = key.map_err(
        |error| match entry.chain.first().and_then(weakness::of_key) {
            Some(reason) => format!("the key{named} cannot be used: {reason} ({error})"),
            None => format!("the key{named} cannot be used: {error}"),
        },
    )?;
    let mut chain = entry.chain;
    if let Some(public) = key.public_key() {
        let is_own = |certificate: &CertificateDer<'static>| {
            X509Certificate::from_der(certificate)
                .is_ok_and(|(_, it)| it.public_key().raw == public.as_ref())
        };
        let Some(own) = chain.iter().position(is_own) else {
            return Err(format!(
                "no certificate in the key store matches the key{named}"
            ));
        };
        chain[..=own].rotate_right(1);
    }
    if chain.is_empty() {
        return Err(format!("the key{named} has no certificate"));
    }
    Ok(CertifiedKey::new(chain, key))
}

/// The certificate that expires first in the chains of these keys. It names no listener yet.
pub(crate) fn first_to_expire(
    keys: &[Arc<CertifiedKey>],
    options: &Options,
) -> Option<ServerCertificate> {
    let millis = |seconds: i64| u64::try_from(seconds).unwrap_or(0).saturating_mul(1_000);
    let all = keys.iter().flat_map(|key| &key.cert).filter_map(|der| {
        let (_, certificate) = X509Certificate::from_der(der).ok()?;
        Some(ServerCertificate {
            listener: String::new(),
            subject: distinguished_name(certificate.subject()),
            not_before: millis(certificate.validity().not_before.timestamp()),
            not_after: millis(certificate.validity().not_after.timestamp()),
            is_reloaded: options.auto_reload,
        })
    });
    all.min_by_key(|it| it.not_after)
}

/// A warning if the certificate is not valid now.
fn validity_warning(certificate: &CertificateDer<'_>) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let validity = certificate.validity();
    let subject = certificate.subject();
    if validity.is_valid() {
        return None;
    }
    Some(if validity.not_after < x509_parser::time::ASN1Time::now() {
        format!(
            "the certificate of {subject} expired on {}, so clients that verify it will refuse to connect; renew it",
            validity.not_after
        )
    } else {
        format!(
            "the certificate of {subject} is not valid before {}, so clients that verify it will refuse to connect \
             until then",
            validity.not_before
        )
    })
}
