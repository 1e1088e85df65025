// SPDX-License-Identifier: Apache-2.0
//! The connection to the target of a hand-over: which address is tried next, and whether a step is under way.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::backoff::Backoff;
use hind_model::event::Event;
use hind_model::ha::NodeId;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{Dial, Order, OutgoingId, Report, Request, Task, Timeouts};
use hind_model::scale_down::{HandOver, Step};
use hind_model::security::user::Credentials;
use hind_model::time::Instant;

use super::left_out::LeftOut;
use crate::clients::Clients;
use crate::links::bridge::Endpoint;
use crate::store::Store;
use crate::turn::Turn;

/// The attempts of bridges have lower numbers.
const FIRST_ATTEMPT: u64 = 1 << 62;
/// The pause after all addresses have failed, or the connection was lost.
const BACKOFF: Backoff = Backoff::constant(Duration::from_millis(500));
/// The most messages that are sent and not durably acknowledged; well below the default `id-cache-size`.
const IN_FLIGHT_MAX: u32 = 2_048;

const TIMEOUTS: Timeouts = Timeouts {
    check_period: Duration::from_secs(5),
    connection_ttl: Some(Duration::from_secs(30)),
    call_timeout: Duration::from_secs(10),
};

/// Numbers the attempts of all hand-overs, and holds their requests for the host.
#[derive(Debug, Default)]
pub(crate) struct Dialer {
    attempts: u64,
    requests: Vec<Request>,
}

impl Dialer {
    /// Whether the attempt with this number belongs to a hand-over, and not to a bridge.
    pub const fn has_made(number: u64) -> bool {
        number >= FIRST_ATTEMPT
    }

    pub fn has_requests(&self) -> bool {
        !self.requests.is_empty()
    }

    pub fn take_requests(&mut self) -> impl Iterator<Item = Request> {
        self.requests.drain(..)
    }
}

/// The node that takes the messages.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub node_id: Arc<str>,
    pub is_hind: bool,
    pub endpoint: Endpoint,
}

/// What the link waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LinkState {
    /// The next attempt, or its acceptance by a target.
    Down,
    /// A step.
    Idle,
    /// The end of a step.
    Busy,
}

/// A connection that is made again when it ends.
///
/// *Invariant*: all its connections lead to the same node, whose duplicate cache has the messages in doubt.
#[derive(Debug)]
pub(super) struct TargetLink {
    /// The only node that is accepted; `None`: the first other one.
    pub wanted: Option<Arc<str>>,
    pub target: Option<Target>,
    pub state: LinkState,
    pub attempt: Option<u64>,
    pub connection: Option<ConnectionId>,
    /// The address of the attempt, followed by the others of its round.
    round: VecDeque<Endpoint>,
    retry_at: Instant,
    /// The attempt has reached a node that is not the target, and must be ended.
    is_misdirected: bool,
    /// The number of connections that have ended after the target had accepted them.
    pub losses: u32,
    pub last_error: Option<String>,
    pub left_out: LeftOut,
}

impl TargetLink {
    /// A link whose first attempt begins at `start`.
    pub fn new(wanted: Option<Arc<str>>, start: Instant) -> Self {
        Self {
            wanted,
            target: None,
            state: LinkState::Down,
            attempt: None,
            connection: None,
            round: VecDeque::new(),
            retry_at: start,
            is_misdirected: false,
            losses: 0,
            last_error: None,
            left_out: LeftOut::default(),
        }
    }

    /// Whether every address has been tried, and no attempt is under way.
    pub fn is_between_rounds(&self) -> bool {
        self.round.is_empty()
    }

