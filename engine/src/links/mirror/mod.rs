// SPDX-License-Identifier: Apache-2.0
//! Mirrors: the background work of a source, and all that a target does; see [`hind_model::site::mirror`].
//!
//! At the source, [the commit](crate::store::commit) writes each event in the same
//! unit of the journal as its cause. Nothing here depends on a connection.

mod backlog;
mod binding;
mod compare;
mod conflict;
mod deletion;
mod duplicates;
pub(crate) mod held;
mod link;
mod locator;
mod missed;
mod mqtt;
mod permissions;
mod purge;
mod reader;
mod removal;
mod scan;
mod seen;
mod session;
pub(crate) mod site;
mod source;
mod target;

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::ConnectionId;
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::Dialect;
use hind_model::site::{Mirror, SiteSettings};
use hind_model::time::{Instant, Now};

use crate::bindings::delete_address::AddressDeletions;
use crate::clients::Clients;
use crate::journal::Level;
use crate::links::mirror::source::{forget_others, review_sync};
use crate::notice::Notice;
use crate::notice::site::{MirrorNotice, SiteEvent};
use crate::paging::Depager;
use crate::routing::Router;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::mirror_command::release_events;
use crate::store::mirrors::acting::Following;
use crate::store::mirrors::spans::restore_spans;
use crate::turn::Turn;
use compare::{Parts, Verified};
use held::HeldEvents;
use link::Link;
use purge::Purge;
use removal::Removals;
use site::StatusExchanges;
use site::completeness::review_completeness;
use source::Jobs;

pub(crate) use compare::history::is_compared;
pub(crate) use reader::Read;

/// How often held messages are looked at if nothing else happens.
const HELD_POLL: Duration = Duration::from_secs(1);

/// What the engine keeps for mirrors beside the [store](crate::store::mirrors).
///
/// *Invariant*: `jobs` and the store's sources correspond by index.
#[derive(Debug, Default)]
pub(crate) struct Mirrors {
    jobs: Vec<Jobs>,
    /// The configured mirrors that wait until the store may have their format level.
    postponed: Vec<(Arc<str>, Mirror)>,
    purge: Purge,
    removals: Removals,
    pub held: HeldEvents,
    links: OrderedMap<ConnectionId, Link>,
    verified: Verified,
    exchanges: StatusExchanges,

    /// The connections that wait for a page.
    reading: Vec<ConnectionId>,
    /// An acknowledgement has named an unknown queue, which is logged only once.
    has_unknown_queue: bool,
}

/// The subsystems that a target's events change.
pub(crate) struct Applied<'a> {
    pub router: Router<'a>,
    pub depager: &'a mut Depager,
    pub deletions: &'a mut AddressDeletions,
    /// The event that is being applied.
    pub cause: Cause<'a>,
}

/// Tells the mirrors of changed MQTT sessions and retained messages.
fn announce_mqtt(store: &mut Store, turn: &mut Turn<'_>) {
    while !store.is_exhausted()
        && let Some((item, change)) = store.mirrors_mut().mqtt.pop_first()
    {
        store.note_announced(&item);
        (0..store.mirrors().sources.len())
            .for_each(|index| mqtt::announce(store, index, &item, &change, turn));
        mqtt::remember_end(store, &item, &change, turn);
    }
}

/// Lets the producers go on whose messages have reached other nodes, or have waited too long.
fn release_forwarders(store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
    let mut in_transit = std::mem::take(&mut store.mirrors_mut().in_transit);
    let released = in_transit.release(
        store.state(),
        source::transit_timeout(store),
        turn.now.monotonic,
    );
    store.mirrors_mut().in_transit = in_transit;
    released
        .into_iter()
        .for_each(|it| clients.end_job(store, Some(it), turn));
}

fn log(name: &Arc<str>, notice: MirrorNotice, turn: &mut Turn<'_>) {
    let event = SiteEvent::Mirror(Arc::clone(name), notice);
    turn.notices.push(Notice::Site(Box::new(event)));
}

impl Mirrors {
    /// See [`StatusExchanges::make_checkpoint`].
    pub(crate) fn make_checkpoint(&mut self) {
        self.exchanges.make_checkpoint();
    }

    /// After recovery.
    pub(crate) fn restore(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        restore_spans(store, turn);

        self.removals.restore(store);
        self.held.restore(store, turn);
    }

