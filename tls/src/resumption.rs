// SPDX-License-Identifier: Apache-2.0
//! Declines to resume a session whose client certificate is no longer acceptable.
//!
//! rustls does not check the certificate of a resumed session. A check after the handshake could only refuse the client, although
//! it may have a new certificate by now. A declined session leads to a full handshake [RFC 8446 4.2.11, RFC 5077 3.1].

use std::fmt;
use std::sync::Arc;

use rustls::ServerConfig;
use rustls::pki_types::CertificateDer;
use rustls::server::{ProducesTickets, StoresServerSessions};

/// Makes `config` resume a session that has a client's certificates only if `accepts` them. The chain is never empty.
pub(crate) fn restrict(
    config: &mut ServerConfig,
    accepts: impl Fn(&[CertificateDer<'_>]) -> bool + Send + Sync + 'static,
) {
    let restricted = Arc::new(Restricted {
        tickets: Arc::clone(&config.ticketer),
        sessions: Arc::clone(&config.session_storage),
        accepts,
    });
    config.ticketer = Arc::<Restricted<_>>::clone(&restricted);
    config.session_storage = restricted;
}

/// Both ways to resume: by a ticket, and by a session id of TLS 1.2.
struct Restricted<F> {
    tickets: Arc<dyn ProducesTickets>,
    sessions: Arc<dyn StoresServerSessions>,
    accepts: F,
}

impl<F> fmt::Debug for Restricted<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Restricted").finish_non_exhaustive()
    }
}

impl<F: Fn(&[CertificateDer<'_>]) -> bool> Restricted<F> {
    fn may_resume(&self, session: &[u8]) -> bool {
        chain_of(session).is_some_and(|chain| chain.is_empty() || (self.accepts)(&chain))
    }
}

impl<F: Fn(&[CertificateDer<'_>]) -> bool + Send + Sync> ProducesTickets for Restricted<F> {
    fn enabled(&self) -> bool {
        self.tickets.enabled()
    }

    fn lifetime(&self) -> u32 {
        self.tickets.lifetime()
    }

    fn encrypt(&self, plain: &[u8]) -> Option<Vec<u8>> {
        self.tickets.encrypt(plain)
    }

    fn decrypt(&self, cipher: &[u8]) -> Option<Vec<u8>> {
        self.tickets
            .decrypt(cipher)
            .filter(|it| self.may_resume(it))
    }
}

impl<F: Fn(&[CertificateDer<'_>]) -> bool + Send + Sync> StoresServerSessions for Restricted<F> {
    fn put(&self, key: Vec<u8>, value: Vec<u8>) -> bool {
        self.sessions.put(key, value)
    }

    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.sessions.get(key).filter(|it| self.may_resume(it))
    }

    fn take(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.sessions.take(key).filter(|it| self.may_resume(it))
    }

    fn can_cache(&self) -> bool {
        self.sessions.can_cache()
    }
}

/// The client's certificates in rustls's encoding of a session, for which rustls has no accessor.
///
/// Every field is read. If a later rustls changes the encoding, the result is `None` and no session is resumed.
fn chain_of(session: &[u8]) -> Option<Vec<CertificateDer<'_>>> {
    let mut fields = Fields(session);
    let _server_name = fields.optional(1)?;
    let _version_and_suite = fields.fixed(4)?;
    let _secret = fields.sized(1)?;
    let _is_extended_secret = fields.fixed(1)?;
    let mut certificates = Fields(fields.optional(3)?);
    let _application_protocol = fields.optional(1)?;
    let _application_data = fields.sized(2)?;
    let _time_and_age_offset = fields.fixed(12)?;
    let mut chain = Vec::new();
    while !certificates.0.is_empty() {
        chain.push(certificates.sized(3)?.into());
    }
    fields.0.is_empty().then_some(chain)
}

struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn fixed(&mut self, length: usize) -> Option<&'a [u8]> {
        let (field, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(field)
    }

    /// A field after its length, which has `width` bytes.
    fn sized(&mut self, width: usize) -> Option<&'a [u8]> {
        let length = self.fixed(width)?.iter();
        self.fixed(length.fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
    }

    /// The same after a flag; empty if the field is absent.
    fn optional(&mut self, width: usize) -> Option<&'a [u8]> {
        match self.fixed(1)? {
            [0] => Some(&[]),
            [1] => self.sized(width),
            _ => None,
        }
    }
}
