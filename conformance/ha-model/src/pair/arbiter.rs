// SPDX-License-Identifier: Apache-2.0
//! Rules of a pair with a lock manager or a witness (§5): a broker's requests and the arbiter's replies.

use super::Kind;
use super::broker::{Broker, Role};
use super::lease::{Exchange, GRANTOR_TICKS, Timer};
use super::register::{Operation, Register, Reply, Request};
use super::state::State;
use super::step::{Detail, Rule};
use super::successors::Successors;
use crate::mutant::Mutant;

impl Successors<'_> {
    /// A broker has one request outstanding at most, to the arbiter or to its peer.
    pub(super) fn arbiter_rules(&mut self) {
        let own = self.own;
        let awaits_arbiter = own.request.is_some() || own.reply.is_some();
        if !awaits_arbiter && own.lease.exchange == Exchange::None {
            self.send_requests();
        }
        if self.model.peer_lease {
            let may_ask = own.is_active() && own.peer_may_be_in && !awaits_arbiter;
            self.exchange_lease(may_ask, self.peer.role == Role::Replica);
        }
        self.handle_request();
        self.receive_reply();
        self.handle_late_request();
        self.abandon_request();
    }

    fn send_requests(&mut self) {
        let own = self.own;
        // C7
        if own.is_active() && own.lease.is_renewable() {
            self.request(Operation::Renew, *self.state);
        }
        // C5
        if own.is_active() && !own.in_session && own.peer_may_be_in {
            self.request(Operation::Shrink, *self.state);
        }
        // C8; A2: `may-be-in` holds from the moment the request is sent.
        if self.may_count_in() {
            let mut next = *self.state;
            next[self.side].peer_may_be_in = !self.has(Mutant::GrowUngated);
            self.request(Operation::CountIn, next);
        }
        // C1, C6; L4: a broker waits out its own grant first.
        let may_claim = own.is_unattached()
            && (own.lease.granted_ticks == 0 || self.has(Mutant::ClaimIgnoresGrant));
        if may_claim {
            self.request(Operation::Claim, *self.state);
        }
        // C9: the broker stops serving before it asks.
        if self.may_transfer() {
            let mut next = *self.state;
            next[self.side].step_down();
            self.request(Operation::Transfer, next);
        }
        // C10
        if may_claim && self.is_searching() && self.state.faults.forces > 0 {
            let mut next = *self.state;
            next.faults.forces -= 1;
            self.request(Operation::Force, next);
        }
    }

    fn may_transfer(&self) -> bool {
        let own = self.own;
        own.role == Role::Frozen
            && own.in_session
            && self.peer.role == Role::Replica
            && ((own.peer_may_be_in && own.is_drained()) || self.has(Mutant::HandoverNoCatchUp))
    }

    /// Every request also asks for the lease, which the broker counts from now (L1).
    fn request(&mut self, operation: Operation, mut next: State) {
        let own = &mut next[self.side];
        own.request = Some(Request {
            operation,
            expected_epoch: own.epoch,
        });
        own.lease.requested = self.model.full_lease();
        self.push_with(Rule::Request, Detail::Operation(operation), next);
    }

    fn handle_request(&mut self) {
        if let Some(request) = self.own.request {
            let mut next = *self.state;
            let reply = next.arbiter.handle(self.side, request, self.model.mutants);
            next[self.side].request = None;
            next[self.side].reply = Some(reply);
            self.push_with(
                Rule::HandleRequest,
                Detail::Operation(request.operation),
                next,
            );
        }
    }

    /// An abandoned request takes effect, but its reply is lost (§3).
    fn handle_late_request(&mut self) {
        if let Some(request) = self.own.late_request {
            let mut next = *self.state;
            next.arbiter.handle(self.side, request, self.model.mutants);
            next[self.side].late_request = None;
            self.push_with(
                Rule::HandleLateRequest,
                Detail::Operation(request.operation),
                next,
            );
        }
    }

    /// The connection to the arbiter breaks while a request is in flight.
    fn abandon_request(&mut self) {
        if let (Some(request), None) = (self.own.request, self.own.late_request)
            && self.is_searching()
            && self.state.faults.link_failures > 0
        {
            let mut next = *self.state;
            next.faults.link_failures -= 1;
            let own = &mut next[self.side];
            own.late_request = own.request.take();
            own.lease.requested = Timer::default();
            self.push_with(
                Rule::AbandonRequest,
                Detail::Operation(request.operation),
                next,
            );
        }
    }

    fn receive_reply(&mut self) {
        if let Some(reply) = self.own.reply {
            let mut next = *self.state;
            next[self.side].reply = None;
            self.apply_reply(&mut next[self.side], reply);
            self.push_with(Rule::ReceiveReply, Detail::Operation(reply.operation), next);
        }
    }

    fn apply_reply(&self, own: &mut Broker, reply: Reply) {
        let lease = self.model.take_requested(&mut own.lease);
        match reply.operation {
            Operation::Transfer => {}
            // C3
            Operation::Claim | Operation::Force => {
                if reply.granted && matches!(own.role, Role::Idle | Role::Replica) {
                    own.lease.extend(lease);
                    self.model.activate(own, reply.register.epoch);
                }
            }
            _ if !own.is_active() => {}
            // C5, C7
            _ if reply.register.holder != self.side => own.step_down(),
            Operation::Renew | Operation::Shrink | Operation::CountIn => {
                if reply.granted {
                    own.lease.extend(lease);
                }
                self.adopt(own, reply.register);
            }
        }
    }

    /// C7: only a newer value clears `may-be-in`. While the register is unchanged, an abandoned `CountIn` may still
    /// take effect.
    fn adopt(&self, own: &mut Broker, register: Register) {
        let is_newer = register.epoch > own.epoch || self.has(Mutant::AdoptClears);
        own.epoch = register.epoch;
        own.peer_may_be_in =
            register.in_sync.contains(self.side.peer()) || (own.peer_may_be_in && !is_newer);
        if !own.peer_may_be_in && !own.in_session {
            own.gated = false;
        }
        if self.has(Mutant::GrowUngated) && own.peer_may_be_in {
            own.gated = true;
        }
    }

    /// §2: requests in flight are lost, and the lease counts as just granted.
    pub(super) fn restart_witness(&mut self) {
        let may_restart = self.is_searching() && self.state.faults.witness_restarts > 0;
        if self.model.kind != Kind::Witness || !may_restart {
            return;
        }
        let mut next = *self.state;
        next.faults.witness_restarts -= 1;
        for broker in &mut next.brokers {
            broker.request = None;
            broker.late_request = None;
        }
        next.arbiter.lease_ticks = if self.has(Mutant::WitnessNoGrace) {
            0
        } else {
            GRANTOR_TICKS
        };
        if self.has(Mutant::PromiseVolatile) {
            next.arbiter.register = next.arbiter.previous;
        }
        self.push(Rule::RestartWitness, next);
    }
}
