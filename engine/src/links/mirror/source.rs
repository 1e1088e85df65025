// SPDX-License-Identifier: Apache-2.0
//! Sets up the mirrors of the configuration: their queues, the announcement of addresses and queues, and the limit of `sync`.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::site::Mirror;
use hind_model::site::mirror::{Dialect, queue_name};
use hind_model::time::Instant;

use super::backlog::Backlog;
use super::compare::Schedule;
use super::log;
use super::site::switch::resume_sync;
use crate::bindings::{delete_queue, ensure_own_queue};
use crate::clients::Clients;
use crate::journal::record::{MirrorProgress, Record, Row, RowKey, Table};
use crate::journal::{Level, Position};
use crate::notice::site::MirrorNotice;
use crate::store::Store;
use crate::store::causes::MirrorWait;
use crate::store::commit::mirror_command::announce_binding;
use crate::store::facts::Subject;
use crate::store::mirrors::subscriptions::Completeness;
use crate::store::mirrors::{Announcement, Comparisons, Source};
use crate::turn::Turn;

/// Where a backlog begins.
const START: (AddressId, MessageId) = (AddressId(0), MessageId(0));

/// The background work of one [`Source`].
#[derive(Debug)]
pub(super) struct Jobs {
    /// The last address or queue that was announced, while others are still to come.
    pub announced: Option<Subject>,
    /// The mirror announces no queues but those of the configuration. The other half of a dual mirror may have deleted one meanwhile,
    /// and would get it back.
    is_resumed: bool,
    pub backlog: Backlog,
    pub schedule: Schedule,
}

impl Jobs {
    /// Adds a mirror, with its queue. One that the journal does not know, or whose durable queue is gone, begins with the backlog.
    pub fn begin(
        store: &mut Store,
        clients: &mut Clients,
        name: &Arc<str>,
        settings: &Mirror,
        turn: &mut Turn<'_>,
    ) -> Self {
        store.separate_ids(turn.wall());
        store.reserve_ids_ahead(turn);
        let (state, queue) = (store.state(), queue_name(name));
        let is_lost = settings.durable && state.queues().named(&queue).is_none();
        let entries = state.cluster_entries();
        let stored = match entries.row(RowKey::Mirror(name)) {
            Some(Row::Mirror { progress, .. }) if !is_lost => Some(progress.clone()),
            _ => None,
        };
        let is_resumed = settings.durable
            && stored == Some(completion(settings))
            && entries.row(RowKey::MirrorTarget).is_some();
        let has_other_filter = matches!(&stored, Some(MirrorProgress::WithQueues(it)) if !it.is_empty() && **it != *settings.address_filter);
        let backlog = match stored {
            None => Some(START),
            Some(MirrorProgress::Backlog(address, message)) => Some((address, message)),
            Some(MirrorProgress::WithQueues(_) | MirrorProgress::WithoutQueues) => None,
        };
        // The events of a removed mirror, or those imported from Artemis, would repeat what the backlog brings.
        let outdated = state.queues().named(&queue).filter(|_| stored.is_none());
        if let Some(outdated) = outdated.map(|it| it.id()) {
            delete_queue(store, clients, None, outdated, turn);
        }
        if stored.is_none() && !store.has_runs() && turn.storage.allows(Level::FOURTH) {
            store.begin_runs(turn);
        }
        let target = store
            .mirrors_record()
            .and_then(|it| it.target_of(name))
            .cloned();
        let (index, is_extended) = (store.mirrors().sources.len(), store.has_runs());
        let peer = target.as_ref().and_then(|it| store.peer_site(it));
        let (has_addenda, suspended_at) = (
            peer.is_some(),
            peer.filter(|it| it.is_sync_suspended && settings.sync)
                .map(|_| store.last_id()),
        );
        let sync_from = settings
            .sync_timeout()
            .map_or(MessageId(0), |_| store.last_id());
        let lacks_lock = store.mirrors().unlocked.contains(name);
        store.mirrors_mut().sources.push(Source {
            dialect: Dialect::Artemis,
            has_addenda,
            completeness: Completeness::Complete,
            complete_until: 0,
            suspended_at,
            sync_from,
            lacks_lock,
            name: Arc::clone(name),
            settings: settings.clone(),
            queue: QueueId(0),
            target,
            connection: None,
            backlog,
            is_sync: settings.sync && suspended_at.is_none(),
            confirmed: MessageId(0),
            held_from: None,
            confirmed_time: turn.wall().stamp(),
            barrier: Position(0),
            sent_ahead: OrderedSet::new(),
            is_extended,
            awaits_level: false,
            has_lost_events: false,
            is_loss_logged: false,
            owes_deletions: has_other_filter,
            heard_at: turn.now.monotonic,
            comparisons: Comparisons::default(),
        });
        // First, so that the store has its format level before it has an event.
        if stored.is_none() {
            let record = progress_record(store, index, turn);
            store.write(None, &[record], true, turn);
        }
        assert!(
            store.cluster_entries().row(RowKey::Mirror(name)).is_some(),
            "a mirror's progress is stored before its first event"
        );
        let queue = Self::ensure_queue(store, &queue, settings.durable, turn);
        store.mirrors_mut().sources[index].queue = queue;
        Self {
            announced: Some(Subject::Address(AddressId(0))),
            is_resumed,
            backlog: Backlog::default(),
            schedule: Schedule::default(),
        }
    }

