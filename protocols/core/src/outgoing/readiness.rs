// SPDX-License-Identifier: Apache-2.0
//! The probe with which a connection router checks a broker of its pool, by management requests as Artemis does.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::json::Json;
use hind_model::outgoing::{OutgoingId, Timeouts};
use hind_model::protocol::{Close, Outbound};
use hind_model::security::user::Credentials;
use hind_model::time::{Instant, Now};

use super::link::{Context, failed, refusal_text};
use super::scale_down::management::{Management, Purpose};
use crate::client::{Client, Incoming, Role, SessionOptions};

/// The start of a probe's client id. The routers of Hind and Artemis do not redirect such a client.
pub const CLIENT_ID_PREFIX: &str = "$.artemis.internal.router.client.";
/// How long a broker may take to accept the connection, and for each reply.
pub const TIMEOUT: Duration = Duration::from_secs(3);

const TIMEOUTS: Timeouts = Timeouts {
    check_period: Duration::from_secs(20),
    connection_ttl: Some(Duration::from_secs(60)),
    call_timeout: TIMEOUT,
};
const FRAME_BYTES_MAX: usize = 1024 * 1024;
const ACTIVE: &str = "Active";
const CONNECTION_COUNT: &str = "ConnectionCount";

/// The settings of a [`ReadinessProbe`].
#[derive(Clone, Debug)]
pub struct ProbeOptions {
    /// The user, who needs the permissions for management by messages.
    pub credentials: Credentials,
    /// The management address of the other broker.
    pub management_address: Arc<str>,
    /// The pause between two checks.
    pub period: Duration,
    /// Each check also reads the number of connections.
    pub counts_connections: bool,
}

/// The result of a check that has found the broker active.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Readiness {
    /// Its node id.
    pub node_id: Arc<str>,
    /// Its connections; 0 if they are not counted.
    pub connections: u64,
}

/// The state machine of one connection that checks a broker periodically.
///
/// [`receive`](Self::receive) handles bytes, and [`expire`](Self::expire) the [`deadline`](Self::deadline). After an error,
/// which is the reason why the broker is not ready, the owner closes the connection.
#[derive(Debug)]
pub struct ReadinessProbe {
    options: ProbeOptions,
    /// Names the session and its reply queue.
    unique: String,
    client: Client,
    /// `None` until the topology has shown the broker's version.
    management: Option<Management>,
    node_id: Arc<str>,
    state: State,
}

#[derive(Clone, Copy, Debug)]
enum State {
    /// Ended by the session. The client keeps the time limits.
    Opening,
    /// Ended by the last reply, or by a failure at this time.
    AwaitingReplies(Instant),
    /// Ended by the next check at this time.
    Idle(Instant),
}

impl ReadinessProbe {
    /// The probe for a socket that has just connected. `unique` must differ from that of every other probe.
    pub fn new(options: ProbeOptions, unique: String, now: Now, out: &mut Outbound) -> Self {
        // A passive Hind would relay any other role to its active peer, and so seem ready.
        let role = Role::Member;
        Self {
            client: Client::connect_as(
                role,
                Some(&options.credentials),
                TIMEOUTS,
                FRAME_BYTES_MAX,
                now.monotonic,
                &mut out.bytes,
            ),
            options,
            unique,
            management: None,
            node_id: "".into(),
            state: State::Opening,
        }
    }

    /// Handles the broker's bytes, and returns the result of a check that they complete.
    ///
    /// # Errors
    /// The broker refuses the probe, is not active, or breaks the protocol.
    pub fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<Option<Readiness>, String> {
        let mut readiness = None;
        loop {
            let next = self.client.next(now.monotonic, input);
            let Some(incoming) = next.map_err(|failure| failure.to_string())? else {
                return Ok(readiness);
            };
            readiness = match self.incoming(incoming, now, out) {
                Ok(result) => result.or(readiness),
                Err(Close::Refused(reason)) => return Err(reason),
                Err(Close::Orderly) => return Err("it is stopping or passive".to_owned()),
            };
        }
    }

    /// When [`expire`](Self::expire) must be called at the latest.
    pub fn deadline(&self) -> Instant {
        match self.state {
            State::Opening => self.client.deadline(),
            State::AwaitingReplies(due) | State::Idle(due) => due.min(self.client.deadline()),
        }
    }

