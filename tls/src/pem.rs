// SPDX-License-Identifier: Apache-2.0
//! What the stores of a connector hold, as text: a value that settings can carry and compare.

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
    /// Who is trusted, one section each; at least one.
    pub trusted: String,
    /// What this side shows, if there is anything: its certificate with those who vouch for it, and the key.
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
            let entry = first.ok_or_else(|| Error::about(&path, "it holds no key"))?;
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
