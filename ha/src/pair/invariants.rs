// SPDX-License-Identifier: Apache-2.0
//! The rules of `ha/PROTOCOL.md` that one broker can check on its own state.
//!
//! They hold whatever the peer or the arbiter sends, so a failure is a bug in this crate. They are checked in release
//! builds too: a broker that stops lets its peer take over, and one that continues could lose acknowledged messages.

use super::order::View;
use super::{Active, Pair, Progress, Role};
use crate::identity::Mark;

impl Pair {
    /// Called between transitions.
    pub(super) fn assert_invariants(&self, view: &View<'_>) {
        assert!(
            self.held.is_empty() || self.writing.is_some(),
            "§2: messages are queued only while node.state is being written"
        );
        assert_eq!(
            self.partner.is_some(),
            self.partner_hello().is_some(),
            "§3: the paired link is open, and has carried a `Hello`"
        );
        let history = &view.state.history;
        debug_assert!(
            history.is_sorted_by_key(|it| it.branch.epoch),
            "§2: the epochs of the history ascend"
        );
        debug_assert!(
            history
                .last()
                .is_none_or(|it| it.branch.epoch <= view.state.epoch),
            "§2: a broker has entered every epoch of its history"
        );
        let mark = view.state.mark;
        match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => self.assert_active(active, view),
            Role::Joining { .. } | Role::Replica { .. } => {
                assert!(
                    self.partner.is_some(),
                    "the right to take over ends with the link to the active broker"
                );
                assert_ne!(mark, Mark::Sole, "S3: a replica has given up the mark SOLE");
                assert!(
                    self.damage.is_none(),
                    "D3: a damaged broker gives up its files before it joins"
                );
                if matches!(self.role, Role::Replica { counted: true }) {
                    assert_eq!(
                        mark,
                        Mark::In,
                        "S4: a replica that may take over has the mark IN"
                    );
                }
            }
            Role::Merging { .. } => {
                assert!(self.partner.is_some(), "M9: a merge ends with its link")
            }
            Role::Claiming => assert_eq!(mark, Mark::Sole, "A4: a broker becomes active as sole"),
            Role::HandedOver(_) => assert_ne!(
                mark,
                Mark::Sole,
                "S7: a broker that has handed over is not sole"
            ),
            Role::Petitioning => assert!(
                self.is_arbitrated(),
                "C2: only a pair with an arbiter claims there"
            ),
            Role::Starting | Role::Idle | Role::Probing { .. } | Role::Ended => {}
        }
    }

    fn assert_active(&self, active: &Active, view: &View<'_>) {
        let state = &*view.state;
        assert_ne!(
            state.mark,
            Mark::Out,
            "§6: a broker with the mark OUT does not serve"
        );
        let own = state.history.last().map(|entry| entry.branch);
        assert!(
            own.is_some_and(|own| own.epoch == state.epoch && state.broker_id.has_entered(own)),
            "A4: the active broker is the holder of the highest epoch that it has entered"
        );
        assert!(
            active.progress == Progress::None || self.partner.is_some(),
            "A3: a replica's progress ends with its link"
        );
        assert!(
            active.progress < Progress::Counting || state.mark == Mark::In,
            "A3: the active broker takes the mark IN before it counts its replica in"
        );
        assert!(
            active.progress < Progress::Told || active.may_be_in,
            "A2: `may_be_in` is set once a count-in is sent"
        );
    }
}
