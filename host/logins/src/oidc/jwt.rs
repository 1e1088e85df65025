// SPDX-License-Identifier: Apache-2.0
//! A JSON Web Token in compact form (RFC 7519), parsed but not verified.

use std::time::{Duration, SystemTime};

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

use crate::provider::TOKEN_BYTES_MAX;

/// The end of the year 9999, in seconds since 1970. A later time counts as this one.
const SECONDS_MAX: f64 = 253_402_300_799.0;

/// It has no `Debug`, so that it cannot reach a log.
pub(crate) struct Jwt {
    /// An object.
    pub header: Value,
    /// An object.
    pub claims: Value,
    /// The text that the signature covers.
    pub signed: String,
    /// In base64.
    pub signature: String,
}

impl Jwt {
    /// # Errors
    /// What is wrong with its form.
    pub(crate) fn parse(token: &str) -> Result<Self, &'static str> {
        const PARTS: &str = "it does not have the three parts of a signed JWT";
        if token.len() > TOKEN_BYTES_MAX {
            return Err("it is larger than 32 KiB");
        }
        // A token that is read from a file often ends with a line break.
        let (signed, signature) = token.trim_ascii().rsplit_once('.').ok_or(PARTS)?;
        let parts = signed.split_once('.').filter(|it| !it.1.contains('.'));
        let (header, claims) = parts.ok_or(PARTS)?;
        Ok(Self {
            header: object(header)
                .ok_or("its header is no JSON object, or is nested too deeply")?,
            claims: object(claims)
                .ok_or("its claims are no JSON object, or are nested too deeply")?,
            signed: signed.to_owned(),
            signature: signature.to_owned(),
        })
    }

    pub(crate) fn algorithm(&self) -> &str {
        self.header["alg"].as_str().unwrap_or_default()
    }

    /// The value of a claim that is a time, if the token has it.
    pub(crate) fn time(&self, claim: &str) -> Result<Option<SystemTime>, String> {
        let value = &self.claims[claim];
        match value.as_f64().map(|it| it.clamp(0.0, SECONDS_MAX)) {
            Some(seconds) => Ok(Some(
                SystemTime::UNIX_EPOCH + Duration::from_secs_f64(seconds),
            )),
            None if value.is_null() => Ok(None),
            None => Err(format!("its claim {claim} is not a number")),
        }
    }

    /// The claim at a path of names with dots between them, or null. A name may contain dots itself, as a URL does.
    pub(crate) fn claim(&self, path: &str) -> &Value {
        at_path(&self.claims, path).unwrap_or(&Value::Null)
    }
}

fn at_path<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    let mut splits = path
        .match_indices('.')
        .map(|(at, _)| (&path[..at], &path[at + 1..]));
    value
        .get(path)
        .or_else(|| splits.find_map(|(first, rest)| at_path(value.get(first)?, rest)))
}

/// The parser refuses 128 levels of nesting.
fn object(part: &str) -> Option<Value> {
    let value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok();
    value.filter(Value::is_object)
}

/// The SHA-256 thumbprint of a certificate, as RFC 8705 writes it.
pub(crate) fn thumbprint(der: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, der))
}
