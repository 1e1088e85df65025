// SPDX-License-Identifier: Apache-2.0
//! Applies a changed configuration at run time (manual, chapter Configuration Reload).

use std::sync::Arc;

use super::Engine;
use crate::notice::Notice;
use crate::settings::reload::Reloadable;
use crate::turn::Turn;

impl Engine {
    /// Takes what is configured now for when the node serves: nothing is made or deleted.
    pub fn configure(&mut self, anew: Reloadable) {
        self.router.cx.state.configure(anew);
        self.router.cx.settings = self.router.cx.state.settings();
    }

    /// Acts by what is configured now, as a restart would: what is new is made, and what is gone goes if its address
    /// settings say so.
    pub fn reconfigure(&mut self, anew: Reloadable, turn: &mut Turn<'_>) {
        turn.notices.push(Notice::Reconfiguring);
        let before = Arc::clone(&self.router.cx.settings);
        self.configure(anew);
        self.management
            .reopen_changed_acceptors(&self.router.cx, &before.management.acceptors);
        self.router.cx.forget_grants();
        self.router.redeploy_all(turn);
        turn.notices.push(Notice::Reconfigured);
    }
}