    /// Makes these the mirrors. One whose settings are unchanged keeps its state.
    pub(crate) fn deploy(
        &mut self,
        router: &mut Router<'_>,
        sites: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        release_events(router.store, turn);
        let all = sites.connections.iter();
        self.postponed =
            Vec::from_iter(all.filter_map(|it| Some((Arc::clone(&it.name), it.mirror.clone()?))));
        forget_others(
            router.store,
            |name| self.postponed.iter().any(|it| *it.0 == *name),
            turn,
        );
        for index in (0..self.jobs.len()).rev() {
            let source = &router.store.mirrors().sources[index];
            match self
                .postponed
                .iter()
                .position(|it| it.0 == source.name && it.1 == source.settings)
            {
                Some(unchanged) => drop(self.postponed.remove(unchanged)),
                None => drop(self.remove(router.store, index)),
            }
        }
        self.add_postponed(router.store, router.clients, turn);
        let coordinated = sites
            .connections
            .iter()
            .filter(|it| it.lock_coordinator.is_some());
        router.store.mirrors_mut().coordinated =
            coordinated.map(|it| Arc::clone(&it.name)).collect();
        let has_waited = router.store.mirrors().acting.own.is_some();
        router.store.refresh_standby();
        if router.store.mirrors_record().is_some() {
            router.store.mirrors_mut().following = Some(Following::START);
        }
        if !has_waited && router.store.mirrors().acting.own.is_some() {
            router
                .store
                .peer_sites()
                .filter(|it| it.is_dual)
                .for_each(|it| log(&it.node, MirrorNotice::Returning, turn));
        }
        for (name, _) in &self.postponed {
            log(name, MirrorNotice::Postponed, turn);
        }
    }

    fn remove(&mut self, store: &mut Store, index: usize) -> (Arc<str>, Mirror) {
        self.jobs.remove(index);
        let source = store.mirrors_mut().sources.remove(index);
        (source.name, source.settings)
    }

    fn add_postponed(&mut self, store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        if turn.storage.allows(Level::THIRD) {
            for (name, settings) in std::mem::take(&mut self.postponed) {
                let mut jobs = Jobs::begin(store, clients, &name, &settings, turn);
                jobs.announce(store, self.jobs.len(), turn);
                self.jobs.push(jobs);
            }
        }
    }

    /// Notes the target of a connection's mirror.
    pub(crate) fn attached(
        &mut self,
        store: &mut Store,
        name: &str,
        connection: ConnectionId,
        target: Arc<str>,
        dialect: Dialect,
        turn: &mut Turn<'_>,
    ) {
        if let Some(index) = store
            .mirrors()
            .sources
            .iter()
            .position(|it| *it.name == *name)
        {
            let former = store.mirrors().sources[index].target.clone();
            if let Some(former) = former.as_ref().filter(|it| **it != target) {
                self.held.abandon(former, turn.now.monotonic);
            }
            self.jobs[index].attached(store, index, connection, target, dialect, turn);
            self.exchanges.attached(store, index, former.as_ref(), turn);
            self.held.abandon_replaced(store, turn.now.monotonic);
        }
    }

    /// Takes the status of the other end of a link.
    pub(crate) fn status_received(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        node: &Arc<str>,
        status: &[u8],
        turn: &mut Turn<'_>,
    ) {
        let may_exchange = router.clients.role(from).is_outgoing()
            || self
                .links
                .get(&from)
                .is_some_and(|it| it.may_exchange(router.store, router.clients, from));
        self.exchanges
            .received(router, from, node, status, may_exchange, turn);
        self.held.abandon_replaced(router.store, turn.now.monotonic);
    }

    /// Handles the reply of a target to a step of a comparison.
    pub(crate) fn replied(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        reply: &[u8],
        turn: &mut Turn<'_>,
    ) {
        if let Some(index) = store
            .mirrors()
            .sources
            .iter()
            .position(|it| it.connection == Some(from))
        {
            self.jobs[index].schedule.replied(store, index, reply, turn);
            let all = &store.mirrors().sources[index].comparisons;
            store.mirrors_mut().has_news |= all.ended == all.begun;
        }
    }

    /// Whether [`Mirrors::advance`] may have work.
    pub(crate) fn is_in_use(&self, store: &Store, clients: &Clients) -> bool {
        let is_source = store.mirrors().is_on() || !self.postponed.is_empty();
        is_source
            || !self.links.is_empty()
            || store.mirrors_record().is_some()
            || store.mirrors().has_lost_message
            || !store.mirrors().in_transit.is_empty()
            || self.removals.has_held()
            || !store.mirrors().purges.is_empty()
            || clients.oldest_mirror_wait().is_some()
    }

