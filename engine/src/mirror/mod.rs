// SPDX-License-Identifier: Apache-2.0
//! Mirrors: the background work of a source, and all that a target does; see [`hind_model::site::mirror`].
//!
//! At the source, [routing](crate::routing::mirror) and [the store](crate::store::mirrors) write each event in the same
//! unit of the journal as its cause. Nothing here depends on a connection.

mod backlog;
mod duplicates;
mod locator;
mod permissions;
mod purge;
mod reader;
mod removal;
mod source;
mod target;

use std::sync::Arc;
use std::time::Duration;

use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::Body;
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::{Action, MirrorEvent};
use hind_model::site::{Mirror, SiteSettings};
use hind_model::time::{Instant, Now};

use crate::bindings::delete_address::AddressDeletions;
use crate::clients::Clients;
use crate::mirror::source::{forget_others, review_sync};
use crate::notice::Notice;
use crate::notice::site::{MirrorNotice, SiteEvent};
use crate::paging::Depager;
use crate::routing::Router;
use crate::routing::mirror::release_events;
use crate::storage::Level;
use crate::storage::record::{Row, RowKey};
use crate::store::Store;
use crate::store::mirror_spans::restore_spans;
use crate::turn::Turn;
use permissions::Grant;
use purge::Purge;
pub(crate) use reader::Read;
use removal::Removals;
use source::Jobs;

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
    /// The connections that bring a mirror, each with the refusal that has ended its link. Events that were sent behind a
    /// refused one must not overtake it.
    links: OrderedMap<ConnectionId, (Grant, Option<Refusal>)>,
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
}

fn log(name: &Arc<str>, notice: MirrorNotice, turn: &mut Turn<'_>) {
    let event = SiteEvent::Mirror(Arc::clone(name), notice);
    turn.notices.push(Notice::Site(Box::new(event)));
}

impl Mirrors {
    /// After recovery.
    pub(crate) fn restore(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        restore_spans(store, turn);
        self.removals.restore(store);
    }

