// SPDX-License-Identifier: Apache-2.0
//! The successor relation: the order of the rules, and what follows every step.

use super::broker::{Broker, Message};
use super::history::{EPOCH_MAX, Log};
use super::identity::Host;
use super::state::{Faults, State};
use super::step::{Rule, Step};
use super::{Policy, Set};
use crate::model::Phase;
use crate::mutant::Mutant;

/// Appends every step that is enabled in `state`. The order decides which of several shortest traces is found.
pub fn append(model: &Set, state: &State, phase: Phase, out: &mut Vec<(Step, State)>) {
    for host in Host::ALL {
        let mut successors = Successors {
            model,
            state,
            host,
            own: &state[host],
            phase,
            out,
        };
        successors.process_rules();
        successors.replication_rules();
        successors.hand_over();
        match model.policy {
            Policy::Arbiter => successors.arbiter_rules(),
            Policy::Safe | Policy::Standby => {
                successors.failover_rules();
                successors.election_rules();
            }
        }
        for other in host.others() {
            successors.deliver(other);
        }
    }
}

/// The context of the rules: one state, seen from one broker.
///
/// A rule is a method that tests its guard on `state` and pushes a changed copy for each step it allows.
#[derive(Debug)]
pub struct Successors<'a> {
    pub model: &'a Set,
    pub state: &'a State,
    pub host: Host,
    pub own: &'a Broker,
    phase: Phase,
    out: &'a mut Vec<(Step, State)>,
}

impl Successors<'_> {
    pub fn has(&self, mutant: Mutant) -> bool {
        self.model.has(mutant)
    }

    /// Whether faults, operators and clients act.
    pub fn is_searching(&self) -> bool {
        self.phase == Phase::Searching
    }

    /// A copy of the state with one fault of this kind less; `None` if no such fault may happen.
    pub fn spend(&self, kind: fn(&mut Faults) -> &mut u8) -> Option<State> {
        let mut faults = self.state.faults;
        let left = kind(&mut faults);
        *left = left.checked_sub(1).filter(|_| self.is_searching())?;
        Some(State {
            faults,
            ..*self.state
        })
    }

    /// Pushes a step that changes only this broker.
    pub fn change(&mut self, rule: Rule, other: Option<Host>, change: impl FnOnce(&mut Broker)) {
        let mut next = *self.state;
        change(&mut next[self.host]);
        self.push(rule, other, next);
    }

    /// Pushes a step in which this broker enters `epoch` as sole. With an arbiter, the register says so too.
    pub fn enter(&mut self, rule: Rule, other: Option<Host>, epoch: u8) {
        if epoch <= self.epoch_max() {
            let mut next = *self.state;
            next.enter(self.host, epoch);
            if self.model.policy == Policy::Arbiter {
                next.register = self.sole_register(epoch);
            }
            self.push(rule, other, next);
        }
    }

    /// This broker's message reaches `to`, which ignores it unless its state fits.
    fn deliver(&mut self, to: Host) {
        let Some(message) = self.own.message_to(to) else {
            return;
        };
        let mut next = *self.state;
        next[self.host].outbox[to as usize] = None;
        match message {
            Message::CountedIn => self.receive_counted_in(to, &mut next),
            Message::Spare => self.receive_spare(&mut next[to]),
            Message::Leave => self.receive_leave(&mut next[to]),
            Message::HandOver { epoch } => self.receive_hand_over(to, epoch, &mut next),
            Message::Consent { epoch } => self.receive_consent(to, epoch, &mut next),
        }
        self.push_step(Rule::Deliver, Some(to), Some(message), next);
    }

    pub fn push(&mut self, rule: Rule, other: Option<Host>, next: State) {
        self.push_step(rule, other, None, next);
    }

    /// Pushes a step unless it exceeds the highest epoch.
    ///
    /// An fsync, a `Durable` answer and an acknowledgement are not steps of their own: they happen as early as the
    /// rules allow.
    fn push_step(
        &mut self,
        rule: Rule,
        other: Option<Host>,
        message: Option<Message>,
        mut next: State,
    ) {
        let epochs = next.brokers.iter().map(|broker| broker.epoch);
        if epochs.fold(next.register.epoch, u8::max) > self.epoch_max() {
            return;
        }
        for broker in next.brokers.iter_mut().filter(|it| !it.is_stalled) {
            broker.synced = broker.log;
        }
        for host in Host::ALL {
            acknowledge(&mut next, host);
        }
        let step = Step {
            rule,
            host: self.host,
            other,
            message,
        };
        self.out.push((step, next));
    }

    fn epoch_max(&self) -> u8 {
        match self.phase {
            Phase::Searching => self.model.epoch_max,
            Phase::Healing => EPOCH_MAX,
        }
    }
}

/// The broker at `host` receives its replica's `Durable`, and if it serves, acknowledges what has passed its gate (A1).
fn acknowledge(state: &mut State, host: Host) {
    if let Some(mut replica) = state[host].replica
        && state[replica.id.host()].is_replica_of(host)
    {
        replica.durable = state[replica.id.host()].synced;
        state[host].replica = Some(replica);
    }
    let broker = &state[host];
    if broker.serves() {
        let replicated = broker.replica.map_or(Log::default(), |it| it.durable);
        let gate = match broker.may_be_in {
            Some(_) => broker.synced.common(replicated),
            None => broker.synced,
        };
        state.acknowledged.add(gate);
    }
}
