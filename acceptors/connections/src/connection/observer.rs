// SPDX-License-Identifier: Apache-2.0
//! Reports the refusals and the end of a connection to the node, for `hind why`. It reads the commands and events of the protocol
//! machine, and so serves all protocols.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::management::client_events::{
    ClientEvent, ClientFacts, Reason, TOO_SLOW, kept_name,
};
use hind_engine::management::facts::{ConnectionFacts, Traffic};
use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::ConnectionId;
use hind_model::protocol::Login;
use hind_model::time::Instant;

use super::{End, SharedContext};
use crate::runtime::mailbox::Mailbox;
use crate::token;

/// A connection reports the same reason again only after this time, because each of its messages may be refused.
const PAUSE: Duration = Duration::from_secs(1);

/// What a connection knows of its client.
#[derive(Debug)]
pub(super) struct Observer {
    pub client: ClientFacts,
    /// The machine has reported a protocol error.
    pub has_violated: bool,
    /// The open sessions; `None` before the first.
    sessions: Option<u32>,
    awaits_login: bool,
    /// The reason for the connection's end has been reported.
    is_explained: bool,
    last: Option<(Reason, Instant)>,
    traffic: Arc<Traffic>,
}

impl Observer {
    pub fn new(id: ConnectionId, facts: &ConnectionFacts, mailbox: &Mailbox) -> Self {
        Self {
            client: ClientFacts {
                connection: Some(id),
                protocol: facts.protocol,
                remote: facts.remote,
                port: facts.local.map_or(0, |it| it.port()),
                ..ClientFacts::default()
            },
            has_violated: false,
            sessions: None,
            awaits_login: false,
            is_explained: false,
            last: None,
            traffic: Arc::clone(&mailbox.traffic),
        }
    }

    pub fn login(&mut self, login: &Login, client_id: Option<&str>) {
        let user = login.credentials.user.as_deref();
        self.client.user = user.and_then(|it| kept_name(&token::redacted(it).into()));
        self.name(
            login
                .takes_over
                .clone()
                .or(client_id.map(Arc::from))
                .as_ref(),
        );
        self.awaits_login = true;
    }

    fn name(&mut self, client_id: Option<&Arc<str>>) {
        self.client.client_id = client_id
            .and_then(kept_name)
            .or(self.client.client_id.take());
    }

    #[inline]
    pub fn commands(&mut self, commands: &[Command]) {
        for command in commands {
            if let Command::Session(_, command) = command {
                self.session_command(command);
            }
        }
    }

    fn session_command(&mut self, command: &SessionCommand) {
        match command {
            SessionCommand::Open { client_id, .. } => {
                self.sessions = Some(self.sessions.unwrap_or(0).saturating_add(1));
                self.name(client_id.as_ref());
            }
            SessionCommand::Close(_) => {
                self.sessions = self.sessions.map(|it| it.saturating_sub(1))
            }
            SessionCommand::Metadata(it) if &*it.key == "jms-client-id" => {
                self.name(Some(&it.value))
            }
            _ => {}
        }
    }

    /// Whether [`Observer::event`] needs this event.
    #[inline]
    pub const fn wants(event: &Event) -> bool {
        matches!(
            event,
            Event::LoggedIn(..)
                | Event::Refused(..)
                | Event::Detached(..)
                | Event::TakenOver
                | Event::Dismissed(_)
                | Event::Stopping
        )
    }

    /// `has_closed`: the machine has answered the event by closing the connection.
    #[cold]
    pub fn event(&mut self, event: &Event, has_closed: bool, context: &SharedContext) {
        match event {
            Event::LoggedIn(_, identity) => {
                self.client.user = kept_name(&identity.user);
                (self.awaits_login, self.is_explained) = (false, false);
            }
            // The engine has recorded the end of the login.
            Event::Detached(_, Refusal::NotAuthenticated { .. }) => {
                self.note_end(Reason::LoginEnded);
                self.is_explained = true;
            }
            Event::Refused(_, refusal) | Event::Detached(_, refusal) => {
                self.refused(refusal, has_closed, context)
            }
            Event::TakenOver => self.conclude(Reason::TakenOver, "", context),
            Event::Dismissed(TOO_SLOW) => self.conclude(Reason::SlowConsumer, "", context),
            Event::Dismissed(why) => self.conclude(Reason::Dismissed, why, context),
            Event::Stopping => {
                let why = "the broker or the acceptor has stopped, or the client has replaced the connection";
                self.conclude(Reason::Dismissed, why, context);
            }
            _ => {}
        }
    }