    fn ensure_queue(
        store: &mut Store,
        name: &Arc<str>,
        durable: bool,
        turn: &mut Turn<'_>,
    ) -> QueueId {
        let id = ensure_own_queue(
            store,
            name,
            RoutingType::Anycast,
            QueueOptions::of_broker(),
            durable,
            turn,
        );
        store.state_mut().reserve_for_broker(id);
        id
    }

    /// The link has been attached to this node.
    pub fn attached(
        &mut self,
        store: &mut Store,
        index: usize,
        connection: ConnectionId,
        target: Arc<str>,
        dialect: Dialect,
        turn: &mut Turn<'_>,
    ) {
        let source = &mut store.mirrors_mut().sources[index];
        if source
            .target
            .replace(Arc::clone(&target))
            .is_some_and(|it| it != target)
        {
            (self.announced, self.is_resumed) = (Some(Subject::Address(AddressId(0))), false);
        }
        let is_hind = dialect > Dialect::Artemis;
        source.dialect = dialect;

        let (name, is_extended) = (
            Arc::clone(&source.name),
            is_hind && turn.storage.allows(Level::FOURTH),
        );
        (source.connection, source.heard_at) = (Some(connection), turn.now.monotonic);
        (source.is_extended, source.comparisons.is_wanted) = (is_extended, true);
        source.awaits_level = is_hind && !is_extended;
        if is_extended && !store.has_runs() {
            // An earlier release has kept no runs, so a restore may have lost any older message.
            let first = store.new_id(turn);
            store.restart_runs(first, turn);
        }
        if store.has_runs() {
            store.change_mirrors_record(turn, |record| {
                record.targets.retain(|it| it.0 != name);
                record.targets.extend(is_extended.then_some((name, target)));
                record.targets.sort();
            });
        }
    }

    /// Announces the next addresses and queues.
    pub fn announce(&mut self, store: &mut Store, index: usize, turn: &mut Turn<'_>) {
        while let Some(last) = self.announced.filter(|_| !store.is_exhausted()) {
            store.spend(1);
            self.announced = last.next(store.state());
            match self.announced {
                Some(Subject::Queue(id))
                    if self.is_resumed && !store.queue(id).is_some_and(|it| it.is_configured()) => {
                }
                Some(subject) => announce_binding(
                    store,
                    index,
                    &Announcement {
                        subject,
                        via: None,
                        is_change: false,
                    },
                    turn,
                ),
                None if self.is_resumed || store.mirrors().sources[index].backlog.is_some() => {}
                None => {
                    let record = progress_record(store, index, turn);
                    store.write(None, &[record], true, turn);
                }
            }
        }
    }
}

/// The progress of a mirror that has sent its backlog: which queues it has announced.
fn completion(settings: &Mirror) -> MirrorProgress {
    match settings.queue_creation {
        true => MirrorProgress::WithQueues((*settings.address_filter).into()),
        false => MirrorProgress::WithoutQueues,
    }
}