    /// Makes these the mirrors. One whose settings are unchanged keeps its state.
    pub(crate) fn deploy(
        &mut self,
        router: &mut Router<'_>,
        sites: &SiteSettings,
        turn: &mut Turn<'_>,
    ) {
        release_events(router.store, router.pages, turn);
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

    /// Notes the node id of the target of a connection's mirror.
    pub(crate) fn attached(
        store: &mut Store,
        (name, connection): (&str, ConnectionId),
        target: Arc<str>,
    ) {
        if let Some(source) = store
            .mirrors_mut()
            .sources
            .iter_mut()
            .find(|it| *it.name == *name)
        {
            (source.target, source.connection) = (Some(target), Some(connection));
        }
    }

    /// Whether [`Mirrors::advance`] may have work.
    pub(crate) fn is_in_use(&self, store: &Store, clients: &Clients) -> bool {
        let is_source = store.mirrors().is_on() || !self.postponed.is_empty();
        is_source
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
        if !watch.staged.is_empty()
            || !watch.created.is_empty()
            || self.purge.is_ready(store)
            || jobs.any(|(it, source)| {
                it.announced.is_some()
                    || it.backlog.is_ready(store, source)
                    || store.queue(source.queue).is_none()
            })
        {
            return Some(now.monotonic);
        }
        let poll = self
            .removals
            .has_held()
            .then(|| now.monotonic.after(HELD_POLL));
        poll.into_iter()
            .chain(source::sync_deadline(store, clients))
            .min()
    }

    /// Does a portion of the background work, before dispatch.
    pub(crate) fn advance(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) {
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
        if self.removals.has_held() {
            self.removals.retry_held(router, turn);
        }
        self.purge.advance(router.store, depager, turn);
        for (index, jobs) in self.jobs.iter_mut().enumerate() {
            jobs.announce(router.store, index, turn);
            release_events(router.store, router.pages, turn);
            let source = &router.store.mirrors().sources[index];
            // A message that is on its way to thousands of queues would be seen on only some.
            if jobs.announced.is_none()
                && jobs.backlog.is_ready(router.store, source)
                && !router.own.fan_outs.is_enqueuing()
            {
                jobs.backlog.advance(router, index, depager, turn);
                let source = &router.store.mirrors().sources[index];
                if source.backlog.is_none() {
                    log(&source.name, MirrorNotice::BacklogQueued, turn);
                }
            }
        }
        // Every unit is committed by now, so these have been removed already.
        router.store.mirrors_mut().staged.pop_front();
        router.store.mirrors_mut().unclaimed = None;
        review_sync(router.store, router.clients, turn);
        router.clients.release_mirrored(router.store, turn);
    }

    /// Passes on a read of a page.
    pub(crate) fn page_read(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        read: Read<'_>,
        turn: &mut Turn<'_>,
    ) {
        self.jobs
            .iter_mut()
            .for_each(|it| it.backlog.complete(read));
        self.purge.complete(read);
        self.removals.locator.complete(read);
        for connection in self.reading.drain(..) {
            clients.end_job(store, Some(connection), turn);
        }
    }

    /// Admits the link of another broker's mirror.
    ///
    /// # Errors
    /// The user may not send to its address, or the store must stay readable for an older backup.
    pub(crate) fn attach(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        (from, session): (ConnectionId, SessionId),
        address: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let grant = Grant::check(store, clients, (from, session), address)?;
        if !turn.storage.allows(Level::THIRD) {
            return Err(Refusal::LimitReached(
                "format level: a mirror's target needs a backup of this release that is in sync",
            ));
        }
        // The entry raises the store to the level of its marks.
        if store.cluster_entries().row(RowKey::MirrorTarget).is_none() {
            let record = store.row_record(Row::MirrorTarget, turn.now.wall, turn);
            store.commit(Some(from), &[record], true, turn);
        }
        self.links.insert(from, (grant, None));
        Ok(())
    }

    /// Forgets a connection.
    pub(crate) fn closed(&mut self, connection: ConnectionId) {
        self.links.remove(&connection);
    }

    /// Checks that a connection may send an event.
    ///
    /// # Errors
    /// It has no link, has lost the permission, or an earlier event was refused.
    pub(crate) fn admit(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        (from, session): (ConnectionId, SessionId),
        send: &Send,
    ) -> Result<(), Refusal> {
        match self.links.get_mut(&from) {
            None => Err(Refusal::Unknown("mirror link")),
            Some((_, Some(refusal))) => Err(refusal.clone()),
            Some((grant, None)) => grant.authorize(store, clients, (from, session), &send.message),
        }
    }

    /// Refuses the further events of a connection until it attaches again.
    pub(crate) fn refuse(&mut self, from: ConnectionId, refusal: &Refusal) {
        if let Some((_, refused)) = self.links.get_mut(&from) {
            refused.get_or_insert_with(|| refusal.clone());
        }
    }

    /// Applies an admitted event, whose large body is `upload`. Returns false if it must be repeated: its connection then waits
    /// for a page.
    ///
    /// # Errors
    /// The event is malformed, or its address or queue cannot be created.
    pub(crate) fn receive(
        &mut self,
        mut to: Applied<'_>,
        from: ConnectionId,
        (send, upload): (&Send, Option<Body>),
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let event = MirrorEvent::of(&send.message).ok_or(Refusal::Unknown("mirror event"))?;
        if to.router.store.mirrors().is_on() {
            to.router.store.mirrors_mut().via = Some(event.via.into());
        }
        let result = match event.action {
            Action::Send => {
                let mut message = MirrorEvent::unwrap(&send.message);
                message.body = upload.unwrap_or(message.body);
                to.store(from, (&event, message), turn).map(|()| true)
            }
            action if action.is_removal() => {
                Ok(self.acknowledge(&mut to.router, to.depager, from, &event, turn))
            }
            _ => {
                let body = send
                    .message
                    .body
                    .inline()
                    .and_then(|it| str::from_utf8(it).ok());
                to.bind(from, (&event, body.unwrap_or_default()), turn)
                    .map(|()| true)
            }
        };
        to.router.store.mirrors_mut().via = None;
        result
    }

    fn acknowledge(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let name = event.queues.first().copied().unwrap_or_default();
        let Some(queue) = router.store.queues().named(name) else {
            if !std::mem::replace(&mut self.has_unknown_queue, true) {
                log(
                    &event.via.into(),
                    MirrorNotice::UnknownQueue(name.into()),
                    turn,
                );
            }
            return true;
        };
        let is_done = !router.store.is_mirrored(queue)
            || self
                .removals
                .apply(router, depager, (from, queue.id()), event, turn);
        if !is_done {
            router.clients.begin_job(Some(from));
            self.reading.push(from);
        }
        is_done
    }
}
