// SPDX-License-Identifier: Apache-2.0
//! What a protocol machine and a connection router exchange about a client that has logged in.

use std::mem;
use std::sync::Arc;

use super::Outbound;
use crate::ha::connector::Connector;
use crate::security::user::Identity;
use crate::time::Now;

/// A protocol machine whose clients a connection router can redirect.
pub trait Routable {
    /// From now on the machine opens no session before [`Routable::routed`].
    fn enable_routing(&mut self);

    /// The client that waits for a verdict, if there is one.
    fn arrival(&self) -> Option<Arrival<'_>>;

    /// Handles the verdict of the router of this name. After a redirect, the caller closes the connection if the client does not.
    fn routed(&mut self, now: Now, router: &str, verdict: &Verdict, out: &mut Outbound);
}

/// A client that has logged in and has no session yet.
#[derive(Clone, Copy, Debug)]
pub struct Arrival<'a> {
    /// Its user.
    pub identity: &'a Identity,
    /// The client id that it has sent.
    pub client_id: Option<&'a str>,
}

/// Where a router sends a client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// This broker serves it.
    Local,
    /// Another broker serves it.
    Redirect(Arc<Target>),
    /// Its key belongs to another broker, and the router has no pool that could name one.
    Rejected,
    /// The pool has too few ready targets. A later attempt may succeed.
    NotReady,
}

/// Another broker of a router's pool.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    /// Its node id.
    pub node_id: Arc<str>,
    /// How clients reach it.
    pub connector: Connector,
}

impl Target {
    /// Its `host:port`.
    pub fn address(&self) -> String {
        crate::topology::address(&self.connector.host, self.connector.port)
    }
}

impl Verdict {
    /// The text for a client, in the words of Artemis's AMQP errors.
    pub fn text(&self, router: &str) -> String {
        let outcome = match self {
            Self::Local => "accepted this connection".to_owned(),
            Self::Redirect(to) => format!("redirected this connection to {}", to.address()),
            Self::Rejected => "rejected this connection".to_owned(),
            Self::NotReady => "is not ready".to_owned(),
        };
        format!("Connection router {router} {outcome}")
    }
}

/// A machine's part in routing: it keeps the user of a login until the verdict.
#[derive(Debug, Default)]
pub enum Routing {
    /// The acceptor has no router.
    #[default]
    Off,
    /// Ended by a login.
    AwaitingLogin,
    /// Ended by the verdict.
    AwaitingVerdict(Box<Identity>),
}

impl Routing {
    /// Returns the user of a login at once, unless a router must decide first.
    pub fn admit(&mut self, identity: Identity) -> Option<Identity> {
        if matches!(self, Self::Off) {
            return Some(identity);
        }
        *self = Self::AwaitingVerdict(Box::new(identity));
        None
    }

    /// The user that waits for a verdict.
    pub fn waiting(&self) -> Option<&Identity> {
        match self {
            Self::AwaitingVerdict(identity) => Some(identity),
            Self::Off | Self::AwaitingLogin => None,
        }
    }

    /// Ends the wait, and returns its user.
    pub fn take(&mut self) -> Option<Identity> {
        match mem::replace(self, Self::AwaitingLogin) {
            Self::AwaitingVerdict(identity) => Some(*identity),
            other => {
                *self = other;
                None
            }
        }
    }
}
