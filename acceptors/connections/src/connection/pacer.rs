// SPDX-License-Identifier: Apache-2.0
//! Holds a connection's commands back while its user is over its rate. It has no clock or socket.
//!
//! A held send is not answered, and neither is a request for credit behind it. That slows a producer by its protocol's own flow
//! control. One that has none is stopped by the bound on the held commands, beyond which its socket is not read.
//!
//! The engine's blocking would not do, because it accepts all that is in flight.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use hind_engine::engine::command_size;
use hind_model::command::{
    ClientSessionCommand, Command, ConsumerCommand, SessionCommand, UploadCommand,
};
use hind_model::event::Event;
use hind_model::id::{ConsumerId, SessionId};
use hind_model::time::{Instant, Now};

use super::senders::{Senders, send_of};
use crate::rate_limits::{Cost, Meter, RateLimits};

/// From this many bytes of held commands on, the socket is not read.
const HELD_MAX: u64 = 512 << 10;
/// A connection reserves this much of its user's rate at a time, and at least one message. So connections take turns.
const SLICE: Duration = Duration::from_millis(5);
/// While commands are held, the pacer runs at least this often, and so notices changed limits.
pub(super) const TICK: Duration = Duration::from_secs(1);
/// How long commands stay held after an MQTT client has connected again. The engine ends the old session after 1 s.
const TAKEOVER_GRACE: Duration = Duration::from_millis(500);
/// The least credit of a limited producer, in messages.
const CREDIT_MIN: u64 = 10;
/// The size of a message by which a limit of bytes is converted to credit.
const CREDIT_BYTES: u64 = 1_024;

/// Applies the rate limits to the commands of one connection.
///
/// *Invariants*: every command is passed on exactly once; they keep their order, except for those that [`may_overtake`].
#[derive(Debug, Default)]
pub(super) struct Pacer {
    /// The generation of the limits under which commands need not pass through the pacer; 0 if they must.
    bypassed_at: u64,
    /// The logins whose session has not been opened yet.
    logins: u32,
    /// Commands are held, and the connection's timer does not know the deadline yet.
    pub needs_alarm: bool,
    senders: Senders,
    /// `None` while the pacer is bypassed.
    held: Option<Box<Held>>,
}

#[derive(Debug, Default)]
struct Held {
    /// That of the limits from which the meters come.
    generation: u64,
    /// The commands that are paid for, and are passed on at `due`.
    reserved: Vec<Command>,
    due: Instant,
    /// Those behind them.
    waiting: VecDeque<Command>,
    /// The size of both.
    bytes: u64,
    /// How many of them each consumer has.
    consumers: BTreeMap<ConsumerId, usize>,
    /// The open sessions, as far as they were seen.
    sessions: BTreeSet<SessionId>,
    last_pass: Instant,
    /// When all commands are passed on, whatever the rate.
    flushed_at: Option<Instant>,
    /// The limit of credit that the machine has been given.
    credit: Option<u32>,
    /// A session was opened or the limits have changed since.
    is_credit_stale: bool,
}

impl Pacer {
    #[inline]
    pub fn is_bypassed(&self, limits: &RateLimits) -> bool {
        self.bypassed_at == limits.generation()
    }

    /// Makes the pacer look for the session that follows a login.
    pub fn expect_session(&mut self) {
        self.bypassed_at = 0;
        self.logins = self.logins.saturating_add(1);
    }

    #[inline]
    pub fn is_holding(&self) -> bool {
        self.held
            .as_ref()
            .is_some_and(|held| !held.reserved.is_empty())
    }

