// SPDX-License-Identifier: Apache-2.0
//! Commands that wait for a later turn, because the work budget has ended or their connection waits for a job.

use std::collections::VecDeque;

use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ClientSessionCommand, Command, ResourceCommand, UploadCommand};
use hind_model::id::{ConnectionId, SessionId, Ticket};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::terminus::TerminusCommand;

use super::Engine;
use super::pending_closes::{PendingCloses, Scope};
use crate::clients::Clients;
use crate::keys::SessionKey;
use crate::store::Store;
use crate::turn::Turn;

/// Above this many bytes of deferred commands, the host stops reading from a connection until half of them are done.
const THROTTLE_BYTES: u64 = 256 << 10;

/// The deferred input of all connections.
///
/// *Invariants*: a connection's input is handled in order; `bytes` is the sum over `by_client`.
#[derive(Debug, Default)]
pub(super) struct Deferred {
    by_client: OrderedMap<ConnectionId, Backlog>,
    /// Those of them that are not known to wait for a job, or that have consumers to stop.
    ready: OrderedSet<ConnectionId>,
    /// The sum of the budgets since the last turn without deferred input.
    paid: u64,
    /// Connections are served in turn, starting here.
    next: ConnectionId,
    bytes: u64,
    /// The connections that the host is to stop (true) or resume reading from.
    throttles: Vec<(ConnectionId, bool)>,
}

/// The deferred input of one connection, in the order of its fields.
#[derive(Debug, Default)]
struct Backlog {
    closes: PendingCloses,
    /// Its last command has exceeded the budget. It waits until [`Deferred::paid`] reaches this, and so until the tasks have caught up
    /// with what it caused.
    debt_until: u64,
    closing_session: Option<ClosingSession>,
    commands: VecDeque<Command>,
    has_disconnected: bool,
    bytes: u64,
    is_throttled: bool,
}

/// A session whose consumers are still being closed.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClosingSession {
    pub id: SessionId,
    pub lost: bool,
    pub ticket: Option<Ticket>,
}

/// About how many bytes of memory a command holds.
#[inline]
pub fn command_size(command: &Command) -> u64 {
    let content = match command {
        Command::Send(_, send) => send.message.size(),
        Command::Terminus(_, TerminusCommand::Send(_, _, send)) => send.message.size(),
        Command::Upload(_, UploadCommand::Append(bytes)) => bytes.len() as u64,
        _ => 0,
    };
    size_of::<Command>() as u64 + content
}

impl Deferred {
    /// Whether a connection's next input has to wait.
    pub fn must_wait(&self, store: &Store, clients: &Clients, client: ConnectionId) -> bool {
        store.is_exhausted() || clients.jobs_of(client) > 0 || self.by_client.contains_key(&client)
    }

    /// Whether some connection may be able to continue.
    #[inline]
    pub fn is_ready(&self, clients: &Clients) -> bool {
        !self.ready.is_empty() || clients.has_resumed()
    }

    fn backlog(&mut self, client: ConnectionId) -> &mut Backlog {
        self.by_client.entry(client).or_insert_with(|| {
            self.ready.insert(client);
            Backlog::default()
        })
    }

    /// Whether a connection's input ends with its disconnection or with an MQTT DISCONNECT.
    pub fn is_leaving(&self, client: ConnectionId) -> bool {
        let is_leave = |it: &Command| {
            matches!(
                it,
                Command::ClientSession(_, ClientSessionCommand::Leave { .. })
            )
        };
        let backlog = self.by_client.get(&client);
        backlog.is_some_and(|it| it.has_disconnected || it.commands.iter().any(is_leave))
    }

    pub fn push(&mut self, client: ConnectionId, command: Command) {
        if let Some(scope) = Scope::of(&command) {
            self.add_close(client, scope);
        }
        let size = command_size(&command);
        self.bytes += size;
        let backlog = self.backlog(client);
        backlog.bytes += size;
        backlog.commands.push_back(command);
        if backlog.bytes > THROTTLE_BYTES && !backlog.is_throttled {
            backlog.is_throttled = true;
            self.throttles.push((client, true));
        }
    }

    /// Repeats a command, before the connection's other input, because it has done only a part of its work.
    pub fn repeat(&mut self, client: ConnectionId, command: Command) {
        self.push(client, command);
        self.backlog(client).commands.rotate_right(1);
    }

    pub fn push_disconnection(&mut self, client: ConnectionId) {
        self.backlog(client).has_disconnected = true;
        self.add_close(client, Scope::Connection);
    }

    fn add_close(&mut self, client: ConnectionId, scope: Scope) {
        self.backlog(client).closes.add(scope);
        self.ready.insert(client);
    }

    pub fn continue_closing(&mut self, client: ConnectionId, session: ClosingSession) {
        self.backlog(client).closing_session = Some(session);
    }

