// SPDX-License-Identifier: Apache-2.0
//! A connector's stores as PEM text, which settings can hold and compare.

use std::fmt;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::PrivateKeyDer;

use crate::error::Error;
use crate::options::Options;
use crate::{identity, trust};

/// Certificates and a key in PEM.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    /// The trusted certificates; at least one.
    pub trusted: String,
    /// This side's certificate chain and key, if configured.
    pub identity: Option<(String, String)>,
}

/// Keys never reach a log.
impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Pem").finish_non_exhaustive()
    }
}

impl Pem {
    /// Reads the files that the parameters name. Relative names are looked for in the working directory, then in `folder`.
    ///
    /// # Errors
    /// A file cannot be used; the text says which and why.
    pub fn open(options: &Options, folder: &Path) -> Result<Self, Error> {
        let mut trusted = String::new();
        for certificate in trust::certificates(options, folder)? {
            section("CERTIFICATE", &certificate, &mut trusted);
        }
        let mut found = None;
        if let Some((path, entries)) = identity::entries(options, folder)? {
            let first = entries.into_iter().next();
            let entry = first.ok_or_else(|| Error::about(&path, "the key store holds no key"))?;
            let key = entry.key.map_err(|problem| Error::about(&path, problem))?;
            let (mut chain, mut text) = (String::new(), String::new());
            for certificate in &entry.chain {
                section("CERTIFICATE", certificate, &mut chain);
            }
            let label = match &key {
                PrivateKeyDer::Pkcs1(_) => "RSA PRIVATE KEY",
                PrivateKeyDer::Sec1(_) => "EC PRIVATE KEY",
                _ => "PRIVATE KEY",
            };
            section(label, key.secret_der(), &mut text);
            found = Some((chain, text));
        }
        Ok(Self {
            trusted,
            identity: found,
        })
    }
}

/// One section (RFC 7468).
fn section(label: &str, bytes: &[u8], out: &mut String) {
    const LINE: usize = 48;
    out.push_str(&format!("-----BEGIN {label}-----\n"));
    for line in bytes.chunks(LINE) {
        STANDARD.encode_string(line, out);
        out.push('\n');
    }
    out.push_str(&format!("-----END {label}-----\n"));
}
