// SPDX-License-Identifier: Apache-2.0
//! Sets up the mirrors of the configuration: their queues, the announcement of addresses and queues, and the limit of `sync`.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, MessageId, QueueId};
use hind_model::site::Mirror;
use hind_model::site::mirror::queue_name;
use hind_model::time::Instant;

use super::backlog::Backlog;
use super::log;
use crate::bindings::NewQueue;
use crate::bindings::create_queue;
use crate::bindings::delete_queue;
use crate::bindings::ensure_address;
use crate::bindings::mirror::announce_binding;
use crate::context::Context;
use crate::context::facts::Subject;
use crate::context::mirrors::Source;
use crate::notice::site::MirrorNotice;
use crate::routing::Router;
use crate::storage::Position;
use crate::storage::record::{MirrorProgress, Record, Row, RowKey, Table};
use crate::turn::Turn;

/// Where a backlog begins.
const START: (AddressId, MessageId) = (AddressId(0), MessageId(0));

/// The background work of one [`Source`].
#[derive(Debug)]
pub(super) struct Jobs {
    /// The last address or queue that was announced, while others are still to come.
    pub announced: Option<Subject>,
    /// It announces no queues but those of the configuration. The other half of a dual mirror may have deleted one meanwhile,
    /// and would get it back.
    is_resumed: bool,
    pub backlog: Backlog,
}

impl Jobs {
    /// Adds a mirror, with its queue. One that the journal does not know, or whose durable queue is gone, begins with the backlog.
    pub fn begin(
        router: &mut Router<'_>,
        name: &Arc<str>,
        settings: &Mirror,
        turn: &mut Turn<'_>,
    ) -> Self {
        router.cx.separate_ids(turn.now.wall);
        router.cx.reserve_ids_ahead(turn);
        let (state, queue) = (&router.cx.state, queue_name(name));
        let is_lost = settings.durable && state.queues.named(&queue).is_none();
        let entries = state.cluster_entries();
        let stored = match entries.row(RowKey::Mirror(name)) {
            Some(Row::Mirror { progress, .. }) if !is_lost => Some(progress.clone()),
            _ => None,
        };
        let is_resumed = settings.durable
            && stored == Some(completion(settings))
            && entries.row(RowKey::MirrorTarget).is_some();
        let backlog = match stored {
            None => Some(START),
            Some(MirrorProgress::Backlog(address, message)) => Some((address, message)),
            Some(MirrorProgress::WithQueues(_) | MirrorProgress::WithoutQueues) => None,
        };
        // The events of a removed mirror, or those imported from Artemis, would repeat what the backlog brings.
        let outdated = state.queues.named(&queue).filter(|_| stored.is_none());
        if let Some(outdated) = outdated.map(|it| it.id()) {
            delete_queue(router.cx, None, outdated, turn);
        }
        let index = router.cx.mirrors.sources.len();
        let lacks_lock = router.cx.mirrors.unlocked.contains(name);
        router.cx.mirrors.sources.push(Source {
            lacks_lock,
            name: Arc::clone(name),
            settings: settings.clone(),
            queue: QueueId(0),
            target: None,
            connection: None,
            backlog,
            is_sync: settings.sync,
            confirmed: MessageId(0),
            confirmed_time: turn.now.wall,
            barrier: Position(0),
        });
        // First, so that the store has its format level before it has an event.
        if stored.is_none() {
            let record = progress_record(router.cx, index, turn);
            router.cx.commit(None, &[record], true, turn);
        }
        router.cx.mirrors.sources[index].queue =
            Self::ensure_queue(router, &queue, settings.durable, turn);
        Self {
            announced: Some(Subject::Address(AddressId(0))),
            is_resumed,
            backlog: Backlog::default(),
        }
    }

