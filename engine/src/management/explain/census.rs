// SPDX-License-Identifier: Apache-2.0
//! A pass over all connections, in as many turns as it takes. It keeps what the findings about clients need, in bounded memory.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use hind_model::id::ConnectionId;

use super::clients::Wanted;
use super::leaks::{self, Leaks};
use super::{EXAMINED_MAX, Scene};
use crate::clients::session::Client;
use crate::management::client_events::ClientFacts;

/// The units of work of one connection.
const UNITS: u64 = 2;

#[derive(Debug, Default)]
pub(super) struct Census {
    /// The connection with which it continues.
    next: ConnectionId,
    pub is_complete: bool,
    /// The first connections, and the further ones whose client ids are in the record of failures. Each has the number of its
    /// sessions if its login is valid.
    pub open: Vec<(ClientFacts, usize)>,
    recorded: Option<BTreeSet<Arc<str>>>,
    /// How many of the wanted clients are logged in, and the latest of them.
    pub wanted: Option<(usize, ClientFacts)>,
    /// Of very many holders, those with a single connection are forgotten.
    pub holdings: BTreeMap<Holder, Holding>,
    /// There are too many holders of several connections, so further ones are not counted.
    pub is_full: bool,
    pub leaks: Leaks,
}

/// A user, its host, and the port of an acceptor.
pub(super) type Holder = (Option<Arc<str>>, IpAddr, u16);

#[derive(Debug, Default)]
pub(super) struct Holding {
    pub connections: usize,
    pub sessions: usize,
    /// The connections that seem to be [forgotten](leaks::is_forgotten).
    pub forgotten: usize,
    /// That of the oldest connection.
    pub client_id: Option<Arc<str>>,
}

impl Census {
    /// Of the first connections only, for an answer that takes one turn.
    pub fn of_first(of: Scene<'_>) -> Self {
        let mut census = Self::default();
        census.step(of, None, UNITS * EXAMINED_MAX as u64);
        census
    }

    /// Continues for about `budget` units of work, and returns how many it has used.
    pub fn step(&mut self, of: Scene<'_>, wanted: Option<&Wanted>, budget: u64) -> u64 {
        let mut units = 0;
        for (id, client) in of.clients.accepted(self.next) {
            if units >= budget {
                self.next = id;
                return units;
            }
            let facts = ClientFacts::of(id, client);
            units += UNITS + self.leaks.examine(of, client, &facts);
            self.add(of, client, facts, wanted);
        }
        (self.is_complete, self.next) = (true, ConnectionId(u64::MAX));
        units
    }

    fn add(&mut self, of: Scene<'_>, client: &Client, facts: ClientFacts, wanted: Option<&Wanted>) {
        let is_valid = (client.sessions.values().next_back()).is_some_and(|it| !it.is_withdrawn);
        let sessions = if is_valid { client.sessions.len() } else { 0 };
        if is_valid && wanted.is_some_and(|it| it.is(&facts)) {
            let earlier = self.wanted.as_ref().map_or(0, |it| it.0);
            self.wanted = Some((earlier + 1, facts.clone()));
        }
        if let Some(holding) = self.holding(&facts) {
            holding.connections += 1;
            holding.sessions += sessions;
            holding.forgotten += usize::from(leaks::is_forgotten(of, client));
        }
        if self.open.len() < EXAMINED_MAX
            || self.open.len() < 2 * EXAMINED_MAX && self.is_recorded(of, &facts)
        {
            self.open.push((facts, sessions));
        }
    }

    fn holding(&mut self, facts: &ClientFacts) -> Option<&mut Holding> {
        let holder = (facts.user.clone(), facts.remote?.ip(), facts.port);
        if self.holdings.len() >= EXAMINED_MAX && !self.is_full {
            self.holdings.retain(|_, it| it.connections > 1);
            self.is_full = self.holdings.len() > EXAMINED_MAX / 2;
        }
        if self.is_full {
            return self.holdings.get_mut(&holder);
        }
        Some(self.holdings.entry(holder).or_insert_with(|| Holding {
            client_id: facts.client_id.clone(),
            ..Holding::default()
        }))
    }

    fn is_recorded(&mut self, of: Scene<'_>, facts: &ClientFacts) -> bool {
        let events = of.management.client_events.iter();
        let recorded = (self.recorded).get_or_insert_with(|| {
            events
                .filter_map(|it| it.client.client_id.clone())
                .collect()
        });
        facts
            .client_id
            .as_ref()
            .is_some_and(|it| recorded.contains(it))
    }
}
