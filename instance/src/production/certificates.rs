// SPDX-License-Identifier: Apache-2.0
//! The rule `invalid-certificate`: certificates that have expired or are not valid yet. Other checks report unreadable files.

use std::fs;
use std::path::Path;

use hind_tls::rustls::pki_types::CertificateDer;
use hind_tls::rustls::pki_types::pem::PemObject;
use hind_tls::{Options, Pem, Server};
use x509_parser::parse_x509_certificate;
use x509_parser::time::ASN1Time;

use super::endpoints;
use crate::configuration::{Configuration, Remark};
use crate::instance::Instance;

pub(super) fn invalid(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let mut found = Vec::new();
    for endpoint in endpoints::all(instance, configuration) {
        let Some(tls) = &endpoint.tls else {
            continue;
        };
        let folder = endpoint.folder.as_deref().unwrap_or(configuration.folder());
        let own = match &endpoint.own_file {
            Some(path) => fs::read(path).ok().and_then(|it| of_chain(path, &it)),
            None => of_key_store(tls, folder),
        };
        let trusted = match &endpoint.trusted_file {
            Some(path) => fs::read(path).ok().and_then(|it| of_trusted(path, &it)),
            None => of_trust_store(tls, folder),
        };
        found.extend(own.iter().chain(&trusted).map(|it| endpoint.remark(it)));
    }
    found
}

fn of_key_store(tls: &Options, folder: &Path) -> Option<String> {
    let path = Path::new(tls.keys.path.as_ref()?);
    let mut keys = Options::acceptor();
    (keys.keys, keys.key_password, keys.key_alias) = (
        tls.keys.clone(),
        tls.key_password.clone(),
        tls.key_alias.clone(),
    );
    // `Pem` has the whole chain of the first key. A server warns of each key's own certificate.
    let (chain, _) = Pem::open(&keys, folder).ok()?.identity?;
    of_chain(path, chain.as_bytes()).or_else(|| Server::open(keys, folder).ok()?.1.pop())
}

fn of_trust_store(tls: &Options, folder: &Path) -> Option<String> {
    let path = Path::new(tls.trust.path.as_ref()?);
    of_trusted(path, Pem::open(tls, folder).ok()?.trusted.as_bytes())
}

fn of_chain(path: &Path, content: &[u8]) -> Option<String> {
    let fault = certificates(content).iter().find_map(|it| fault(it))?;
    Some(format!(
        "in {}, {fault}, so peers that verify it refuse the connection; replace it",
        path.display()
    ))
}

/// A bundle of authorities may hold some that have expired.
fn of_trusted(path: &Path, content: &[u8]) -> Option<String> {
    let faults: Option<Vec<String>> = certificates(content).iter().map(|it| fault(it)).collect();
    Some(format!(
        "{} holds no valid certificate to verify a peer with: {}; add the current one",
        path.display(),
        faults?.first()?
    ))
}

/// The certificates of a PEM or DER file.
fn certificates(content: &[u8]) -> Vec<CertificateDer<'_>> {
    let all = Vec::from_iter(CertificateDer::pem_slice_iter(content).map_while(Result::ok));
    if all.is_empty() {
        vec![content.into()]
    } else {
        all
    }
}

fn fault(der: &[u8]) -> Option<String> {
    let (_, certificate) = parse_x509_certificate(der).ok()?;
    let (subject, validity, now) = (
        certificate.subject(),
        certificate.validity(),
        ASN1Time::now(),
    );
    if validity.not_after < now {
        return Some(format!(
            "the certificate of {subject} expired on {}",
            validity.not_after
        ));
    }
    (now < validity.not_before).then(|| {
        format!(
            "the certificate of {subject} is not valid before {}",
            validity.not_before
        )
    })
}
