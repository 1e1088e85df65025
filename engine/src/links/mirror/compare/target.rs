// SPDX-License-Identifier: Apache-2.0
//! The target's side of one comparison.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::outgoing::Order;
use hind_model::site::SiteOrder;
use hind_model::site::mirror::{MirrorEvent, filter_selects};

use super::message::{Item, Likeness, Reply, Request, Verdict};
use super::reconciliation::{KEYS_MAX, Reconciliation, Ticks};
use super::summary::{ALL, Certain, Key, Range, Scope, origin_hash, tally};
use super::{Equality, Parts, Verified};
use crate::clients::Clients;
use crate::journal::record::sites::{BEHIND, Deleted};
use crate::journal::record::{PendingAcknowledgement, Standing};
use crate::links::mirror::mqtt;
use crate::links::mirror::reader::Read;
use crate::links::mirror::removal::forget_early;
use crate::links::mirror::scan::{Portion, Scan};
use crate::links::mirror::seen::repeat_deletion_in;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::commit::mirror_command::definition;
use crate::turn::Turn;

const MALFORMED: Refusal = Refusal::Unknown("step of a mirror's comparison");

/// The scan of a queue, the source's ranges, and those that the scan fills.
type Tally = (Scan, Vec<Range>, Vec<Range>);

/// What the target is doing.
#[derive(Debug)]
enum Work {
    /// The target waits for the next request.
    Nothing,
    /// The target judges these items. The last of the verdicts may await a scan.
    Judging {
        items: VecDeque<(u32, Item)>,
        verdicts: Vec<Verdict>,
        scan: Option<Tally>,
    },
    Reconciling(Scan, Reconciliation),
    /// The target looks for the messages that were consumed here among the missing ones, from this index on.
    Excluding(QueueId, usize, Reconciliation),
    /// The target reconciles the queues that the source has not named, from this one on.
    Clearing {
        after: QueueId,
        scan: Option<Scan>,
        reconciliation: Reconciliation,
    },
    /// The target forgets the early acknowledgements in the rows between these ids.
    Forgetting((u64, u64), Reconciliation),
    /// The target replies when the source has its events up to this id.
    Replying(Reply, MessageId),
}

/// Answers the requests of one link.
#[derive(Debug)]
pub(in crate::links::mirror) struct Responder {
    connection: ConnectionId,
    source: Arc<str>,
    serial: u64,
    scope: Scope,
    /// The last message when the comparison began, and when its latest request arrived.
    last: (MessageId, MessageId),
    named: OrderedSet<QueueId>,
    keys: Vec<Key>,
    work: Work,
}

pub(super) fn send_reply(
    store: &mut Store,
    clients: &mut Clients,
    to: ConnectionId,
    reply: Bytes,
    turn: &mut Turn<'_>,
) {
    let order = Order::Site(SiteOrder::MirrorReply(reply));
    clients.send_event(store, to, Event::Outgoing(Box::new(order)), turn);
}

/// Tells the source on a connection that this broker differs from it.
pub(in crate::links::mirror) fn ask_for_comparison(
    store: &mut Store,
    clients: &mut Clients,
    to: ConnectionId,
    turn: &mut Turn<'_>,
) {
    send_reply(store, clients, to, Reply::Differs.encode(0), turn);
}

