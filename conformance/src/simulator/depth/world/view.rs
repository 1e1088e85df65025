// SPDX-License-Identifier: Apache-2.0
//! What clients may expect of each broker.
//!
//! Most methods of [`World`] concern the *current* machine: that of the event at hand, and between events the active one, if there is one.

use super::World;
use crate::simulator::hosts::Machine;
use crate::simulator::network::LinkId;

/// A broker as the model sees it. The model knows at once that another broker has taken over.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct View {
    /// The broker accepts clients.
    pub open: bool,
    /// The broker has been told to stop, its disk has failed, or another one serves in its place.
    pub ending: bool,
    /// It hands over to its peer, and may be too late for a client that comes.
    pub hands_over: bool,
    /// It was handing over when a third broker became active, and goes on with its clients' commands if that fails.
    pub is_overtaken: bool,
}

impl View {
    /// Whether the broker may disconnect its clients.
    pub fn may_disconnect_clients(&self) -> bool {
        self.ending || self.hands_over
    }

    /// Whether the broker serves, and has no reason to disconnect its clients.
    pub fn keeps_clients(&self) -> bool {
        self.open && !self.may_disconnect_clients()
    }
}

impl World {
    pub(super) fn view(&self) -> &View {
        &self.views[self.current]
    }

    pub(super) fn machine(&self) -> &Machine {
        &self.hosts.machines[self.current]
    }

    /// The first machine beside the current one that is `wanted`.
    pub(super) fn other(&self, wanted: impl Fn(&View) -> bool) -> Option<usize> {
        (0..self.views.len()).find(|it| *it != self.current && wanted(&self.views[*it]))
    }

    /// In a split brain, makes the machine of this link the current one, or a random active one if there is no link.
    pub(super) fn select_machine_of(&mut self, link: Option<LinkId>) {
        if self.view().open
            && let Some(other) = self.other(View::keeps_clients)
        {
            self.current = match link {
                Some(link) => self.links[&link].machine,
                None => self.hosts.random.pick(&[self.current, other]),
            };
        }
    }

    /// Makes the active machine the current one.
    pub(super) fn select_active_machine(&mut self) {
        if !self.view().open {
            self.current = self.other(|it| it.open).unwrap_or(self.current);
        }
    }
}