    pub fn add_debt(&mut self, client: ConnectionId, units: u64) {
        let (paid, backlog) = (self.paid, self.backlog(client));
        backlog.debt_until = backlog.debt_until.max(paid).saturating_add(units);
    }

    /// Reduces every debt by one turn's budget.
    pub fn pay_debts(&mut self, budget: u64) {
        self.paid = if self.by_client.is_empty() {
            0
        } else {
            self.paid.saturating_add(budget)
        };
    }

    /// Discards a connection's input.
    pub fn forget(&mut self, client: ConnectionId) {
        if let Some(backlog) = self.by_client.remove(&client) {
            self.ready.remove(&client);
            self.bytes -= backlog.bytes;
            if backlog.is_throttled {
                self.throttles.push((client, false));
            }
        }
    }

    fn pop(&mut self, client: ConnectionId) -> Option<Command> {
        let backlog = self.by_client.get_mut(&client)?;
        let command = backlog.commands.pop_front()?;
        backlog.closes.note_next(&command);
        let size = command_size(&command);
        self.bytes -= size;
        backlog.bytes -= size;
        if backlog.is_throttled && backlog.bytes <= THROTTLE_BYTES / 2 {
            backlog.is_throttled = false;
            self.throttles.push((client, false));
        }
        Some(command)
    }
}

impl Engine {
    /// Bytes of the commands that wait for a later turn. The host uses it for back-pressure.
    pub fn deferred_bytes(&self) -> u64 {
        self.deferred.bytes
    }

    /// Takes the connections that the host is to stop (true) or resume reading from, in order.
    #[inline]
    pub fn take_throttles(&mut self) -> impl Iterator<Item = (ConnectionId, bool)> {
        self.deferred.throttles.drain(..)
    }

    /// The number of connections whose end has not been reported.
    pub fn connected_count(&self) -> usize {
        let backlogs = self.deferred.by_client.iter();
        let ended = backlogs
            .filter(|(id, it)| it.has_disconnected && !self.clients.role(**id).is_outgoing());
        self.client_count() - ended.count()
    }

    /// Handles deferred input. The connections share the work budget equally.
    pub(super) fn continue_deferred(&mut self, turn: &mut Turn<'_>) {
        const SHARES_MAX: usize = 64;
        while let Some(client) = self.clients.next_resumed() {
            if self.deferred.by_client.contains_key(&client) {
                self.deferred.ready.insert(client);
            }
        }
        let waiting = self.deferred.ready.len();
        let shares = waiting.clamp(1, SHARES_MAX) as u64;
        let share = self.store.work().budget().div_ceil(shares);
        for _ in 0..waiting {
            let all = &self.deferred.ready;
            let next = all.range(self.deferred.next..).next();
            let Some(&client) = next.or_else(|| all.first()) else {
                return;
            };
            if self.store.is_exhausted() {
                return;
            }
            let (left, before) = (self.store.work_mut().allow(share), self.store.work().done());
            self.deferred.next = ConnectionId(client.0.wrapping_add(1));
            self.continue_input_of(client, turn);
            if self.clients.jobs_of(client) > 0
                && self
                    .deferred
                    .by_client
                    .get(&client)
                    .is_none_or(|it| !it.closes.is_due())
            {
                self.deferred.ready.remove(&client);
            }
            let units = left.saturating_sub(self.store.work().done() - before);
            self.store.work_mut().allow(units);
        }
    }

    /// Whether the command of a closed connection would delete a subscription that its client has resumed on a later connection.
    fn is_overtaken_deletion(&mut self, client: ConnectionId, command: &Command) -> bool {
        let Command::Resource(session, ResourceCommand::DeleteQueue { queue }, _) = command else {
            return false;
        };
        let name = router!(self).resolve_queue(SessionKey::new(client, *session), queue);
        let queue = self.store.queues().named(&name);
        queue.is_some_and(|it| it.routing() == RoutingType::Multicast && it.was_used_after(client))
    }

    fn continue_input_of(&mut self, client: ConnectionId, turn: &mut Turn<'_>) {
        while let Some(backlog) = self.deferred.by_client.get_mut(&client)
            && !self.store.is_exhausted()
        {
            let has_disconnected = backlog.has_disconnected;
            if backlog.closes.is_due() {
                backlog
                    .closes
                    .stop_consumers(&mut self.store, &self.clients, client);
            } else if backlog.debt_until > self.deferred.paid || self.clients.jobs_of(client) > 0 {
                return;
            } else if let Some(session) = backlog.closing_session.take() {
                self.close_session_for_client(client, session, turn);
            } else if let Some(command) = self.deferred.pop(client) {
                if has_disconnected && self.is_overtaken_deletion(client, &command) {
                    continue;
                }
                self.execute(client, command, turn);
                if has_disconnected && self.store.mirrors().is_on() {
                    self.clients
                        .forget_mirror_waits(&mut self.store, client, turn);
                }
            } else if !has_disconnected || self.close_connection(client, turn) {
                self.deferred.forget(client);
            }
        }
    }
}