impl Responder {
    /// Takes a request. One of another comparison than the link's last is ignored.
    ///
    /// # Errors
    /// The request is malformed.
    pub fn receive(
        current: &mut Option<Self>,
        store: &mut Store,
        connection: ConnectionId,
        event: &MirrorEvent<'_>,
        body: &[u8],
        verified: &mut Verified,
    ) -> Result<(), Refusal> {
        let (serial, request) = Request::decode(body).ok_or(MALFORMED)?;
        store.spend_each(body.len() / 256);
        if let Request::Begin(filter) = request {
            *current = Some(Self::begin(store, connection, event.via, serial, filter));
            return Ok(());
        }
        let Some(this) = current.as_mut().filter(|it| it.serial == serial) else {
            return Ok(());
        };
        this.last.1 = store.last_id();
        this.work = match request {
            Request::Begin(_) => return Ok(()),
            // An operator may have taken over meanwhile.
            _ if !accepts(store, &this.source) => Work::Replying(Reply::Declined, MessageId(0)),
            Request::Summary(items) => Work::Judging {
                items: (0..).zip(items).collect(),
                verdicts: Vec::new(),
                scan: None,
            },
            Request::Keys(keys)
                if this.keys.len() + keys.len() > KEYS_MAX
                    || !this.keys.last().into_iter().chain(&keys).is_sorted() =>
            {
                return Err(MALFORMED);
            }
            Request::Keys(keys) => {
                this.keys.extend(keys);
                Work::Nothing
            }
            Request::Reconcile(ranges, certain) => {
                let queue = event
                    .queues
                    .first()
                    .and_then(|it| store.queues().named(it))
                    .filter(|it| store.is_mirrored(it));
                let reconciliation = Reconciliation {
                    ranges,
                    keys: Ticks::of(std::mem::take(&mut this.keys)),
                    certain,
                    ..Reconciliation::default()
                };
                Work::Reconciling(
                    Scan::up_to(queue.map_or(QueueId(0), Queue::id), this.last.1),
                    reconciliation,
                )
            }
            Request::End {
                certain,
                is_complete,
                is_equal,
            } => {
                match is_equal {
                    true => verified.insert(
                        Arc::clone(&this.source),
                        Equality {
                            named: this.named.clone(),
                            complete: is_complete
                                .then(|| (Arc::clone(&this.scope.filter), this.last.1.0)),
                            certain: certain.clone(),
                        },
                    ),
                    false => verified.remove(&this.source),
                };
                Work::Clearing {
                    after: QueueId(if is_complete { 0 } else { u64::MAX - 1 }),
                    scan: None,
                    reconciliation: Reconciliation {
                        ranges: vec![ALL],
                        certain,
                        ..Reconciliation::default()
                    },
                }
            }
        };
        Ok(())
    }

    fn begin(
        store: &Store,
        connection: ConnectionId,
        source: &str,
        serial: u64,
        filter: Arc<str>,
    ) -> Self {
        let excluded = other_origins(store, source);
        let reply = match accepts(store, source) {
            true => Reply::Accepted(excluded.clone()),
            false => Reply::Declined,
        };
        let scope = Scope {
            filter,
            excluded,
            own: origin_hash(store.node_id()),
        };
        Self {
            connection,
            source: source.into(),
            serial,
            scope,
            last: (store.last_id(), store.last_id()),
            named: OrderedSet::new(),
            keys: Vec::new(),
            work: Work::Replying(reply, MessageId(0)),
        }
    }

    fn scan(&mut self) -> Option<&mut Scan> {
        match &mut self.work {
            Work::Judging {
                scan: Some((scan, ..)),
                ..
            }
            | Work::Reconciling(scan, _)
            | Work::Clearing {
                scan: Some(scan), ..
            } => Some(scan),
            _ => None,
        }
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.scan().into_iter().for_each(|it| it.complete(read));
    }

    pub fn is_ready(&self, store: &Store) -> bool {
        match &self.work {
            Work::Nothing => false,
            Work::Judging {
                scan: Some((scan, ..)),
                ..
            }
            | Work::Reconciling(scan, _)
            | Work::Clearing {
                scan: Some(scan), ..
            } => !scan.is_waiting(),
            Work::Judging { .. }
            | Work::Clearing { .. }
            | Work::Forgetting(..)
            | Work::Excluding(..) => true,
            Work::Replying(_, event) => {
                event.0 == 0
                    || !store
                        .mirrors()
                        .back_to(&self.source)
                        .is_some_and(|it| it.has_unconfirmed(store.state(), *event))
            }
        }
    }

