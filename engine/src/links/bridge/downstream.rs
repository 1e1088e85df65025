// SPDX-License-Identifier: Apache-2.0
//! The Core federations that other brokers have set up here as their downstreams (manual, chapter Federation).

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::{BrokerConnection, SiteSettings};

use super::{Bridge, BridgeId, Bridges, Control, Target};
use crate::clients::Clients;
use crate::notice::Notice;
use crate::notice::site::{DownstreamEvent, SiteEvent};
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// The most downstreams of one broker, and the most refusals that are logged between two reloads.
const DOWNSTREAMS_MAX: usize = 100;

/// *Invariant*: each key of `senders` is a bridge that has not been removed.
#[derive(Debug, Default)]
pub(super) struct Downstreams {
    /// The accepted connection that has asked for each. The downstream ends with it.
    pub senders: OrderedMap<BridgeId, ConnectionId>,
    /// The downstreams and users whose refusal has been logged. Their brokers ask again and again.
    refused: OrderedSet<(Arc<str>, Arc<str>)>,
}

/// The connection's user that has one of the roles. Without security no user has a role, and it is enough that one is named.
fn authorized(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    roles: &[String],
) -> Option<Arc<str>> {
    let sessions = clients.get(from)?.sessions.values();
    let mut identities = sessions.map(|it| &it.identity);
    let is_open = !store.settings().security_enabled;
    let found = identities.find(|it| roles.iter().any(|role| is_open || it.roles.contains(role)));
    found.map(|it| Arc::clone(&it.user))
}

fn log(name: &Arc<str>, event: DownstreamEvent, turn: &mut Turn<'_>) {
    let event = SiteEvent::Downstream(Arc::clone(name), event);
    turn.notices.push(Notice::Site(Box::new(event)));
}

impl Bridges {
    /// Connects back to the broker that has asked for it over `from`, or refuses and closes that connection.
    pub(crate) fn accept_downstream(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        upstream: Arc<BrokerConnection>,
        settings: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        let Some(client) = router.clients.get(from).filter(|_| self.is_running) else {
            return;
        };
        let (remote, name) = (client.facts.remote(), Arc::clone(&upstream.name));
        let Some(user) = authorized(
            router.store,
            router.clients,
            from,
            &settings.downstream_roles,
        ) else {
            let session = client.sessions.values().next();
            let user = session.map_or_else(Arc::default, |it| Arc::clone(&it.identity.user));
            let key = (name, Arc::clone(&user));
            return self.refuse(
                from,
                key,
                DownstreamEvent::Unauthorized { remote, user },
                turn,
            );
        };
        // The sender has reconnected, and its former connection has not timed out yet.
        let is_former = |id: &BridgeId| self.all.get(id).is_some_and(|it| it.name == name);
        if let Some(former) = self.downstreams.senders.keys().copied().find(is_former) {
            self.downstreams.senders.remove(&former);
            self.control(router, former, Control::Removed, turn);
        }
        if self.downstreams.senders.len() >= DOWNSTREAMS_MAX {
            let limit = DOWNSTREAMS_MAX;
            let event = DownstreamEvent::TooMany { remote, limit };
            return self.refuse(from, (name, user), event, turn);
        }
        log(&name, DownstreamEvent::Deployed { remote, user }, turn);
        let id = self.add(Bridge::new(name, "".into(), Target::Site(upstream)));
        self.downstreams.senders.insert(id, from);
        self.control(router, id, Control::Started, turn);
    }

    fn refuse(
        &mut self,
        from: ConnectionId,
        key: (Arc<str>, Arc<str>),
        event: DownstreamEvent,
        turn: &mut Turn<'_>,
    ) {
        let (refused, name) = (&mut self.downstreams.refused, Arc::clone(&key.0));
        if refused.len() < DOWNSTREAMS_MAX && refused.insert(key) {
            log(&name, event, turn);
        }
        turn.events.push((from, Event::Stopping));
    }

    /// Ends the downstreams that a connection has asked for. It is called before the engine forgets that connection.
    pub(crate) fn end_downstreams(
        &mut self,
        router: &mut Router<'_>,
        sender: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        let asked = self.downstreams.senders.iter();
        let asked = asked.filter(|(_, from)| **from == sender);
        for id in Vec::from_iter(asked.map(|(id, _)| *id)) {
            self.downstreams.senders.remove(&id);
            if let Some((bridge, client)) = self.all.get(&id).zip(router.clients.get(sender)) {
                let remote = client.facts.remote();
                log(&bridge.name, DownstreamEvent::Undeployed { remote }, turn);
            }
            self.control(router, id, Control::Removed, turn);
        }
    }

    /// Closes the connections whose users have lost their authorisation in a reload.
    pub(super) fn review_downstreams(
        &mut self,
        store: &Store,
        clients: &Clients,
        settings: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        self.downstreams.refused.clear();
        for sender in self.downstreams.senders.values() {
            self.review_downstream(store, clients, *sender, settings, turn);
        }
    }

    /// Closes a connection that has made a downstream, if its user may no longer do so.
    pub(crate) fn review_downstream(
        &self,
        store: &Store,
        clients: &Clients,
        from: ConnectionId,
        settings: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        let is_sender = || self.downstreams.senders.values().any(|it| *it == from);
        if authorized(store, clients, from, &settings.downstream_roles).is_none() && is_sender() {
            turn.events.push((from, Event::Stopping));
        }
    }
}