    /// Begins an attempt if one is due. `addresses` gives those of a new round.
    pub fn connect(
        &mut self,
        store: &Store,
        dialer: &mut Dialer,
        group_name: Option<Arc<str>>,
        addresses: impl FnOnce(Option<&Target>) -> Vec<Endpoint>,
        now: Instant,
    ) {
        if std::mem::take(&mut self.is_misdirected) {
            let hang_up = |number| Request::HangUp(OutgoingId::Engine(number));
            dialer.requests.extend(self.attempt.map(hang_up));
        }
        if self.attempt.is_some() || now < self.retry_at {
            return;
        }
        if self.round.is_empty() {
            self.last_error = self.last_error.take().filter(|_| self.target.is_some());
            for endpoint in addresses(self.target.as_ref()) {
                if self.round.iter().all(|it| it.address != endpoint.address) {
                    self.round.push_back(endpoint);
                }
            }
        }
        let Some(endpoint) = self.round.front() else {
            self.last_error = Some("no other broker is known".to_owned());
            self.retry_at = now.after(BACKOFF.pause(0));
            return;
        };
        dialer.attempts += 1;
        let number = *self.attempt.insert(FIRST_ATTEMPT + dialer.attempts);
        let user = store.settings().cluster.user.as_ref();
        dialer.requests.push(Request::Dial(Box::new(Dial {
            id: OutgoingId::Engine(number),
            address: Arc::clone(&endpoint.address),
            parameters: Arc::clone(&endpoint.parameters),
            credentials: Credentials {
                user: user.map(|it| it.name.clone()),
                password: user.map(|it| it.password.clone()),
            },
            timeouts: TIMEOUTS,
            task: Task::ScaleDown(Box::new(HandOver {
                node_id: NodeId::named(store.node_id()).unwrap_or(NodeId::NONE),
                group_name,
                management_address: Arc::clone(&store.settings().management.address),
                in_flight_max: IN_FLIGHT_MAX,
            })),
        })));
    }

    pub fn report(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        report: Report,
        turn: &mut Turn<'_>,
    ) {
        match report {
            Report::Opened => {
                self.connection = Some(from);
                // As for a bridge: message ids become duplicate ids, and earlier acknowledgements must be durable.
                store.reserve_ids_ahead(turn);
                store.wait_for_everything(from, turn);
            }
            Report::Established { node_id, is_hind } => self.established(store, node_id, is_hind),
            Report::StepDone => self.state = LinkState::Idle,
            Report::QueueRefused {
                queue,
                reason,
                is_final,
            } => self.left_out.refused(queue, reason, is_final),
            _ => {}
        }
    }

    fn established(&mut self, store: &Store, node_id: Option<Arc<str>>, is_hind: bool) {
        let is_wanted = |node: &Arc<str>| match &self.wanted {
            Some(wanted) => node == wanted,
            None => node != store.node_id(),
        };
        let (Some(node_id), Some(endpoint)) = (node_id.filter(is_wanted), self.round.front())
        else {
            self.is_misdirected = true;
            return;
        };
        self.wanted = Some(Arc::clone(&node_id));
        self.target = Some(Target {
            node_id,
            is_hind,
            endpoint: endpoint.clone(),
        });
        self.round.truncate(1);
        self.state = LinkState::Idle;
    }

    pub fn ended(&mut self, reason: &str, now: Instant) {
        let was_up = std::mem::replace(&mut self.state, LinkState::Down) != LinkState::Down;
        self.losses += u32::from(was_up);
        (self.attempt, self.connection) = (None, None);
        if let Some(endpoint) = self.round.pop_front() {
            let error = format!("{}: {reason}", endpoint.address);
            self.last_error = Some(match self.last_error.take() {
                Some(earlier) if self.target.is_none() => format!("{earlier}; {error}"),
                _ => error,
            });
        }
        if self.round.is_empty() {
            self.retry_at = now.after(BACKOFF.pause(0));
        }
    }

    /// Orders a step. The link must be idle.
    pub fn begin(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        step: Step,
        turn: &mut Turn<'_>,
    ) {
        debug_assert_eq!(self.state, LinkState::Idle);
        self.state = LinkState::Busy;
        self.order(store, clients, Order::Step(step), turn);
    }

    pub fn order(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        order: Order,
        turn: &mut Turn<'_>,
    ) {
        if let Some(connection) = self.connection {
            clients.send_event(store, connection, Event::Outgoing(Box::new(order)), turn);
        }
    }

    /// Ends the link for good. An idle connection closes its sessions first.
    pub fn close(&mut self, dialer: &mut Dialer, turn: &mut Turn<'_>) {
        if let Some(connection) = self.connection {
            turn.events.push((connection, Event::Stopping));
            self.attempt = None;
        }
        self.hang_up(dialer);
    }

    /// Ends the link for good, and at once.
    pub fn hang_up(&mut self, dialer: &mut Dialer) {
        let hang_up = |number| Request::HangUp(OutgoingId::Engine(number));
        dialer.requests.extend(self.attempt.take().map(hang_up));
        (self.state, self.connection) = (LinkState::Down, None);
    }
}