/// When the client that has waited longest stops waiting for some mirror.
pub(super) fn sync_deadline(store: &Store, clients: &Clients) -> Option<Instant> {
    let MirrorWait { event, since } = clients.oldest_mirror_wait()?;
    let late = store
        .mirrors()
        .sources
        .iter()
        .filter(|it| it.delays(store.state(), event));
    Some(since.after(late.filter_map(|it| it.settings.sync_timeout()).min()?))
}

/// How long a producer waits until another node has its message; `None`: without limit.
pub(super) fn transit_timeout(store: &Store) -> Option<Duration> {
    let waiting = store.mirrors().sources.iter().filter(|it| it.settings.sync);
    waiting
        .map(|it| it.settings.sync_timeout())
        .try_fold(Duration::ZERO, |longest, it| Some(longest.max(it?)))
}

/// Reacts to events that no target will get, and to messages that this broker cannot read.
pub(super) fn review_losses(store: &mut Store, turn: &mut Turn<'_>) {
    let has_lost_message = std::mem::take(&mut store.mirrors_mut().has_lost_message);
    if has_lost_message && store.has_runs() {
        let first = store.new_id(turn);
        store.restart_runs(first, turn);
    }
    let mirrors = store.mirrors_mut();
    for source in &mut mirrors.sources {
        let has_lost_events = std::mem::take(&mut source.has_lost_events);

        if has_lost_events && !std::mem::replace(&mut source.is_loss_logged, true) {
            log(&source.name, MirrorNotice::EventsLost, turn);
        }
        source.comparisons.is_wanted |= has_lost_events || has_lost_message;
        source.owes_deletions |= has_lost_events;
        mirrors.has_news |= has_lost_events;
    }
}

/// Forgets the mirrors that are not `wanted`. They have missed events, so each is a new one if it returns. Their queues stay.
pub(super) fn forget_others(store: &mut Store, wanted: impl Fn(&str) -> bool, turn: &mut Turn<'_>) {
    let mut unit = Vec::new();
    for entry in store.cluster_entries().of(Table::Mirrors).after(0) {
        if let Row::Mirror {
            connection: name, ..
        } = &*entry.row
            && !wanted(name)
        {
            unit.push(Record::SettingRemoved(entry.id));
            let queue = store.queues().named(&queue_name(name));
            let events = queue.map_or(0, |it| store.message_count(it.id()));
            log(name, MirrorNotice::Removed { events }, turn);
        }
    }
    store.write(None, &unit, true, turn);
}

/// The record of how far a mirror's backlog has been sent.
pub(super) fn progress_record(store: &mut Store, index: usize, turn: &mut Turn<'_>) -> Record {
    let source = &store.mirrors().sources[index];
    let row = Row::Mirror {
        connection: Arc::clone(&source.name),
        progress: match source.backlog {
            Some((address, message)) => MirrorProgress::Backlog(address, message),
            None => completion(&source.settings),
        },
    };
    store.row_record(row, turn.wall().stamp(), turn)
}

/// Makes a mirror asynchronous when a client has waited too long for it, and synchronous again when it has caught up.
pub(super) fn review_sync(store: &mut Store, clients: &Clients, turn: &mut Turn<'_>) {
    let oldest = clients.oldest_mirror_wait();
    for index in 0..store.mirrors().sources.len() {
        let source = &store.mirrors().sources[index];
        if source.suspended_at.is_some() {
            resume_sync(store, index, turn);
            continue;
        }
        let Some(timeout) = source
            .settings
            .sync_timeout()
            .filter(|_| source.settings.sync)
        else {
            continue;
        };
        let notice = if source.is_sync {
            let is_late = |it: MirrorWait| {
                it.since.after(timeout) <= turn.now.monotonic
                    && source.delays(store.state(), it.event)
            };
            oldest
                .is_some_and(is_late)
                .then_some(MirrorNotice::SyncTimedOut(timeout))
        } else {
            let (events, millis) = source.lag(store.state(), turn.wall());
            let has_caught_up = events == 0 || u128::from(millis) < timeout.as_millis() / 4;
            has_caught_up.then_some(MirrorNotice::SyncResumed)
        };
        if let Some(notice) = notice {
            log(&source.name, notice, turn);
            store.mirrors_mut().sources[index].is_sync ^= true;
            store.mirrors_mut().sources[index].sync_from = store.last_id();
        }
    }
}