    /// Whether the socket must not be read.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.held
            .as_ref()
            .is_some_and(|held| held.bytes >= HELD_MAX)
    }

    /// When [`pass`](Self::pass) must be called at the latest.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        let held = self.held.as_ref().filter(|it| !it.reserved.is_empty())?;
        let next = held.due.min(held.last_pass.after(TICK));
        Some(held.flushed_at.map_or(next, |at| at.min(next)))
    }

    /// Takes new commands, and returns those that the node may have now. `limit_credit` is called if the limit of producer
    /// credit changes.
    pub fn pass(
        &mut self,
        commands: Vec<Command>,
        limits: &RateLimits,
        now: Now,
        limit_credit: impl FnOnce(Option<u32>),
    ) -> Vec<Command> {
        let (mut held, mut ready) = (self.held.take().unwrap_or_default(), Vec::new());
        let generation = limits.generation();
        if std::mem::replace(&mut held.generation, generation) != generation {
            let before = self.senders.any_meter().map(|it| it.rate);
            self.senders.find_meters(limits, now.monotonic);
            if self.senders.any_meter().map(|it| it.rate) != before {
                held.due = now.monotonic;
            }
            held.is_credit_stale = true;
        }
        held.last_pass = now.monotonic;
        for command in commands {
            match may_overtake(&command, &held.consumers) && !held.reserved.is_empty() {
                true => ready.push(command),
                false => held.push(command),
            }
        }
        self.release(&mut held, limits, now, &mut ready);
        if std::mem::take(&mut held.is_credit_stale) {
            let credit = self.senders.any_meter().map(|it| credit_of(it));
            if std::mem::replace(&mut held.credit, credit) != credit {
                limit_credit(credit);
            }
        }
        self.needs_alarm = !held.reserved.is_empty();
        match !self.needs_alarm && self.logins == 0 && self.senders.is_unlimited() {
            true => self.bypassed_at = generation,
            false => (self.bypassed_at, self.held) = (0, Some(held)),
        }
        ready
    }

    /// Moves the commands that are due to `ready`, and reserves the rate for the next.
    fn release(
        &mut self,
        held: &mut Held,
        limits: &RateLimits,
        now: Now,
        ready: &mut Vec<Command>,
    ) {
        let was_holding = !held.reserved.is_empty();
        let is_flushed = held.flushed_at.is_some_and(|at| at <= now.monotonic);
        while held.reserved.is_empty() || held.due <= now.monotonic || is_flushed {
            held.release(ready);
            let Some((meter, cost)) = self.next_slice(held, limits, now.monotonic, ready) else {
                return;
            };
            if is_flushed {
                continue;
            }
            held.due = meter.reserve(cost, now.monotonic);
            if was_holding || held.due > now.monotonic {
                let address = held.reserved.iter().find_map(address_of);
                limits.note_delay(&meter, cost.messages, address, held.due, now);
            }
        }
    }

    /// Moves the next [`SLICE`] of one user from `waiting` to `reserved`, and the free commands before it to `ready`.
    fn next_slice(
        &mut self,
        held: &mut Held,
        limits: &RateLimits,
        now: Instant,
        ready: &mut Vec<Command>,
    ) -> Option<(Arc<Meter>, Cost)> {
        let mut slice: Option<(Arc<Meter>, Cost)> = None;
        while let Some(command) = held.waiting.pop_front() {
            match (self.senders.charge(&command, limits), &mut slice) {
                (None, _) => {}
                (Some((meter, cost)), None) => slice = Some((Arc::clone(meter), cost)),
                (Some((meter, cost)), Some((first, sum)))
                    if Arc::ptr_eq(meter, first) && meter.time_of(*sum + cost) <= SLICE =>
                {
                    *sum = *sum + cost;
                }
                (Some(_), Some(_)) => {
                    held.waiting.push_front(command);
                    break;
                }
            }
            self.senders.observe(&command, limits, now);
            match &command {
                Command::Session(id, SessionCommand::Open { .. }) => {
                    self.logins = self.logins.saturating_sub(1);
                    held.sessions.insert(*id);
                    held.is_credit_stale = true;
                }
                Command::Session(id, SessionCommand::Close(_) | SessionCommand::Lose) => {
                    held.sessions.remove(id);
                }
                _ => {}
            }
            held.reserved.push(command);
            if slice.is_none() {
                held.release(ready);
            }
        }
        slice
    }

    /// Ends the wait if the broker stops, or closes the connection for another one. Holding on would lose or reorder messages.
    pub fn notice(&mut self, events: &VecDeque<Event>, now: Instant) {
        let Some(held) = &mut self.held else { return };
        let ends = events.iter().filter_map(|event| match event {
            Event::Stopping => Some(now),
            Event::TakenOver => Some(now.after(TAKEOVER_GRACE)),
            _ => None,
        });
        held.flushed_at = ends.chain(held.flushed_at).min();
    }

    /// The commands that end deliveries to a client that has gone while its sends are held. Empty the second time.
    pub fn stop_consumers(&mut self) -> Vec<Command> {
        let sessions = self
            .held
            .as_mut()
            .map(|it| std::mem::take(&mut it.sessions));
        let stop = |id| Command::Session(id, SessionCommand::Stop(None));
        sessions.into_iter().flatten().map(stop).collect()
    }

    /// Takes all held commands, whatever the rate.
    pub fn flush(&mut self) -> Vec<Command> {
        let mut held = self.held.take().unwrap_or_default();
        held.reserved.extend(held.waiting);
        held.reserved
    }
}

impl Held {
    fn push(&mut self, command: Command) {
        self.bytes += command_size(&command);
        if let Command::Consumer(id, _) | Command::Terminus(id, _) = &command {
            *self.consumers.entry(*id).or_default() += 1;
        }
        // A session that is older than the limit.
        if let Some((session, _)) = send_of(&command).filter(|_| self.sessions.is_empty()) {
            self.sessions.insert(session);
        }
        self.waiting.push_back(command);
    }

    fn release(&mut self, ready: &mut Vec<Command>) {
        for command in &self.reserved {
            self.bytes -= command_size(command);
            if let Command::Consumer(id, _) | Command::Terminus(id, _) = command
                && let Some(count) = self.consumers.get_mut(id)
            {
                *count -= 1;
                if *count == 0 {
                    self.consumers.remove(id);
                }
            }
        }
        ready.append(&mut self.reserved);
    }
}

/// Whether a command only keeps a consumer running. It has no reply, because replies must keep their order, and is in no
/// transaction.
fn may_overtake(command: &Command, held: &BTreeMap<ConsumerId, usize>) -> bool {
    match command {
        Command::Consumer(id, _) if held.contains_key(id) => false,
        Command::Consumer(_, ConsumerCommand::Settle(settle)) => {
            settle.ticket.is_none() && settle.transaction.is_none()
        }
        Command::Consumer(_, ConsumerCommand::Credit(_) | ConsumerCommand::SetCredit(_))
        | Command::ClientSession(
            _,
            ClientSessionCommand::Acknowledge(_, None) | ClientSessionCommand::Complete(_),
        )
        | Command::Download(..) => true,
        _ => false,
    }
}

fn address_of(command: &Command) -> Option<&Arc<str>> {
    match command {
        Command::Upload(_, UploadCommand::Begin(begin)) => Some(&begin.address),
        _ => send_of(command).map(|(_, send)| &send.message.address),
    }
}

/// About one second of the rate, in messages.
fn credit_of(meter: &Meter) -> u32 {
    let by_bytes = meter.rate.bytes.map(|it| it.get() / CREDIT_BYTES);
    let least = meter
        .rate
        .messages
        .map(u64::from)
        .into_iter()
        .chain(by_bytes)
        .min();
    u32::try_from(least.unwrap_or(u64::MAX).max(CREDIT_MIN)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests;
