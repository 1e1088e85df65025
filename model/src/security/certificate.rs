// SPDX-License-Identifier: Apache-2.0
//! The validity of the certificates that the broker presents.

/// The certificate of a key store that expires first. Times are in ms since 1970.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServerCertificate {
    /// The name of its acceptor, or the URL of its web binding.
    pub listener: String,
    pub subject: String,
    pub not_before: u64,
    pub not_after: u64,
    /// `sslAutoReload`.
    pub is_reloaded: bool,
}

/// Whether clients accept a certificate's dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Validity {
    NotYet,
    Valid,
    Expiring,
    Expired,
}

impl ServerCertificate {
    /// A certificate is expiring in its last 14 days. A short-lived one that is reloaded is probably renewed by a program, which
    /// gets until the last quarter of the lifetime.
    pub fn validity(&self, wall: u64) -> Validity {
        const NOTICE: u64 = 14 * 24 * 3_600_000;
        let notice = match self.is_reloaded {
            true => NOTICE.min(self.not_after.saturating_sub(self.not_before) / 4),
            false => NOTICE,
        };
        match self.not_after.checked_sub(wall) {
            None => Validity::Expired,
            Some(_) if wall < self.not_before => Validity::NotYet,
            Some(left) if left < notice => Validity::Expiring,
            Some(_) => Validity::Valid,
        }
    }

    /// The condition and its consequence, as sentences.
    pub fn describe(&self, validity: Validity) -> String {
        let (verb, at, effect) = match validity {
            Validity::NotYet => (
                "is not valid before",
                self.not_before,
                "Until then, clients",
            ),
            Validity::Valid | Validity::Expiring => {
                ("expires on", self.not_after, "After that, clients")
            }
            Validity::Expired => ("expired on", self.not_after, "Clients"),
        };
        format!(
            "The certificate {} of the listener {} {verb} {}. {effect} that verify it cannot connect.",
            self.subject,
            self.listener,
            crate::time::date(at)
        )
    }
}
