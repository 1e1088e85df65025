// SPDX-License-Identifier: Apache-2.0
//! Passes facts on to the subsystems that follow them.

use super::Engine;
use crate::turn::Turn;

impl Engine {
    /// Passes on all facts so far. It follows every command and task, and precedes the removal of a session, whose user the
    /// notifications name.
    #[inline]
    pub(super) fn publish_facts(&mut self, turn: &mut Turn<'_>) {
        if self.store.has_facts() {
            self.publish_each(turn);
        }
    }

    #[inline(never)]
    fn publish_each(&mut self, turn: &mut Turn<'_>) {
        loop {
            router!(self).follow_retroactive(turn);
            let Some(fact) = self.store.facts_mut().take() else {
                return;
            };
            self.sites
                .note(&mut self.cluster, &self.routing.diverts, &fact);
            self.routing
                .carriers
                .note(&mut self.store, &fact, turn.now.monotonic);
            router!(self).publish(fact, turn);
        }
    }
}
