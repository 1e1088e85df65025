// SPDX-License-Identifier: Apache-2.0
//! Holds the durable sends to topics while this site may lack subscriptions that the other site has. Those would miss the messages.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::id::ConnectionId;
use hind_model::ordered::OrderedSet;
use hind_model::site::SiteSettings;
use hind_model::time::Instant;

use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::journal::record::Standing;
use crate::journal::record::sites::PeerSite;
use crate::keys::SessionKey;
use crate::store::Store;
use crate::store::mirrors::Source;
use crate::store::own_address::is_announced;
use crate::turn::Turn;

/// Without `sync`: how long a start waits for the other site to answer, and for it to fill this one.
const MEETING_MAX: Duration = Duration::from_secs(1);
const FILLING_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Publications {
    /// The connections of the mirrors that have not caught up with their targets since the broker's start.
    unmet: Vec<Arc<str>>,
    /// Since when this site may lack subscriptions.
    since: Option<Instant>,
    /// Set while sends are held.
    until: Option<Instant>,
    held: OrderedSet<ConnectionId>,
}

impl Publications {
    /// At the broker's start. A mirror that does not know its target may belong to a site that has lost its data.
    pub fn start(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        sites: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        let may_be_dual = |it: &&Source| {
            it.settings.acknowledgements
                && !it.has_coordinator
                && sites
                    .connections
                    .iter()
                    .any(|of| of.name == it.name && of.auto_start)
                && it
                    .target
                    .as_ref()
                    .map_or(it.backlog.is_some() || it.settings.sync, |node| {
                        store.peer_site(node).is_some_and(|it| it.is_dual)
                    })
        };
        self.unmet = store
            .mirrors()
            .sources
            .iter()
            .filter(may_be_dual)
            .map(|it| Arc::clone(&it.name))
            .collect();
        self.review(store, clients, turn);
    }

    #[inline]
    pub const fn deadline(&self) -> Option<Instant> {
        self.until
    }

    /// Makes a connection wait if its send must. Only call it while there is a [deadline](Self::deadline).
    pub fn hold(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        SessionKey {
            connection: from,
            session,
        }: SessionKey,
        send: &Send,
    ) -> bool {
        let (message, name) = (&send.message, split_fqqn(&send.message.address).0);
        let is_topic = match (store.addresses().named(name), send.routing) {
            (_, Some(routing)) => routing == RoutingType::Multicast,
            (Some(address), None) => address.record.multicast,
            (None, None) => {
                store.settings_for(name).default_address_routing_type == RoutingType::Multicast
            }
        };
        // A broker connection also carries the meeting.
        let is_held = is_topic
            && message.durable
            && message.properties.mark().is_none()
            && clients.role_of(from, session) == Role::Client
            && is_announced(store.settings(), name)
            && store
                .mirrors()
                .sources
                .iter()
                .any(|it| it.settings.selects(name));
        if is_held && self.held.insert(from) {
            clients.begin_job(Some(from));
        }
        is_held
    }

    /// Lets a connection go on.
    pub fn release(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        client: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        if self.held.remove(&client) {
            clients.end_job(store, Some(client), turn);
        }
    }

    pub fn review(&mut self, store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        let (sources, now) = (&store.mirrors().sources, turn.now.monotonic);
        let has_met = |it: &Source| it.connection.is_some() && !it.is_meeting(store.state());
        let peer_of = |it: &Source| {
            store
                .peer_sites()
                .find(|peer| Some(&peer.node) == it.target.as_ref())
        };
        // The other site's events bring the subscriptions that it has made in this site's absence.
        let awaits_events = |peer: &PeerSite| {
            peer.is_dual
                && !store
                    .mirrors()
                    .contacts
                    .get(&peer.node)
                    .is_some_and(|it| it.is_ready(peer))
        };
        self.unmet.retain(|name| {
            sources.iter().any(|it| {
                it.name == *name && (!has_met(it) || peer_of(it).is_some_and(awaits_events))
            })
        });
        let limit = |source: &Source| {
            let with_sync = source
                .is_sync
                .then(|| source.settings.sync_timeout().unwrap_or(Duration::MAX));
            let limit = match peer_of(source).is_some_and(PeerSite::is_behind) {
                true => with_sync.unwrap_or(FILLING_MAX),
                false if !self.unmet.contains(&source.name) => return None,
                false if has_met(source) => with_sync.unwrap_or(FILLING_MAX),
                false => with_sync.unwrap_or(MEETING_MAX),
            };
            let is_taken = source.suspended_at.is_some()
                || source.target.as_ref().and_then(|it| store.standing(it))
                    == Some(Standing::TakenOver);
            (!is_taken).then_some(limit)
        };
        let longest = sources.iter().filter_map(limit).max();
        self.since = longest.map(|_| self.since.unwrap_or(now));
        self.until = self
            .since
            .zip(longest)
            .map(|(since, limit)| since.after(limit))
            .filter(|it| *it > now);
        while self.until.is_none()
            && let Some(client) = self.held.pop_first()
        {
            clients.end_job(store, Some(client), turn);
        }
    }
}