    fn ensure_queue(
        router: &mut Router<'_>,
        name: &Arc<str>,
        durable: bool,
        turn: &mut Turn<'_>,
    ) -> QueueId {
        let existing = router.cx.state.queues.named(name).map(|it| it.id());
        let id = existing.unwrap_or_else(|| {
            let routing = RoutingType::Anycast;
            let new = NewQueue {
                name: Arc::clone(name),
                address: ensure_address(router.cx, None, name, &[routing], false, turn),
                routing,
                filter: Arc::default(),
                user: Arc::default(),
                options: QueueOptions::of_broker(),
                durable,
                auto_created: false,
            };
            create_queue(router.cx, None, new, turn)
        });
        router.cx.state.reserve_for_broker(id);
        id
    }

    /// Announces the next addresses and queues.
    pub fn announce(&mut self, cx: &mut Context, index: usize, turn: &mut Turn<'_>) {
        while let Some(last) = self.announced.filter(|_| !cx.is_exhausted()) {
            cx.spend(1);
            self.announced = last.next(&cx.state);
            match self.announced {
                Some(Subject::Queue(id))
                    if self.is_resumed
                        && !cx.state.queues.get(id).is_some_and(|it| it.is_configured()) => {}
                Some(subject) => announce_binding(cx, (index, None), subject, turn),
                None if self.is_resumed || cx.mirrors.sources[index].backlog.is_some() => {}
                None => {
                    let record = progress_record(cx, index, turn);
                    cx.commit(None, &[record], true, turn);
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
pub(super) fn sync_deadline(cx: &Context) -> Option<Instant> {
    let (event, since) = cx.mirrors.holds.oldest()?;
    let late = cx
        .mirrors
        .sources
        .iter()
        .filter(|it| it.delays(&cx.state, event));
    Some(since.after(late.filter_map(|it| it.settings.sync_timeout()).min()?))
}

/// Forgets the mirrors that are not `wanted`. They have missed events, so each is a new one if it returns. Their queues stay.
pub(super) fn forget_others(cx: &mut Context, wanted: impl Fn(&str) -> bool, turn: &mut Turn<'_>) {
    let mut unit = Vec::new();
    for entry in cx.state.cluster_entries().of(Table::Mirrors).after(0) {
        if let Row::Mirror {
            connection: name, ..
        } = &*entry.row
            && !wanted(name)
        {
            unit.push(Record::SettingRemoved(entry.id));
            let queue = cx.state.queues.named(&queue_name(name));
            let events = queue.map_or(0, |it| cx.state.message_count(it.id()));
            log(name, MirrorNotice::Removed { events }, turn);
        }
    }
    cx.commit(None, &unit, true, turn);
}

/// The record of how far a mirror's backlog has been sent.
pub(super) fn progress_record(cx: &mut Context, index: usize, turn: &mut Turn<'_>) -> Record {
    let source = &cx.mirrors.sources[index];
    let row = Row::Mirror {
        connection: Arc::clone(&source.name),
        progress: match source.backlog {
            Some((address, message)) => MirrorProgress::Backlog(address, message),
            None => completion(&source.settings),
        },
    };
    cx.row_record(row, turn.now.wall, turn)
}

/// Makes a mirror asynchronous when a client has waited too long for it, and synchronous again when it has caught up.
pub(super) fn review_sync(cx: &mut Context, turn: &mut Turn<'_>) {
    let oldest = cx.mirrors.holds.oldest();
    for source in cx.mirrors.sources.iter_mut().filter(|it| it.settings.sync) {
        let Some(timeout) = source.settings.sync_timeout() else {
            continue;
        };
        if !source.is_sync {
            let (events, millis) = source.lag(&cx.state, turn.now.wall);
            if events == 0 || u128::from(millis) < timeout.as_millis() / 4 {
                source.is_sync = true;
                log(&source.name, MirrorNotice::SyncResumed, turn);
            }
        } else if let Some((event, since)) = oldest
            && since.after(timeout) <= turn.now.monotonic
            && source.delays(&cx.state, event)
        {
            source.is_sync = false;
            log(&source.name, MirrorNotice::SyncTimedOut(timeout), turn);
        }
    }
}
