// SPDX-License-Identifier: Apache-2.0
//! Connections that log in with the cluster credentials: when the password is proved, when it is sent, and when neither.

use std::collections::BTreeSet;
use std::io;

use hind_config::broker::safeguards::PasswordRecipients;
use hind_ha::peer::codec::Greeting;
use hind_logging::catalogue::peers;
use hind_logging::quota::Quota;
use hind_model::security::login::PROVED_PASSWORD;
use hind_model::security::user::Credentials;
use parking_lot::Mutex;

use super::proof::{Opening, Secret, Unproved};
use crate::socket::Socket;

/// The most discovered addresses that are remembered. Beyond it, every address that is not configured counts as discovered.
const DISCOVERED_MAX: usize = 4096;

/// The cluster credentials of a broker, and who may get them.
#[derive(Debug)]
pub struct ClusterLogin {
    pub secret: Secret,
    recipients: PasswordRecipients,
    /// The addresses of the connectors in broker.xml.
    configured: BTreeSet<String>,
    /// The addresses that this broker announces.
    own: BTreeSet<String>,
    /// The other addresses that broadcasts have named.
    discovered: Mutex<BTreeSet<String>>,
    /// The addresses that a warning has named.
    warned: Mutex<BTreeSet<String>>,
    quota: Quota,
}

/// A connection to another broker, before its own protocol.
#[derive(Debug)]
pub struct Dialled {
    pub socket: Socket,
    /// Both brokers have proved the cluster password.
    pub is_proved: bool,
}

impl Dialled {
    /// What to log in with, instead of `member`.
    pub fn greeting(&self, member: &Greeting) -> Greeting {
        let password = if self.is_proved {
            PROVED_PASSWORD
        } else {
            &member.password
        };
        Greeting {
            user: member.user.clone(),
            password: password.to_owned(),
        }
    }

    /// The same for Core.
    pub fn credentials(&self, mut credentials: Credentials) -> Credentials {
        if self.is_proved {
            credentials.password = Some(PROVED_PASSWORD.to_owned());
        }
        credentials
    }
}

impl ClusterLogin {
    pub fn new(
        member: Greeting,
        recipients: PasswordRecipients,
        configured: BTreeSet<String>,
        own: BTreeSet<String>,
    ) -> Self {
        Self {
            secret: Secret::new(member),
            recipients,
            configured,
            own,
            discovered: Mutex::default(),
            warned: Mutex::default(),
            quota: Quota::default(),
        }
    }

    /// Whether this broker announces the address.
    pub fn is_own(&self, address: &str) -> bool {
        self.own.contains(address)
    }

    pub(super) fn note_discovered(&self, address: &str) {
        let mut discovered = self.discovered.lock();
        if discovered.len() < DISCOVERED_MAX && !discovered.contains(address) {
            discovered.insert(address.to_owned());
        }
    }

    fn is_discovered(&self, address: &str) -> bool {
        let discovered = self.discovered.lock();
        let is_named = discovered.len() == DISCOVERED_MAX || discovered.contains(address);
        is_named && !self.configured.contains(address)
    }

    /// Connects and proves the password. If the other broker takes no proof, connects again for a login with the password.
    pub(super) async fn connect<F: Future<Output = io::Result<Socket>>>(
        &self,
        address: &str,
        opening: Opening,
        connect: impl Fn() -> F,
    ) -> io::Result<Dialled> {
        let (mut socket, is_discovered) = (connect().await?, self.is_discovered(address));
        let offered = self
            .secret
            .offer(&mut socket, opening, address, is_discovered);
        let Err(why) = offered.await else {
            return Ok(Dialled {
                socket,
                is_proved: true,
            });
        };
        drop(socket);
        let may_send = match self.recipients {
            PasswordRecipients::Any => true,
            PasswordRecipients::Configured => !is_discovered,
            PasswordRecipients::None => false,
        };
        // A broker that has only stopped refuses this connection, and causes no warning.
        let socket = connect().await?;
        if !may_send {
            return Err(self.withhold(address, why));
        }
        if is_discovered && self.is_new(address) {
            peers::PASSWORD_SENT_TO_DISCOVERED.log(format!(
                "Sending the cluster password to {address}, which only a broadcast names and which has not proved it. Any \
                 host that can broadcast on this network gets the password in the same way. Once all brokers run Hind \
                 0.4.0 or later, set <cluster-password-sent-to>configured</cluster-password-sent-to>."
            ));
        }
        Ok(Dialled {
            socket,
            is_proved: false,
        })
    }

    fn withhold(&self, address: &str, why: Unproved) -> io::Error {
        let (cause, remedy) = match why {
            Unproved::Unsupported => (
                "takes no proof of the cluster password",
                "If it is Artemis or Hind before 0.4.0, add a <connector> with its address, or set \
                 <cluster-password-sent-to>any</cluster-password-sent-to>",
            ),
            Unproved::Refused => (
                "has other cluster credentials, or does not announce that address",
                "If it belongs to this cluster, set the same cluster-user and cluster-password on both",
            ),
        };
        if self.is_new(address) {
            peers::PASSWORD_WITHHELD.log(format!(
                "The broker at {address} {cause}. It is not sent the password, so this broker does not connect to it. {remedy}."
            ));
        }
        io::Error::new(io::ErrorKind::PermissionDenied, format!("it {cause}"))
    }

    /// Whether a warning about this address is due: once for each, and within a limit for all.
    fn is_new(&self, address: &str) -> bool {
        let mut warned = self.warned.lock();
        !warned.contains(address)
            && warned.len() < DISCOVERED_MAX
            && self.quota.admits("", "password", 10).is_some()
            && warned.insert(address.to_owned())
    }
}