    /// When [`Mirrors::advance`] needs a turn.
    pub(crate) fn deadline(&self, store: &Store, clients: &Clients, now: Now) -> Option<Instant> {
        if !self.is_in_use(store, clients) {
            return None;
        }
        let watch = store.mirrors();
        let mut jobs = self.jobs.iter().zip(&watch.sources);
        if watch.has_staged()
            || watch.moves.has_due()
            || !watch.created.is_empty()
            || !watch.mqtt.is_empty()
            || !watch.offsets.is_empty()
            || !watch.refilled.is_empty()
            || self.links.values().any(|it| it.is_ready(store))
            || self.purge.is_ready(store)
            || jobs.any(|(it, source)| {
                it.announced.is_some()
                    || it.backlog.is_ready(store, source)
                    || source.has_lost_events
                    || store.queue(source.queue).is_none()
            })
        {
            return Some(now.monotonic);
        }
        let poll = self
            .removals
            .has_held()
            .then(|| now.monotonic.after(HELD_POLL));
        let jobs = self.jobs.iter().zip(&watch.sources);
        poll.into_iter()
            .chain(
                jobs.filter_map(|(it, source)| it.schedule.deadline(store, source, now.monotonic)),
            )
            .chain(
                watch
                    .in_transit
                    .deadline(source::transit_timeout(store), now.monotonic),
            )
            .chain(source::sync_deadline(store, clients))
            .chain(self.exchanges.deadline(store, now.monotonic))
            .min()
    }

    /// Does a portion of the background work, before dispatch.
    pub(crate) fn advance(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) {
        assert_eq!(
            self.jobs.len(),
            router.store.mirrors().sources.len(),
            "each source has its jobs"
        );
        for index in (0..self.jobs.len()).rev() {
            // An operator has deleted its queue.
            if router
                .store
                .queue(router.store.mirrors().sources[index].queue)
                .is_none()
            {
                let mirror = self.remove(router.store, index);
                self.postponed.push(mirror);
            }
        }
        self.add_postponed(router.store, router.clients, turn);
        router.store.release_moves(turn);
        router.store.review_recovered_moves();
        self.exchanges.advance(router, turn);
        review_completeness(router.store, router.cluster, turn);
        if self.removals.has_held() {
            self.removals.retry_held(router, turn);
        }
        self.purge.advance(router.store, depager, turn);
        for (index, jobs) in self.jobs.iter_mut().enumerate() {
            jobs.announce(router.store, index, turn);
            release_events(router.store, turn);
            let source = &router.store.mirrors().sources[index];
            // A message that is on its way to thousands of queues would be seen on only some.
            if jobs.announced.is_none()
                && jobs.backlog.is_ready(router.store, source)
                && !router.store.has_fan_out()
            {
                jobs.backlog.advance(router, index, depager, turn);
                let source = &router.store.mirrors().sources[index];
                if source.backlog.is_none() {
                    log(&source.name, MirrorNotice::BacklogQueued, turn);
                }
            }
        }
        announce_mqtt(router.store, turn);
        compare::history::announce_changes(router.store, &mut self.jobs, turn);
        if !router.store.has_fan_out() {
            self.compare(router, depager, turn);
        }
        release_events(router.store, turn);
        release_forwarders(router.store, router.clients, turn);

        review_sync(router.store, router.clients, turn);
        router.clients.release_mirrored(router.store, turn);
    }

    /// Continues the comparisons with targets and with sources.
    fn compare(&mut self, router: &mut Router<'_>, depager: &mut Depager, turn: &mut Turn<'_>) {
        source::review_losses(router.store, turn);
        for (index, jobs) in self.jobs.iter_mut().enumerate() {
            let source = &router.store.mirrors().sources[index];
            let dialect = source.dialect;
            if source.awaits_level
                && turn.storage.allows(Level::FOURTH)
                && let Some((connection, target)) = source.connection.zip(source.target.clone())
            {
                jobs.attached(router.store, index, connection, target, dialect, turn);
            }
        }
        let to = &mut Parts {
            store: router.store,
            cluster: router.cluster,
            depager,
        };
        for (connection, link) in &mut self.links {
            link.advance(to, router.clients, *connection, turn);
        }
        for (index, jobs) in self
            .jobs
            .iter_mut()
            .enumerate()
            .filter(|(_, it)| it.announced.is_none())
        {
            jobs.schedule.advance(to, index, &self.verified, turn);
        }
    }

    /// Passes on a read of a page.
    pub(crate) fn page_read(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        read: Read<'_>,
        turn: &mut Turn<'_>,
    ) {
        for jobs in &mut self.jobs {
            jobs.backlog.complete(read);
            jobs.schedule.complete(read);
        }
        self.links.values_mut().for_each(|it| it.complete(read));
        self.purge.complete(read);
        self.removals.locator.complete(read);
        for connection in self.reading.drain(..) {
            clients.end_job(store, Some(connection), turn);
        }
    }

    /// Forgets a connection.
    pub(crate) fn closed(&mut self, store: &mut Store, connection: ConnectionId) {
        self.links.remove(&connection);
        store.mirrors_mut().incoming.remove(&connection);
        self.exchanges.closed(store, connection);
        self.held.closed(connection);
        for source in &mut store.mirrors_mut().sources {
            source.connection.take_if(|it| *it == connection);
        }
    }
}