    /// `may_remove` tells whether the link's user may remove messages from a queue that no request has named.
    pub fn advance(
        &mut self,
        to: &mut Parts<'_>,
        clients: &mut Clients,
        may_remove: impl Fn(&mut Store, &mut Clients, QueueId) -> bool,
        turn: &mut Turn<'_>,
    ) {
        while !to.store.is_exhausted() && self.is_ready(to.store) {
            self.work = match std::mem::replace(&mut self.work, Work::Nothing) {
                Work::Nothing => Work::Nothing,
                Work::Judging {
                    items,
                    verdicts,
                    scan,
                } => self.judge(to, clients, items, verdicts, scan, turn),
                Work::Reconciling(mut scan, mut reconciliation) => {
                    match reconciliation.advance(to, &mut scan, &self.scope, &self.source, turn) {
                        true if self.hides_moves(to.store, scan.queue) => reconciled(
                            Reconciliation {
                                keys: Ticks::default(),
                                ..reconciliation
                            },
                            MessageId(0),
                        ),
                        true => exclude_consumed(to.store, scan.queue, 0, reconciliation),
                        false => Work::Reconciling(scan, reconciliation),
                    }
                }
                Work::Clearing {
                    after,
                    scan: Some(mut scan),
                    mut reconciliation,
                } => {
                    let has_ended =
                        reconciliation.advance(to, &mut scan, &self.scope, &self.source, turn);
                    Work::Clearing {
                        after,
                        scan: (!has_ended).then_some(scan),
                        reconciliation,
                    }
                }
                Work::Clearing {
                    after,
                    scan: None,
                    reconciliation,
                } => match to.store.queues().next_after(after) {
                    None => {
                        self.named.clear();
                        Work::Forgetting((0, to.store.last_id().0), reconciliation)
                    }
                    Some(queue) => {
                        let id = queue.id();
                        let is_unknown = !self.named.contains(&id)
                            && to.store.message_count(id) > 0
                            && to.store.is_mirrored(queue)
                            && filter_selects(&self.scope.filter, queue.address_name());
                        let scan = (is_unknown && may_remove(to.store, clients, id))
                            .then(|| Scan::up_to(id, self.last.0));
                        to.store.spend(1);
                        Work::Clearing {
                            after: id,
                            scan,
                            reconciliation,
                        }
                    }
                },
                Work::Excluding(queue, from, reconciliation) => {
                    exclude_consumed(to.store, queue, from, reconciliation)
                }
                Work::Forgetting(rows, reconciliation) => {
                    let is_futile = |it: &_| self.is_futile(it, &reconciliation.certain);
                    match forget_early(to.store, rows, is_futile, turn) {
                        Some(after) => Work::Forgetting((after, rows.1), reconciliation),
                        None => {
                            let awaited = if to
                                .store
                                .peer_site(&self.source)
                                .is_some_and(|it| it.their_trusted_from == BEHIND)
                            {
                                to.store.last_id()
                            } else {
                                MessageId(0)
                            };
                            reconciled(reconciliation, awaited)
                        }
                    }
                }
                Work::Replying(reply, _) => {
                    send_reply(
                        to.store,
                        clients,
                        self.connection,
                        reply.encode(self.serial),
                        turn,
                    );
                    Work::Nothing
                }
            };
        }
    }

    /// Continues the scan of a queue, or takes the next item.
    fn judge(
        &mut self,
        to: &mut Parts<'_>,
        clients: &Clients,
        mut items: VecDeque<(u32, Item)>,
        mut verdicts: Vec<Verdict>,
        scan: Option<Tally>,
        turn: &mut Turn<'_>,
    ) -> Work {
        let scan = match scan {
            Some((mut scan, theirs, mut own)) => match scan.next(to.store, to.depager, turn) {
                Portion::Messages(found) => {
                    found
                        .iter()
                        .filter_map(|it| self.scope.key(&it.0))
                        .for_each(|it| tally(&mut own, it));
                    Some((scan, theirs, own))
                }
                Portion::Waiting => Some((scan, theirs, own)),
                Portion::End => {
                    let is_moving = self.hides_moves(to.store, scan.queue);
                    let likeness = |(theirs, own): (&Range, &Range)| match own.count {
                        _ if own == theirs || is_moving => Likeness::Equal,
                        // Only the keys show which of the messages were consumed here.
                        0 if !to.store.has_consumed() => Likeness::Empty,
                        _ => Likeness::Different,
                    };
                    if let Some(verdict) = verdicts.last_mut() {
                        verdict.ranges = theirs.iter().zip(&own).map(likeness).collect();
                        verdict.is_in_use = self.is_in_use(to.store, clients, scan.queue);
                    }
                    None
                }
            },
            None => {
                verdicts.pop_if(|it| it.is_equal());
                let Some((index, item)) = items.pop_front() else {
                    let awaited = if verdicts.is_empty() {
                        MessageId(0)
                    } else {
                        to.store.last_id()
                    };
                    return Work::Replying(Reply::Verdicts(verdicts), awaited);
                };
                // The source has the deletion before it has the verdict.
                let absent = match &item {
                    Item::Queue(name, ..) => to
                        .store
                        .queues()
                        .named(name)
                        .is_none()
                        .then_some((Deleted::Queue, name)),
                    Item::Mqtt(item, _) => mqtt::absent(to.store, item),
                };
                if let Some((of, name)) = absent {
                    repeat_deletion_in(to.store, Some(to.cluster), &self.source, of, name, turn);
                }
                let (verdict, scan) = self.begin_item(to.store, item);
                verdicts.push(Verdict {
                    item: index,
                    ..verdict
                });
                scan
            }
        };
        Work::Judging {
            items,
            verdicts,
            scan,
        }
    }

