// SPDX-License-Identifier: Apache-2.0
//! OCSP (RFC 6960): the request for one certificate, and the verification of a response.
//!
//! The request has no nonce. A response must be signed by the issuer, or by a responder that the issuer has certified for
//! `OCSPSigning`, and not with SHA-1.

use std::time::Duration;

use der::asn1::{Any, BitString, GeneralizedTime, ObjectIdentifier, OctetString};
use der::{Decode, Encode, Sequence, Tag, TagNumber, Tagged};
use rustls::pki_types::{SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime};
use sha1::{Digest, Sha1};
use webpki::RawPublicKeyEntity;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;

const SHA_1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.14.3.2.26");
const BASIC_RESPONSE: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.48.1.1");
/// How far the responder's clock may be off, as in Java.
const CLOCK_SKEW: Duration = Duration::from_secs(15 * 60);
/// How many of a response's certificates are tried as its signer.
const SIGNERS_MAX: usize = 8;

pub(crate) type Algorithms = &'static [&'static dyn SignatureVerificationAlgorithm];

/// What is known of a certificate's revocation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Status {
    /// It is not revoked. The responder may know better after this time.
    Good(Option<Duration>),
    /// It is revoked.
    Revoked,
    /// The responder is unreachable, or cannot tell, for this reason. `SOFT_FAIL` accepts that.
    Undetermined(String),
    /// The response must not be trusted, for this reason. `SOFT_FAIL` does not accept that.
    Invalid(String),
}

#[derive(Clone, Debug, Sequence)]
struct CertId {
    hash: Algorithm,
    issuer_name_hash: OctetString,
    issuer_key_hash: OctetString,
    serial: Any,
}

#[derive(Clone, Debug, Sequence)]
struct Algorithm {
    id: ObjectIdentifier,
    parameters: Option<Any>,
}

#[derive(Sequence)]
struct PublicKey {
    algorithm: Any,
    key: BitString,
}

#[derive(Sequence)]
struct Response {
    status: Any,
    #[asn1(context_specific = "0", optional = "true")]
    content: Option<ResponseBytes>,
}

#[derive(Sequence)]
struct ResponseBytes {
    kind: ObjectIdentifier,
    response: OctetString,
}

/// A `BasicOCSPResponse`, or a certificate, which has the same form without the last field.
#[derive(Sequence)]
struct Signed {
    content: Any,
    algorithm: Any,
    signature: BitString,
    #[asn1(context_specific = "0", optional = "true")]
    certificates: Option<Vec<Any>>,
}

#[derive(Sequence)]
struct ResponseData {
    #[asn1(context_specific = "0", optional = "true")]
    version: Option<u8>,
    responder: Any,
    produced_at: Any,
    responses: Vec<SingleResponse>,
    #[asn1(context_specific = "1", optional = "true")]
    extensions: Option<Vec<Extension>>,
}

#[derive(Sequence)]
struct SingleResponse {
    id: CertId,
    status: Any,
    this_update: Any,
    #[asn1(context_specific = "0", optional = "true")]
    next_update: Option<Any>,
    #[asn1(context_specific = "1", optional = "true")]
    extensions: Option<Vec<Extension>>,
}

#[derive(Sequence)]
struct Extension {
    id: ObjectIdentifier,
    critical: Option<bool>,
    value: OctetString,
}

/// The request for the status of one certificate. As in Java it has no nonce, so that responses can be prepared and cached.
#[derive(Clone, Debug)]
pub struct Request {
    der: Vec<u8>,
    id: CertId,
    issuer_name: Vec<u8>,
    issuer_key: SubjectPublicKeyInfoDer<'static>,
    algorithms: Algorithms,
}

impl Request {
    pub(crate) fn new(
        certificate: &X509Certificate<'_>,
        issuer_key: SubjectPublicKeyInfoDer<'static>,
        algorithms: Algorithms,
    ) -> der::Result<Self> {
        let hash = |bytes: &[u8]| OctetString::new(Sha1::digest(bytes).to_vec());
        let issuer_name = certificate.issuer().as_raw().to_vec();
        let id = CertId {
            hash: Algorithm {
                id: SHA_1,
                parameters: Some(Any::null()),
            },
            issuer_name_hash: hash(&issuer_name)?,
            issuer_key_hash: hash(
                <PublicKey as Decode>::from_der(&issuer_key)?
                    .key
                    .raw_bytes(),
            )?,
            serial: Any::new(Tag::Integer, certificate.raw_serial())?,
        };
        // OCSPRequest, TBSRequest, requestList and Request, each with only its required element.
        let der = [[[[id.clone()]]]].to_der()?;
        Ok(Self {
            der,
            id,
            issuer_name,
            issuer_key,
            algorithms,
        })
    }

    /// The body of the HTTP request.
    pub fn der(&self) -> &[u8] {
        &self.der
    }

    /// Verifies the body of the responder's answer.
    pub fn evaluate(&self, response: &[u8], now: UnixTime) -> Status {
        let status = self.read(response, Duration::from_secs(now.as_secs()));
        // As in Java: this may be the error page of a proxy.
        status.unwrap_or_else(|error| Status::Undetermined(format!("malformed response: {error}")))
    }