    /// Sends the ping or the check that is due.
    ///
    /// # Errors
    /// A reply is overdue.
    pub fn expire(&mut self, now: Now, out: &mut Outbound) -> Result<(), String> {
        let expired = self.client.expire(now.monotonic, &mut out.bytes);
        expired.map_err(|failure| failure.to_string())?;
        match self.state {
            State::AwaitingReplies(due) if due <= now.monotonic => {
                return Err(format!(
                    "no reply to a management request within {TIMEOUT:?}"
                ));
            }
            State::Idle(due) if due <= now.monotonic => self.check(now, out),
            _ => {}
        }
        Ok(())
    }

    /// Closes the session, so that the broker logs no connection failure when the socket closes.
    pub fn close(&self, out: &mut Outbound) {
        self.client.close_sessions(&mut out.bytes);
    }

    fn incoming(
        &mut self,
        incoming: Incoming,
        now: Now,
        out: &mut Outbound,
    ) -> Result<Option<Readiness>, Close> {
        match (incoming, &mut self.management) {
            (Incoming::Connected(Ok(())), _) => self.client.subscribe(&mut out.bytes),
            (Incoming::Topology(_), None) if self.client.has_topology() => self.log_in(now, out),
            (Incoming::Session(_, Ok(())), Some(management)) => {
                management.open(&mut context(&mut self.client, now, out));
                self.check(now, out);
            }
            (Incoming::Delivery(_, packet, size), Some(management)) => {
                let cx = &mut context(&mut self.client, now, out);
                let (purpose, value) = management.receive(&packet, size, cx)?;
                return self.answered(&purpose, &value, now);
            }
            (
                Incoming::Connected(Err(refusal))
                | Incoming::Session(_, Err(refusal))
                | Incoming::Reply(_, Err(refusal))
                | Incoming::Outcome(.., Err(refusal)),
                _,
            ) => return Err(failed(refusal_text(&refusal))),
            (Incoming::ConsumerClosed, _) => return Err(failed("it closed the probe's consumer")),
            (Incoming::Disconnect(_), _) => return Err(Close::Orderly),
            _ => {}
        }
        Ok(None)
    }

    fn log_in(&mut self, now: Now, out: &mut Outbound) {
        let options = SessionOptions {
            name: self.unique.clone(),
            credentials: self.options.credentials.clone(),
            client_id: Some(format!("{CLIENT_ID_PREFIX}{}", self.unique)),
            is_transacted: false,
            pre_acknowledge: true,
            large_message_size_min: u64::MAX,
        };
        let session = (self.client).create_session(options, now.monotonic, &mut out.bytes);
        let address = Arc::clone(&self.options.management_address);
        self.management = Some(Management::new(session, address, &self.unique));
    }

    fn check(&mut self, now: Now, out: &mut Outbound) {
        let management = self.management.as_mut().expect("the session is open");
        let cx = &mut context(&mut self.client, now, out);
        management.read_attribute(ACTIVE, cx);
        if self.options.counts_connections {
            management.read_attribute(CONNECTION_COUNT, cx);
        }
        self.state = State::AwaitingReplies(now.monotonic.after(TIMEOUT));
    }

    fn answered(
        &mut self,
        purpose: &Purpose,
        value: &Json,
        now: Now,
    ) -> Result<Option<Readiness>, Close> {
        /// Far longer than a UUID. Node ids are stored in the cache.
        const NODE_ID_MAX: usize = 256;
        let connections = match (purpose, value) {
            (Purpose::NodeId, _) => {
                let id = value.as_text().filter(|id| id.len() <= NODE_ID_MAX);
                self.node_id = id.ok_or_else(|| failed("its node id is invalid"))?.into();
                return Ok(None);
            }
            (Purpose::Attribute(ACTIVE), Json::Flag(true)) => match self.options.counts_connections
            {
                true => return Ok(None),
                false => 0,
            },
            (Purpose::Attribute(ACTIVE), _) => return Err(failed("it is not active")),
            (_, count) => (count.as_number().and_then(|it| u64::try_from(it).ok()))
                .ok_or_else(|| failed("its connection count is not a number"))?,
        };
        self.state = State::Idle(now.monotonic.after(self.options.period));
        Ok(Some(Readiness {
            node_id: Arc::clone(&self.node_id),
            connections,
        }))
    }
}

/// A probe reports nothing to the node, so its id is not used.
fn context<'a>(client: &'a mut Client, now: Now, out: &'a mut Outbound) -> Context<'a> {
    Context {
        id: OutgoingId::Node(0),
        client,
        now,
        out,
    }
}
