// SPDX-License-Identifier: Apache-2.0
//! Rules of a lone pair with the policy `available` (§6): both brokers may serve, and the loser's tail is merged.

use super::broker::{Broker, Role};
use super::step::Rule;
use super::successors::Successors;
use crate::side::Side;

impl Successors<'_> {
    pub(super) fn available_rules(&mut self) {
        let (own, peer) = (self.own, self.peer);
        let is_alone = |broker: &Broker| broker.role == Role::Active && !broker.in_session;
        if self.may_count_in() {
            self.change(Rule::CountIn, |own| own.peer_may_be_in = true);
        }
        if is_alone(own) && (own.peer_may_be_in || own.gated) {
            self.change(Rule::ContinueAlone, Broker::continue_alone);
        }
        // Taking over beside an active peer stands for a partition, so it does not happen while healing.
        if own.role == Role::Idle && (self.is_searching() || !peer.is_active()) {
            self.activate(Rule::TakeOver);
        }
        // The higher epoch wins; in a tie the primary does.
        let loses =
            own.epoch < peer.epoch || (own.epoch == peer.epoch && self.side == Side::Backup);
        if is_alone(own) && is_alone(peer) && loses {
            self.change(Rule::ResolveSplit, Broker::step_down);
        }
    }
}
