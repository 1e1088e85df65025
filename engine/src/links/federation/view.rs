// SPDX-License-Identifier: Apache-2.0
//! The links to other sites, as management reads them.

use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_model::site::Policy;

use super::link::{LinkState, Stage};
use super::{Peer, Sites};
use crate::store::facts::Subject;

/// One policy of a connection, with the sums of its links.
#[derive(Debug)]
pub(crate) struct PolicyState<'a> {
    pub policy: &'a Policy,
    /// The number of its links in each of [`Stage::ALL`].
    pub links: [u64; Stage::ALL.len()],
    /// The links whose target has refused the last message.
    pub refused: u64,
    /// The messages that were stored since the connection was made.
    pub messages: u64,
}

impl<'a> PolicyState<'a> {
    /// A policy without links.
    pub fn new(policy: &'a Policy) -> Self {
        Self {
            policy,
            links: Default::default(),
            refused: 0,
            messages: 0,
        }
    }
}

impl Stage {
    /// All stages, in the order of their declaration.
    pub const ALL: [Self; 6] = [
        Self::Attaching,
        Self::Attached,
        Self::Idle,
        Self::Closing,
        Self::Failed,
        Self::GivenUp,
    ];

    /// Its name in management.
    pub fn word(self) -> &'static str {
        match self {
            Self::Attaching => "attaching",
            Self::Attached => "attached",
            Self::Idle => "idle",
            Self::Closing => "closing",
            Self::Failed => "failed",
            Self::GivenUp => "given up",
        }
    }
}

impl LinkState {
    /// Whether it is attached, and its target has refused the last message.
    pub fn is_refused(&self) -> bool {
        self.stage == Stage::Attached && self.error.is_some()
    }

    /// Whether its last attempt has failed, and no later one has succeeded.
    pub fn has_failed(&self) -> bool {
        matches!(self.shown_stage(), Stage::Failed | Stage::GivenUp)
    }

    /// Its stage, in which a link that attaches again after a failure still counts as failed, so that alarms do not flap.
    pub fn shown_stage(&self) -> Stage {
        match self.stage {
            Stage::Attaching if self.error.is_some() => Stage::Failed,
            stage => stage,
        }
    }
}

impl Sites {
    /// The connections to other sites, whichever side has made them.
    pub(crate) fn peers(&self) -> impl Iterator<Item = (ConnectionId, &Peer)> {
        self.peers.iter().map(|(id, peer)| (*id, peer))
    }

    /// The links of one connection.
    pub(crate) fn peer_on(&self, connection: ConnectionId) -> Option<&Peer> {
        self.peers.get(&connection)
    }
}

impl Peer {
    /// Its links, the oldest first.
    pub(crate) fn links(&self) -> impl Iterator<Item = &LinkState> {
        self.links.values().map(|(_, state)| state)
    }

    /// The links that an address or a queue wants.
    pub(crate) fn links_of(&self, subject: Subject) -> impl Iterator<Item = &LinkState> {
        let ids = self.wanted_by.get(&subject).into_iter().flatten();
        ids.filter_map(|id| Some(&self.links.get(id)?.1))
    }

    /// Whether this broker carries out any policy on the connection.
    pub(crate) fn has_policies(&self) -> bool {
        !self.policies.is_empty()
    }

    /// The policies that this broker carries out on the connection.
    pub(crate) fn policies(&self) -> &[Arc<Policy>] {
        &self.policies
    }

    /// Its policies, with the sums of their links.
    pub(crate) fn policy_states(&self) -> Vec<PolicyState<'_>> {
        let policies = self.policies.iter().zip(&self.moved);
        let mut all = Vec::from_iter(policies.map(|(policy, messages)| PolicyState {
            messages: *messages,
            ..PolicyState::new(policy)
        }));
        for (wanted, state) in self.links.values() {
            let sums = &mut all[wanted.policy];
            sums.links[state.shown_stage() as usize] += 1;
            sums.refused += u64::from(state.is_refused());
        }
        all
    }
}
