// SPDX-License-Identifier: Apache-2.0
//! Certificates that Java accepts and `webpki` refuses for their form alone: version 1, `CA:TRUE` on an end entity, and a
//! critical `certificatePolicies`.
//!
//! `webpki` has no options for these, so it validates a copy without the obstacle. It still checks the path, validity, key
//! purposes, name constraints and revocation, and it checks the issuer's signature against the original bytes.

use std::sync::Arc;

use rustls::pki_types::{
    AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm,
    SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::{CertificateError, OtherError, RootCertStore};
use webpki::{
    Cert, CertRevocationList, EndEntityCert, KeyUsage, RevocationCheckDepth,
    RevocationOptionsBuilder, UnknownStatusPolicy, VerifiedPath,
};
use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::{
    OID_X509_EXT_BASIC_CONSTRAINTS, OID_X509_EXT_CERTIFICATE_POLICIES,
};
use x509_parser::prelude::FromDer;
use x509_parser::x509::X509Version;

/// DER of `BOOLEAN TRUE`.
const TRUE: [u8; 3] = [0x01, 0x01, 0xff];
/// DER of the `version` field of a version 3 certificate. Version 1 omits the field.
const VERSION_3: [u8; 5] = [0xa0, 0x03, 0x02, 0x01, 0x02];

/// A certificate in a form that `webpki` accepts.
///
/// *Invariant*: the copy has the names, key, validity and restrictions of the original, and is never a CA unless that is one.
#[derive(Debug)]
pub(crate) struct Relaxed {
    pub der: CertificateDer<'static>,
    /// The `tbsCertificate` of the copy.
    copy: Vec<u8>,
    /// The `tbsCertificate` that the issuer signed.
    original: Vec<u8>,
}

impl Relaxed {
    /// `None` if the certificate needs no change, or cannot be parsed.
    pub fn end_entity(der: &[u8]) -> Option<Self> {
        Self::new(der, true)
    }

    fn new(der: &[u8], is_end_entity: bool) -> Option<Self> {
        let ([], certificate) = X509Certificate::from_der(der).ok()? else {
            return None;
        };
        let original = certificate.tbs_certificate.as_ref();
        let mut copy = original.to_vec();
        // Java refuses an end entity whose key may only sign certificates.
        let usage = certificate.key_usage().ok()?;
        let may_sign = usage.is_none_or(|usage| usage.value.digital_signature());
        for extension in certificate.extensions() {
            let value = extension.value;
            let start = value
                .as_ptr()
                .addr()
                .checked_sub(original.as_ptr().addr())?;
            if extension.oid == OID_X509_EXT_CERTIFICATE_POLICIES && extension.critical {
                // Any policy is acceptable (RFC 5280 §6.1.1). The flag precedes the OCTET STRING around the value.
                let flag = start.checked_sub(1 + length(value.len()).len() + TRUE.len())?;
                clear(&mut copy, flag);
            } else if extension.oid == OID_X509_EXT_BASIC_CONSTRAINTS && is_end_entity && may_sign {
                clear(&mut copy, start + value.len() - contents(value)?.len());
            }
        }
        if is_end_entity && certificate.version() == X509Version::V1 {
            copy = sequence(&[&VERSION_3, contents(&copy)?]);
        }
        let signature = contents(der)?.get(original.len()..)?;
        (copy != original).then(|| Self {
            der: sequence(&[&copy, signature]).into(),
            original: original.to_vec(),
            copy,
        })
    }
}

/// Turns a `BOOLEAN TRUE` at this offset into `FALSE`.
fn clear(der: &mut [u8], offset: usize) {
    if der.get(offset..offset + TRUE.len()) == Some(&TRUE) {
        der[offset + TRUE.len() - 1] = 0;
    }
}

/// What follows the tag and length of a DER element.
fn contents(der: &[u8]) -> Option<&[u8]> {
    let first = *der.get(1)?;
    let more = if first < 0x80 { 0 } else { first & 0x7f };
    der.get(2 + usize::from(more)..)
}

/// The DER length octets for so many bytes.
fn length(bytes: usize) -> Vec<u8> {
    let digits = bytes.to_be_bytes().into_iter();
    let mut octets: Vec<u8> = digits.skip_while(|digit| *digit == 0).collect();
    if !(1..0x80).contains(&bytes) {
        let count = octets.len() as u8;
        octets.insert(0, if count == 0 { 0 } else { 0x80 | count });
    }
    octets
}

fn sequence(parts: &[&[u8]]) -> Vec<u8> {
    let contents = parts.concat();
    [&[0x30], &length(contents.len())[..], &contents].concat()
}

/// Validates chains that contain such certificates, with the same trust and revocation settings as other chains.
#[derive(Debug)]
pub(crate) struct RelaxedChains {
    pub roots: Arc<RootCertStore>,
    pub revoked: Vec<CertRevocationList<'static>>,
    pub depth: RevocationCheckDepth,
    pub unknown_status: UnknownStatusPolicy,
    pub algorithms: &'static [&'static dyn SignatureVerificationAlgorithm],
}

/// A certificate of a validated path.
#[derive(Debug)]
pub(crate) struct Link {
    pub certificate: CertificateDer<'static>,
    pub issuer_key: SubjectPublicKeyInfoDer<'static>,
    /// A revocation list covers it, and does not name it.
    pub is_listed: bool,
}

/// A peer's certificates in the form that `webpki` accepts, and those of them that differ from their original.
struct Presented {
    chain: Vec<CertificateDer<'static>>,
    changed: Vec<Relaxed>,
}