    fn begin_item(&mut self, store: &mut Store, item: Item) -> (Verdict, Option<Tally>) {
        store.spend(crate::work::BINDING);
        match item {
            Item::Mqtt(item, checksum) => (
                Verdict {
                    is_outdated: mqtt::checksum(store, &item, &self.scope.filter) != Some(checksum),
                    ..Verdict::default()
                },
                None,
            ),
            Item::Queue(name, checksum, theirs) => {
                let queue = store.queues().named(&name);
                if queue.is_some_and(|it| !store.is_mirrored(it)) {
                    return (Verdict::default(), None);
                }
                self.named.extend(queue.map(Queue::id));
                let is_outdated = queue.is_some_and(|it| {
                    !it.is_configured() && definition(store.state(), it) != checksum
                });
                let own = Vec::from_iter(theirs.iter().map(|it| Range {
                    first: it.first,
                    ..Range::default()
                }));
                let scan = Scan::up_to(queue.map_or(QueueId(0), Queue::id), self.last.1);
                (
                    Verdict {
                        is_absent: queue.is_none(),
                        is_outdated,
                        ..Verdict::default()
                    },
                    (!own.is_empty()).then_some((scan, theirs, own)),
                )
            }
        }
    }

    /// Whether messages have left a queue for another node, and the source has not been told yet. It must not send those again. A site
    /// that is behind prefers such a repetition to a gap.
    fn hides_moves(&self, store: &Store, queue: QueueId) -> bool {
        store.has_moving_messages(queue)
            && !store
                .peer_site(&self.source)
                .is_some_and(|it| it.is_behind())
    }

    /// Whether an early acknowledgement waits for a message that only this source could bring, and that it would have brought by now.
    /// The acknowledgement may be from the source's predecessor in the middle of a chain.
    fn is_futile(&self, early: &PendingAcknowledgement, certain: &Certain) -> bool {
        let key = (origin_hash(&early.identity.0), early.identity.1);
        !self.scope.excluded.contains(&key.0)
            && (early.via == self.source || certain.is_finished(key, true) == Some(true))
    }

    fn is_in_use(&self, store: &Store, clients: &Clients, queue: QueueId) -> bool {
        let mut consumers = store.queue(queue).into_iter().flat_map(Queue::consumers);
        store.mirrors().back_to(&self.source).is_none()
            && consumers.any(|(key, it)| !clients.role_of(key.0, it.session).is_link())
    }
}

/// Whether this broker lets a source repair it.
pub(super) fn accepts(store: &Store, source: &str) -> bool {
    store
        .mirrors_record()
        .and_then(|it| it.standing(source))
        .is_some_and(|it| it != Standing::TakenOver || store.mirrors().back_to(source).is_some())
}

/// Keeps a portion of the keys from counting as missing if their messages were consumed here.
fn exclude_consumed(
    store: &mut Store,
    queue: QueueId,
    from: usize,
    mut reconciliation: Reconciliation,
) -> Work {
    let end = from + store.portion().min(256);
    if store.has_consumed()
        && reconciliation
            .keys
            .tick_if(from..end, |key| store.was_consumed(queue, key))
    {
        store.spend_each(end - from);
        return Work::Excluding(queue, end, reconciliation);
    }
    reconciled(reconciliation, store.last_id())
}

/// The hashes of this node, of those that it has adopted, and of its sources but one.
pub(super) fn other_origins(store: &Store, source: &str) -> Vec<u64> {
    let sources = store
        .mirrors_record()
        .into_iter()
        .flat_map(|it| &it.sources);
    let others = sources.map(|it| &it.0).filter(|it| ***it != *source);
    others
        .chain([store.node_id()])
        .chain(store.adopted_origins().map(|it| &it.node))
        .map(|it| origin_hash(it))
        .collect()
}

fn reconciled(reconciliation: Reconciliation, awaited: MessageId) -> Work {
    Work::Replying(
        Reply::Reconciled {
            missing: reconciliation.keys.into_open(),
            removed: reconciliation.removed,
            unknown: reconciliation.unknown,
        },
        awaited,
    )
}
