// SPDX-License-Identifier: Apache-2.0
//! A node whose disk hangs: it acts as a process that has died, and restarts when the disk works again.
//! `ha/PROTOCOL.md`, §19.

use std::time::Duration;

use hind_engine::journal::request::Completion;
use hind_model::time::{Instant, Now};

use super::Node;
use crate::activation::probation::Probation;
use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::event::HaEvent;
use crate::input::{Input, Operation};
use crate::peer::{PeerEvent, PeerRequest};

/// The invariant behind each `expect` on `Node::probation`.
const WITHDRAWN: &str = "the node has withdrawn";

impl Node {
    /// Carries out [`Order::Withdraw`](crate::pair::Order::Withdraw).
    pub(super) fn withdraw(
        &mut self,
        now: Now,
        timeout: Duration,
        probation: Option<Duration>,
        effects: &mut Effects,
    ) {
        let again = match self.activation {
            Stage::Ended => return,
            Stage::Marking | Stage::Parting { again: false } => false,
            _ => probation.is_some(),
        };
        let period = probation.unwrap_or_default();
        self.probation = Some(Probation::new(timeout, period, now.monotonic));
        self.close_clients(now, again, effects);
        effects.doors.push(HostCommand::Withdraw);
    }

    /// Handles an input of a node that has withdrawn.
    #[cold]
    pub(super) fn step_withdrawn(&mut self, now: Now, input: Input, effects: &mut Effects) {
        let probation = self.probation.as_mut().expect(WITHDRAWN);
        match input {
            Input::DiskWait(waited) => probation.disk_waits(waited, now.monotonic),
            Input::Peer(link, PeerEvent::Opened) => effects.peers.push(PeerRequest::HangUp(link)),
            Input::Operator(Operation::Force) => effects.turnings.push(HaEvent::NotForced),
            Input::Disk(Completion::Failed(why)) => self.fail_storage(now, why, effects),
            // The next start reads what the disk has done.
            Input::Disk(_) | Input::Peer(..) | Input::Arbiter(..) | Input::Voters(_) => {}
            Input::Time | Input::GiveUpFiles => {}
            input => self.step(now, input, effects),
        }
    }

    /// As [`Node::deadline`], for a node that has withdrawn.
    pub(super) fn withdrawn_deadline(&self, probation: &Probation, now: Now) -> Option<Instant> {
        match self.activation {
            _ if self.queries.has_waiting() => Some(now.monotonic),
            Stage::Ended => None,
            _ => Some(probation.deadline()),
        }
    }

    /// The end of a turn of a node that has withdrawn. A stop does not write its mark, which no rule needs.
    pub(super) fn finish_withdrawn(&mut self, now: Now, effects: &mut Effects) {
        self.answer_queries(now, effects);
        if self.archiver.is_busy() {
            self.advance_archive(now, effects);
        }
        self.collect_answers();
        self.advance_links(now, effects);
        let probation = self.probation.as_mut().expect(WITHDRAWN);
        let Stage::Parting { again } = self.activation else {
            return;
        };
        if probation.takes_test(now.monotonic) {
            effects.doors.push(HostCommand::TestDisk);
        }
        if self.engine.connected_count() > 0 {
            return;
        }
        if !again {
            let success = probation.disk_answers();
            self.end(success, effects);
        } else if probation.has_ended(now.monotonic) {
            self.restart(effects);
        }
    }
}
