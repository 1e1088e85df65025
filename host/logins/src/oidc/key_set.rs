// SPDX-License-Identifier: Apache-2.0
//! The public keys of a provider (RFC 7517), and the check of a token's signature.

use aws_lc_rs::signature::{ECDSA_P256K1_SHA256_FIXED, ECDSA_P521_SHA512_FIXED, UnparsedPublicKey};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::DecodingKey;
use serde_json::Value;

use super::jwt::Jwt;

/// A token without a key id is tried with every key.
const KEYS_MAX: usize = 100;

/// The keys that can verify signatures. Symmetric keys are never among them.
#[derive(Debug, Default)]
pub(super) struct KeySet(Vec<Key>);

#[derive(Debug)]
struct Key {
    id: Option<String>,
    /// `RSA`, or the name of a curve.
    kind: String,
    /// The only algorithm that it may be used with.
    algorithm: Option<String>,
    public: DecodingKey,
}

/// The result of [`KeySet::verify`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Signature {
    Valid,
    /// The key that the token names does not verify it.
    Invalid,
    /// The token may be signed with a key that is not in the set.
    UnknownKey,
}

/// The kind of key that an algorithm needs; `None` unless the algorithm is accepted.
pub(super) fn key_kind(algorithm: &str) -> Option<&'static str> {
    Some(match algorithm {
        "RS256" | "RS384" | "RS512" | "PS256" | "PS384" | "PS512" => "RSA",
        "ES256" => "P-256",
        "ES256K" => "secp256k1",
        "ES384" => "P-384",
        "ES512" => "P-521",
        "EdDSA" | "Ed25519" => "Ed25519",
        _ => return None,
    })
}

impl KeySet {
    /// Keys of other types or uses, and malformed ones, are left out.
    pub(super) fn read(document: &Value) -> Result<Self, String> {
        let keys = document["keys"]
            .as_array()
            .ok_or("the answer is no JSON key set")?;
        if keys.len() > KEYS_MAX {
            return Err(format!("the key set has more than {KEYS_MAX} keys"));
        }
        Ok(Self(keys.iter().filter_map(Key::read).collect()))
    }

    pub(super) fn verify(&self, token: &Jwt) -> Signature {
        let id = token.header["kid"].as_str();
        let mut named = self
            .0
            .iter()
            .filter(|key| id.is_none() || key.id.as_deref() == id)
            .peekable();
        let is_known = id.is_some() && named.peek().is_some();
        match named.any(|key| key.verifies(token) == Some(true)) {
            true => Signature::Valid,
            false if is_known => Signature::Invalid,
            false => Signature::UnknownKey,
        }
    }
}

impl Key {
    fn read(key: &Value) -> Option<Self> {
        let text = |name: &str| key[name].as_str();
        let operations = key["key_ops"].as_array();
        if text("use").is_some_and(|it| it != "sig")
            || operations.is_some_and(|all| all.iter().all(|it| it != "verify"))
        {
            return None;
        }
        let (kind, public) = match text("kty")? {
            "RSA" => ("RSA", rsa(text("n")?, text("e")?)?),
            "EC" => (text("crv")?, point(text("crv")?, text("x")?, text("y")?)?),
            "OKP" => (
                text("crv")?,
                DecodingKey::from_ed_components(text("x")?).ok()?,
            ),
            _ => return None,
        };
        Some(Self {
            id: text("kid").map(str::to_owned),
            kind: kind.to_owned(),
            algorithm: text("alg").map(str::to_owned),
            public,
        })
    }

    fn verifies(&self, token: &Jwt) -> Option<bool> {
        let name = token.algorithm();
        if key_kind(name)? != self.kind || self.algorithm.as_ref().is_some_and(|it| it != name) {
            return None;
        }
        let (signature, signed) = (&token.signature, token.signed.as_bytes());
        let by_library = |name: &str| {
            jsonwebtoken::crypto::verify(signature, signed, &self.public, name.parse().ok()?).ok()
        };
        // Artemis accepts two curves that jsonwebtoken lacks.
        let curve = match name {
            "ES512" => &ECDSA_P521_SHA512_FIXED,
            "ES256K" => &ECDSA_P256K1_SHA256_FIXED,
            "Ed25519" => return by_library("EdDSA"),
            _ => return by_library(name),
        };
        let key = UnparsedPublicKey::new(curve, self.public.try_get_as_bytes().ok()?);
        Some(
            key.verify(signed, &URL_SAFE_NO_PAD.decode(signature).ok()?)
                .is_ok(),
        )
    }
}

/// Some providers write numbers with padding, with Java's leading zero byte, or without the leading zeros of a coordinate.
fn number(text: &str) -> Option<Vec<u8>> {
    let bytes = URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()?;
    Some(Vec::from_iter(bytes.into_iter().skip_while(|it| *it == 0)))
}

fn rsa(modulus: &str, exponent: &str) -> Option<DecodingKey> {
    Some(DecodingKey::from_rsa_raw_components(
        &number(modulus)?,
        &number(exponent)?,
    ))
}

fn point(curve: &str, x: &str, y: &str) -> Option<DecodingKey> {
    let length: usize = match curve {
        "P-384" => 48,
        "P-521" => 66,
        _ => 32,
    };
    let coordinate = |text| {
        let bytes = number(text)?;
        Some(URL_SAFE_NO_PAD.encode([vec![0; length.checked_sub(bytes.len())?], bytes].concat()))
    };
    DecodingKey::from_ec_components(&coordinate(x)?, &coordinate(y)?).ok()
}
