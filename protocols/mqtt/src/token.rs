// SPDX-License-Identifier: Apache-2.0
//! Enhanced authentication by a bearer token, and its renewal by AUTH [MQTT 5.0 §4.12].

use std::collections::BTreeSet;
use std::sync::Arc;

use hind_model::id::Ticket;
use hind_model::protocol::{Login, Outbound};
use hind_model::security::bearer::Bearer;
use hind_model::security::login::LoginExpiry;
use hind_model::security::user::{Credentials, Identity};

use crate::codec::{self, Auth, Reason};
use crate::fault::Fault;
use crate::handshake::check_auth;

/// The ticket of a renewal. A session's own tickets count up from 0.
pub(crate) const RENEWAL: Ticket = Ticket(u64::MAX);

/// The login of a client whose Authentication Method carries a token.
///
/// The engine's session keeps the user and the roles of the first token. A renewal therefore succeeds only with a token
/// of that user which has all those roles.
#[derive(Debug)]
pub(crate) struct TokenLogin {
    pub method: Bearer,
    user: Arc<str>,
    roles: Arc<BTreeSet<String>>,
    /// The login modules are checking a new token.
    is_renewing: bool,
    /// The expiry of that token. It applies once the renewal has succeeded.
    pub next_expiry: Option<Box<LoginExpiry>>,
}

impl TokenLogin {
    pub fn new(method: Bearer) -> Self {
        Self {
            method,
            user: Arc::default(),
            roles: Arc::default(),
            is_renewing: false,
            next_expiry: None,
        }
    }

    /// Handles the success of the first login.
    pub fn logged_in(&mut self, identity: &Identity) {
        self.user = Arc::clone(&identity.user);
        self.roles = Arc::clone(&identity.roles);
    }

    /// Handles an AUTH after CONNACK: has its token checked, while other packets continue to flow [MQTT 5.0 §4.12.1].
    pub fn renew(
        &mut self,
        auth: Auth<'_>,
        client_id: &Arc<str>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        check_auth(auth, Reason::ReAuthenticate, self.method.name())?;
        if std::mem::replace(&mut self.is_renewing, true) {
            let what = "AUTH received before the previous one was answered";
            return Err(Fault::violation(
                Reason::ProtocolError,
                "MQTT 5.0 §4.12.1",
                what,
            ));
        }
        let read = self.method.read(auth.data.unwrap_or_default());
        let credentials = read.map_err(|why| Fault::refused(Reason::NotAuthorized, why))?;
        out.login = Some(Login {
            credentials,
            exchanged: None,
            // The connection keeps its session permit.
            takes_over: Some(Arc::clone(client_id)),
            ticket: RENEWAL,
        });
        Ok(())
    }

    /// Handles the result of a renewal; `None`: the login modules have refused the token. An error closes the connection
    /// [MQTT-4.12.1-2].
    pub fn renewed(
        &mut self,
        identity: Option<&Identity>,
        out: &mut Outbound,
    ) -> Result<(), Fault> {
        self.is_renewing = false;
        let why = match identity {
            None => "re-authentication failed: the token was refused",
            Some(new) if new.user != self.user => {
                "re-authentication failed: the token belongs to another user"
            }
            Some(new) if !self.roles.is_subset(&new.roles) => {
                "re-authentication failed: the token lacks a role of this connection; connect again with it"
            }
            Some(_) => {
                codec::auth(Reason::Success, self.method.name(), None, out.bytes.head());
                return Ok(());
            }
        };
        Err(Fault::refused(Reason::NotAuthorized, why))
    }
}

/// The credentials of a CONNECT with this method. Without Authentication Data, its password is the token.
pub(crate) fn credentials(
    method: Bearer,
    data: Option<&[u8]>,
    sent: Credentials,
) -> Result<Credentials, &'static str> {
    match data {
        None if sent.password.is_some() => Ok(sent),
        data => method.read(data.unwrap_or_default()),
    }
}
