// SPDX-License-Identifier: Apache-2.0
//! Challenge-response authentication: SASL (RFC 4422), as used by AMQP and by the AUTH packets of MQTT 5.0.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;

use super::user::Identity;

/// A SASL mechanism.
pub trait Method: Send + Sync + fmt::Debug {
    /// The mechanism's name, for example `SCRAM-SHA-256`.
    fn name(&self) -> &str;

    /// Begins an exchange with one client.
    fn begin(&self) -> Box<dyn Exchange>;

    /// The roles that an exchange would give this user now. `Some(None)`: the user no longer exists, or no longer has this
    /// [`Validity::Password`]. `None`: the mechanism cannot tell.
    #[doc(hidden)]
    fn roles_of(&self, _user: &str, _password: Option<u64>) -> Option<Option<BTreeSet<String>>> {
        None
    }
}

/// One client's authentication in progress.
pub trait Exchange: Send + fmt::Debug {
    /// Processes the client's next response.
    fn step(&mut self, data: Option<&[u8]>) -> Step;

    /// The user whose password the client has tried to prove, so that a failure counts against that name only.
    #[doc(hidden)]
    fn user(&self) -> Option<String> {
        None
    }

    /// For how long the login is valid, after [`Step::Accept`].
    #[doc(hidden)]
    fn validity(&self) -> Validity {
        Validity::Unlimited
    }
}

/// What limits the login that an exchange has proved.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Validity {
    /// Nothing does.
    Unlimited,
    /// It lasts while the user's password has this fingerprint, which only its mechanism can compare.
    Password(u64),
    /// It lasts until this time since 1970.
    Until(Duration),
}

/// The result of a completed exchange.
#[derive(Clone, PartialEq, Debug)]
pub enum End {
    /// The client is authenticated as this user.
    Proven(Identity),
    /// Authentication failed.
    Refuted,
    /// The client's TLS certificate decides. Without a certificate the login fails, even where guests are allowed.
    ByCertificate,
}

/// The server's reply to one response of the client.
#[derive(Clone, PartialEq, Debug)]
pub enum Step {
    /// Send this challenge and wait for the next response.
    Continue(Bytes),
    /// Authentication succeeded.
    Accept {
        /// The authenticated user.
        identity: Identity,
        /// Additional data for the client, such as the server's signature.
        data: Option<Bytes>,
    },
    /// Authentication failed.
    Refuse,
}

/// The client's side of a challenge-response mechanism, for one outgoing connection.
#[doc(hidden)]
pub trait ClientExchange: std::fmt::Debug + Send {
    /// The name of the mechanism, such as `SCRAM-SHA-256`.
    fn name(&self) -> &str;

    /// The initial response for `None`. Otherwise the response to a challenge, or to the data of a successful outcome.
    ///
    /// # Errors
    /// Why the server's message is not acceptable.
    fn respond(&mut self, challenge: Option<&[u8]>) -> Result<Vec<u8>, String>;

    /// Whether the server has proved what the mechanism requires of it.
    fn is_complete(&self) -> bool;
}