    fn read(&self, response: &[u8], now: Duration) -> der::Result<Status> {
        let response = <Response as Decode>::from_der(response)?;
        let content = match (response.status.value(), response.content) {
            ([0], Some(content)) if content.kind == BASIC_RESPONSE => content.response,
            (status, _) => return Ok(failure(status)),
        };
        let signed = <Signed as Decode>::from_der(content.as_bytes())?;
        let data: ResponseData = signed.content.decode_as()?;
        if !self.is_authorized(&signed, now) {
            return Ok(invalid(
                "the response has no supported signature of the issuer, or of a responder that the issuer has certified",
            ));
        }
        let Some(single) = data.responses.iter().find(|it| self.is_about(&it.id)) else {
            return Ok(invalid("the response is about another certificate"));
        };
        let mut extensions = data.extensions.iter().chain(&single.extensions).flatten();
        if extensions.any(|it| it.critical == Some(true)) {
            return Ok(invalid(
                "the response has an unsupported critical extension",
            ));
        }
        single.status(now)
    }

    fn is_about(&self, id: &CertId) -> bool {
        id.hash.id == SHA_1
            && id.issuer_name_hash == self.id.issuer_name_hash
            && id.issuer_key_hash == self.id.issuer_key_hash
            && id.serial == self.id.serial
    }

    /// Whether the issuer has signed the response, or a responder that it has delegated to (§4.2.2.2).
    fn is_authorized(&self, response: &Signed, now: Duration) -> bool {
        let included = response.certificates.iter().flatten().take(SIGNERS_MAX);
        let mut delegates = included.filter_map(|it| self.key_of_delegate(&it.to_der().ok()?, now));
        self.verifies(response, &self.issuer_key)
            || delegates.any(|key| self.verifies(response, &key))
    }

    fn key_of_delegate(
        &self,
        der: &[u8],
        now: Duration,
    ) -> Option<SubjectPublicKeyInfoDer<'static>> {
        let (_, certificate) = <X509Certificate<'_> as FromDer<_>>::from_der(der).ok()?;
        let validity = certificate.validity();
        let validity = validity.not_before.timestamp()..=validity.not_after.timestamp();
        let is_delegate = certificate.issuer().as_raw() == self.issuer_name
            && certificate.extended_key_usage().ok()??.value.ocsp_signing
            && validity.contains(&i64::try_from(now.as_secs()).ok()?)
            && self.verifies(&<Signed as Decode>::from_der(der).ok()?, &self.issuer_key);
        is_delegate.then(|| certificate.public_key().raw.to_vec().into())
    }

    fn verifies(&self, signed: &Signed, key: &SubjectPublicKeyInfoDer<'_>) -> bool {
        let (Ok(key), Ok(content), Some(signature)) = (
            RawPublicKeyEntity::try_from(key),
            signed.content.to_der(),
            signed.signature.as_bytes(),
        ) else {
            return false;
        };
        let all = self.algorithms.iter();
        all.filter(|it| it.signature_alg_id().as_ref() == signed.algorithm.value())
            .any(|it| key.verify_signature(*it, &content, signature).is_ok())
    }
}

impl SingleResponse {
    fn status(&self, now: Duration) -> der::Result<Status> {
        let this_update = time(&self.this_update)?;
        let next_update = self.next_update.as_ref().map(time).transpose()?;
        if this_update > now + CLOCK_SKEW || next_update.unwrap_or(this_update) + CLOCK_SKEW < now {
            return Ok(invalid("the response is outdated or from the future"));
        }
        let Tag::ContextSpecific { number, .. } = self.status.tag() else {
            return Err(self.status.tag().value_error().into());
        };
        Ok(match number {
            TagNumber(0) => Status::Good(next_update.map(|it| it.saturating_sub(now))),
            TagNumber(1) => Status::Revoked,
            _ => Status::Undetermined("the responder does not know the certificate".to_owned()),
        })
    }
}

/// The time since 1970, without the fraction of a second that some responders add.
fn time(value: &Any) -> der::Result<Duration> {
    let seconds = match value.value().split_at_checked("YYYYMMDDHHMMSS".len()) {
        Some((whole, [b'.', .., b'Z'])) => &Any::new(value.tag(), [whole, b"Z"].concat())?,
        _ => value,
    };
    Ok(seconds.decode_as::<GeneralizedTime>()?.to_unix_duration())
}

/// The meaning of an `OCSPResponseStatus` that comes without a basic response.
fn failure(status: &[u8]) -> Status {
    let answered = |name: &str| format!("the responder answered {name}");
    match status {
        [1] => Status::Invalid(answered("malformedRequest")),
        [2] => Status::Undetermined(answered("internalError")),
        [3] => Status::Undetermined(answered("tryLater")),
        [5] => Status::Invalid(answered("sigRequired")),
        [6] => Status::Invalid(answered("unauthorized")),
        _ => Status::Undetermined("the response is of an unknown type".to_owned()),
    }
}

fn invalid(reason: &str) -> Status {
    Status::Invalid(reason.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_may_have_a_fraction_of_a_second() {
        let parse = |text: &str| time(&Any::new(Tag::GeneralizedTime, text.as_bytes())?);
        assert_eq!(parse("19700101000107Z"), Ok(Duration::from_secs(67)));
        assert_eq!(parse("19700101000107.25Z"), Ok(Duration::from_secs(67)));
        assert!(parse("19700101000107+0100").is_err() && parse("").is_err());
    }
}