impl Presented {
    fn new(end_entity: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>]) -> Self {
        let (mut chain, mut changed) = (Vec::new(), Vec::new());
        for (index, der) in std::iter::once(end_entity).chain(intermediates).enumerate() {
            let relaxed = Relaxed::new(der, index == 0);
            let accepted = relaxed.as_ref().map_or(der, |it| &it.der);
            chain.push(accepted.clone().into_owned());
            changed.extend(relaxed);
        }
        Self { chain, changed }
    }
}

impl RelaxedChains {
    /// Checks everything but the host name; `None` if the chain has no such certificate.
    pub fn verify(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        usage: KeyUsage,
        now: UnixTime,
    ) -> Option<Result<(), rustls::Error>> {
        let presented = Presented::new(end_entity, intermediates);
        if presented.changed.is_empty() {
            return None;
        }
        let verified = self.validate(&presented, usage, now, self.depth, self.unknown_status);
        Some(
            verified
                .map(drop)
                .map_err(|error| certificate_error(error).into()),
        )
    }

    /// The path of any chain, from the end entity up to the last certificate below the trust anchor.
    pub fn path(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        usage: KeyUsage,
        now: UnixTime,
    ) -> Result<Vec<Link>, CertificateError> {
        let presented = Presented::new(end_entity, intermediates);
        let validate = |depth, unknown| self.validate(&presented, usage, now, depth, unknown);
        let mut path = validate(self.depth, self.unknown_status).map_err(certificate_error)?;
        // Only `webpki` knows what a list with a distribution point covers, and it tells that only by refusing a path.
        if self
            .revoked
            .iter()
            .any(|it| it.issuing_distribution_point().is_some())
        {
            let depths = [
                (RevocationCheckDepth::Chain, usize::MAX),
                (RevocationCheckDepth::EndEntity, 1),
            ];
            for (depth, count) in depths {
                if let Ok(covered) = validate(depth, UnknownStatusPolicy::Deny) {
                    path = covered;
                    path.iter_mut()
                        .take(count)
                        .for_each(|it| it.is_listed = true);
                    break;
                }
            }
        }
        Ok(path)
    }

    fn validate(
        &self,
        Presented { chain, changed }: &Presented,
        usage: KeyUsage,
        now: UnixTime,
        depth: RevocationCheckDepth,
        unknown_status: UnknownStatusPolicy,
    ) -> Result<Vec<Link>, webpki::Error> {
        let wrap = |algorithm: &&'static dyn SignatureVerificationAlgorithm| OverOriginal {
            algorithm: *algorithm,
            changed,
        };
        let wrapped: Vec<_> = self.algorithms.iter().map(wrap).collect();
        let algorithms: Vec<&dyn SignatureVerificationAlgorithm> =
            wrapped.iter().map(|it| it as _).collect();
        let lists: Vec<_> = self.revoked.iter().collect();
        // The builder fails if there is no list.
        let revocation = RevocationOptionsBuilder::new(&lists).ok().map(|builder| {
            let builder = builder.with_depth(depth);
            builder.with_status_policy(unknown_status).build()
        });
        let first = EndEntityCert::try_from(&chain[0])?;
        let (roots, others) = (&self.roots.roots, &chain[1..]);
        let path =
            first.verify_for_usage(&algorithms, roots, others, now, usage, revocation, None)?;
        Ok(self.links(&path))
    }

    fn links(&self, path: &VerifiedPath<'_>) -> Vec<Link> {
        let intermediates = || path.intermediate_certificates();
        let anchor = sequence(&[&path.anchor().subject_public_key_info]).into();
        let issuer_keys = intermediates()
            .map(Cert::subject_public_key_info)
            .chain([anchor]);
        let certificates = std::iter::once(&**path.end_entity()).chain(intermediates());
        let link = |(certificate, issuer_key): (&Cert<'_>, _)| Link {
            certificate: certificate.der().into_owned(),
            issuer_key,
            is_listed: self.revoked.iter().any(|list| {
                list.issuer() == certificate.issuer() && list.issuing_distribution_point().is_none()
            }),
        };
        certificates.zip(issuer_keys).map(link).collect()
    }
}

/// Keeps the common causes apart, because each has its own TLS alert.
fn certificate_error(error: webpki::Error) -> CertificateError {
    match error {
        webpki::Error::UnknownIssuer => CertificateError::UnknownIssuer,
        webpki::Error::CertRevoked => CertificateError::Revoked,
        webpki::Error::InvalidSignatureForPublicKey => CertificateError::BadSignature,
        webpki::Error::CertExpired { time, not_after } => {
            CertificateError::ExpiredContext { time, not_after }
        }
        webpki::Error::UnsupportedSignatureAlgorithmContext(context) => {
            CertificateError::UnsupportedSignatureAlgorithmContext {
                signature_algorithm_id: context.signature_algorithm_id,
                supported_algorithms: context.supported_algorithms,
            }
        }
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
}

/// A signature algorithm that, given a copy, verifies the signature over its original.
#[derive(Debug)]
struct OverOriginal<'a> {
    algorithm: &'static dyn SignatureVerificationAlgorithm,
    changed: &'a [Relaxed],
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let relaxed = self.changed.iter().find(|it| it.copy == message);
        let signed = relaxed.map_or(message, |it| &it.original);
        self.algorithm
            .verify_signature(public_key, signed, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lengths_use_the_shortest_form() {
        let rows: [(usize, &[u8]); 5] = [
            (0, &[0]),
            (127, &[127]),
            (128, &[0x81, 128]),
            (255, &[0x81, 255]),
            (256, &[0x82, 1, 0]),
        ];
        for (bytes, expected) in rows {
            assert_eq!(length(bytes), expected);
            let value = vec![7; bytes];
            assert_eq!(contents(&sequence(&[&value])), Some(&value[..]));
        }
    }
}
