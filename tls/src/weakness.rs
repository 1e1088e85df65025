// SPDX-License-Identifier: Apache-2.0
//! Names the cause when a certificate is refused for weak cryptography. `webpki` reports only a bad or unsupported signature.

use std::io;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::{CertificateError, OtherError};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::PublicKey;

/// The shortest RSA modulus that rustls accepts, in bits.
const RSA_BITS_MIN: usize = 2048;

/// Signature algorithms with a broken hash, by OID.
const BROKEN: [(&str, &str); 5] = [
    ("1.2.840.113549.1.1.4", "MD5"),
    ("1.2.840.113549.1.1.5", "SHA-1"),
    ("1.3.14.3.2.29", "SHA-1"),
    ("1.2.840.10045.4.1", "SHA-1"),
    ("1.2.840.10040.4.3", "SHA-1"),
];

/// The reason, if the certificate's key is too short.
pub(crate) fn of_key(der: &CertificateDer<'_>) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    short_key(&certificate)
}

fn short_key(certificate: &X509Certificate<'_>) -> Option<String> {
    let PublicKey::RSA(key) = certificate.public_key().parsed().ok()? else {
        return None;
    };
    let first = key.modulus.iter().position(|byte| *byte != 0)?;
    let bits = (key.modulus.len() - first) * 8 - key.modulus[first].leading_zeros() as usize;
    (bits < RSA_BITS_MIN).then(|| {
        format!(
            "the certificate of {} has an RSA key of {bits} bits; replace it by one with at least {RSA_BITS_MIN} bits",
            certificate.subject()
        )
    })
}

fn broken_signature(certificate: &X509Certificate<'_>) -> Option<String> {
    let algorithm = certificate.signature_algorithm.algorithm.to_id_string();
    let (_, hash) = BROKEN.iter().find(|(oid, _)| *oid == algorithm)?;
    // The signature on a root is never checked.
    (certificate.subject() != certificate.issuer()).then(|| {
        format!(
            "the certificate of {} is signed with {hash}; have it reissued with SHA-256 or stronger",
            certificate.subject()
        )
    })
}

/// The reason, if a certificate of the chain, or one in `trusted` that issued one of them, is too weak.
pub(crate) fn of_chain<'a>(
    chain: impl Iterator<Item = &'a [u8]>,
    trusted: impl Iterator<Item = &'a [u8]>,
) -> Option<String> {
    let parse = |der| X509Certificate::from_der(der).ok().map(|(_, it)| it);
    let chain: Vec<_> = chain.filter_map(parse).collect();
    let presented = chain
        .iter()
        .find_map(|it| short_key(it).or_else(|| broken_signature(it)));
    presented.or_else(|| {
        let is_issuer =
            |root: &X509Certificate<'_>| chain.iter().any(|it| it.issuer() == root.subject());
        trusted
            .filter_map(parse)
            .filter(is_issuer)
            .find_map(|root| short_key(&root))
    })
}

/// Puts the reason, if there is one, in front of the error that it explains.
pub(crate) fn explain(error: rustls::Error, reason: Option<String>) -> rustls::Error {
    let Some(reason) = reason else {
        return error;
    };
    let error = match error {
        // The context lists every supported algorithm in DER.
        rustls::Error::InvalidCertificate(
            CertificateError::UnsupportedSignatureAlgorithmContext { .. },
        ) => "unsupported signature algorithm".to_owned(),
        other => other.to_string(),
    };
    let explained = io::Error::other(format!("{reason} ({error})"));
    rustls::Error::Other(OtherError(Arc::new(explained)))
}