    fn refused(&mut self, refusal: &Refusal, has_closed: bool, context: &SharedContext) {
        let reason = match refusal {
            Refusal::NotAuthenticated { .. } if self.awaits_login => Reason::LoginRefused,
            Refusal::NotAuthenticated { .. } => Reason::LoginEnded,
            Refusal::LoginUnavailable(_) => Reason::LoginUnavailable,
            Refusal::SessionLimit { user, .. } => {
                self.client.user = kept_name(user);
                Reason::SessionLimit
            }
            Refusal::ClientIdInUse(_) | Refusal::MetadataInUse(_) => Reason::ClientIdInUse,
            Refusal::NotOwner(_) => Reason::NotOwner,
            Refusal::NotAuthorized { .. } => Reason::Denied,
            Refusal::AddressMissing(_)
            | Refusal::QueueMissing(_)
            | Refusal::AddressFull(_)
            | Refusal::RoutingTypeMismatch(_) => Reason::DestinationRefused,
            // Healthy clients get these. If one closes the connection, that is reported.
            Refusal::QueueExists(_)
            | Refusal::QueueInUse(_)
            | Refusal::DuplicateId(_)
            | Refusal::LinkStolen
            | Refusal::Xa(_)
            | Refusal::Incomplete
            | Refusal::Unknown(_)
            | Refusal::Stopping => return,
            _ => Reason::RequestRefused,
        };
        let now = context.clock.monotonic();
        if has_closed {
            self.note_end(reason);
        }
        if has_closed
            || self
                .last
                .is_none_or(|(last, at)| last != reason || now.since(at) >= PAUSE)
        {
            self.last = Some((reason, now));
            let detail = match refusal {
                // Its text only repeats the user.
                Refusal::NotAuthenticated { subject: None, .. } => String::new(),
                _ if has_closed => format!("the connection was closed with {refusal}"),
                _ => refusal.to_string(),
            };
            self.report(reason, &detail, context);
        }
        self.is_explained |=
            has_closed || self.sessions.is_none() || reason == Reason::ClientIdInUse;
    }

    /// `sent` is the error after which the machine was waiting for the client to close.
    pub fn end(&mut self, end: &End, sent: Option<&str>, context: &SharedContext) {
        let (reason, detail) = match (end, sent) {
            (End::Refused(why), _) => (self.reason_of(why), why.clone()),
            (_, Some(why)) => (self.reason_of(why), why.to_owned()),
            (End::Violation(it), _) => (self.reason_of(&it.detail), it.to_string()),
            (End::HandshakeTimeout(_), _) => (Reason::HandshakeTimeout, String::new()),
            (End::Panicked, _) => (
                Reason::Failed,
                "an internal error of the broker; see its log".to_owned(),
            ),
            (End::Gone(error), _) if self.sessions > Some(0) => (
                Reason::Lost,
                error.as_ref().map(ToString::to_string).unwrap_or_default(),
            ),
            (End::Gone(_) | End::Orderly, _) if self.sessions.is_some() => {
                (Reason::Left, String::new())
            }
            // A health check, or a socket that another connection continues.
            (End::Gone(_) | End::Orderly | End::Moved, _) => {
                self.is_explained = true;
                return;
            }
        };
        self.conclude(reason, &detail, context);
    }

    /// The connection is dropped. Without an [`End`], its acceptor has done that.
    pub fn dropped(&mut self, context: &SharedContext) {
        if self.sessions.is_some() {
            self.conclude(
                Reason::Dismissed,
                "its acceptor was stopped, changed or removed",
                context,
            );
        }
    }

    /// A machine closes with a text only.
    fn reason_of(&self, why: &str) -> Reason {
        // An acceptor with one protocol passes any first bytes to that protocol.
        if self.has_violated && self.sessions.is_none() && !self.awaits_login {
            Reason::WrongProtocol
        } else if self.has_violated {
            Reason::Violation
        } else if why.contains("AMQ229014") || why.starts_with("keep-alive timeout") {
            Reason::TimedOut
        } else if why.starts_with("the token of user") {
            Reason::LoginEnded
        } else if why.contains("redirected this connection") {
            Reason::Dismissed
        } else {
            Reason::Failed
        }
    }

    fn conclude(&mut self, reason: Reason, detail: &str, context: &SharedContext) {
        if !std::mem::replace(&mut self.is_explained, true) {
            self.note_end(reason);
            self.report(reason, detail, context);
        }
    }

    /// With EMQX's words.
    fn note_end(&self, reason: Reason) {
        self.traffic.note_end(match reason {
            Reason::Left => "normal",
            Reason::Lost => "tcp_closed",
            Reason::TakenOver => "takenover",
            Reason::TimedOut => "keepalive_timeout",
            Reason::Dismissed | Reason::SlowConsumer => "kicked",
            Reason::Denied | Reason::NotOwner | Reason::LoginEnded => "not_authorized",
            Reason::Violation => "protocol_error",
            _ => "internal_error",
        });
    }

    fn report(&self, reason: Reason, detail: &str, context: &SharedContext) {
        if self.client.protocol != ConnectionFacts::OUTGOING {
            context.report(ClientEvent::new(
                self.client.clone(),
                reason,
                detail,
                context.clock.now(),
            ));
        }
    }
}
