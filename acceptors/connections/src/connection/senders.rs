// SPDX-License-Identifier: Apache-2.0
//! Which user's rate pays for a command of a connection.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::command::{Command, Send, SessionCommand, UploadCommand};
use hind_model::id::{SessionId, UploadId};
use hind_model::security::user::Identity;
use hind_model::terminus::TerminusCommand;
use hind_model::time::Instant;

use crate::rate_limits::{Cost, Meter, RateLimits};

/// The users of a connection's sessions. Only Core and pooled OpenWire connections can have several.
#[derive(Debug, Default)]
pub(super) struct Senders {
    /// The user of the first session, and of all that are not among `others`.
    first: Option<Sender>,
    others: Option<Box<Others>>,
}

#[derive(Debug, Default)]
struct Others {
    sessions: BTreeMap<SessionId, Sender>,
    uploads: BTreeMap<UploadId, SessionId>,
}

#[derive(Debug)]
struct Sender {
    user: Arc<str>,
    /// `None` for a cluster member, which has no limit.
    roles: Option<Arc<BTreeSet<String>>>,
    meter: Option<Arc<Meter>>,
}

impl Sender {
    fn find_meter(&mut self, limits: &RateLimits, now: Instant) {
        self.meter = (self.roles.as_ref()).and_then(|roles| limits.meter(&self.user, roles, now));
    }
}

/// The session and the message of a send.
pub(super) fn send_of(command: &Command) -> Option<(SessionId, &Send)> {
    match command {
        Command::Send(session, send) => Some((*session, send)),
        Command::Terminus(_, TerminusCommand::Send(session, _, send)) => Some((*session, send)),
        _ => None,
    }
}

impl Senders {
    /// Whether the connection has one user, and that has no limit.
    pub fn is_unlimited(&self) -> bool {
        self.others.is_none() && self.first.as_ref().is_some_and(|it| it.meter.is_none())
    }

    /// The meter of one of the limited users.
    pub fn any_meter(&self) -> Option<&Arc<Meter>> {
        let others = self.others.iter().flat_map(|it| it.sessions.values());
        self.first
            .iter()
            .chain(others)
            .find_map(|it| it.meter.as_ref())
    }

    /// Applies changed limits.
    pub fn find_meters(&mut self, limits: &RateLimits, now: Instant) {
        let others = self
            .others
            .iter_mut()
            .flat_map(|it| it.sessions.values_mut());
        for sender in self.first.iter_mut().chain(others) {
            sender.find_meter(limits, now);
        }
    }

    /// Who pays for a command, and how much; `None` if it is free. The body of a large message is paid as it is uploaded.
    pub fn charge(&self, command: &Command, limits: &RateLimits) -> Option<(&Arc<Meter>, Cost)> {
        let others = self.others.as_deref();
        let (session, messages, bytes) = match command {
            Command::Upload(id, UploadCommand::Append(chunk)) => (
                others.and_then(|it| it.uploads.get(id).copied()),
                0,
                chunk.len() as u64,
            ),
            _ => {
                let (session, send) =
                    send_of(command).filter(|it| !limits.is_free(&it.1.message.address))?;
                (Some(session), 1, send.message.size())
            }
        };
        let other = others
            .zip(session)
            .and_then(|(it, session)| it.sessions.get(&session));
        let meter = other.or(self.first.as_ref())?.meter.as_ref()?;
        Some((meter, Cost { messages, bytes }))
    }

    /// Follows the sessions and uploads. It must get the commands in their order.
    pub fn observe(&mut self, command: &Command, limits: &RateLimits, now: Instant) {
        if let Command::Session(id, SessionCommand::Open { identity, .. }) = command {
            return self.open(*id, identity, limits, now);
        }
        let Some(others) = &mut self.others else {
            return;
        };
        match command {
            Command::Session(id, SessionCommand::Close(_) | SessionCommand::Lose) => {
                others.sessions.remove(id);
                others.uploads.retain(|_, session| session != id);
                if others.sessions.is_empty() {
                    self.others = None;
                }
            }
            Command::Upload(id, UploadCommand::Begin(begin)) => {
                others.uploads.insert(*id, begin.session);
            }
            Command::Upload(id, UploadCommand::End { .. } | UploadCommand::Abort) => {
                others.uploads.remove(id);
            }
            _ => {}
        }
    }

    fn open(&mut self, session: SessionId, identity: &Identity, limits: &RateLimits, now: Instant) {
        let mut sender = Sender {
            user: Arc::clone(&identity.user),
            roles: (!identity.is_member).then(|| Arc::clone(&identity.roles)),
            meter: None,
        };
        if (self.first.as_ref())
            .is_some_and(|it| it.user == sender.user && it.roles == sender.roles)
        {
            return;
        }
        sender.find_meter(limits, now);
        match self.first {
            None => self.first = Some(sender),
            Some(_) => drop(
                self.others
                    .get_or_insert_default()
                    .sessions
                    .insert(session, sender),
            ),
        }
    }
}
