// SPDX-License-Identifier: Apache-2.0
//! The source's side of one comparison.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::{Action, MirrorEvent, Traits, queue_name};

use super::message::{Item, Reply, Request, Verdict};
use super::repair::{Progress, Repair};
use super::summary::{Certain, Scope, Summary, origin_hash};
use super::{Parts, Verified};
use crate::journal::record::sites::BEHIND;
use crate::links::mirror::mqtt;
use crate::links::mirror::reader::Read;
use crate::links::mirror::scan::{Portion, Scan};
use crate::links::mirror::session::is_end_postponed;
use crate::store::Store;
use crate::store::commit::mirror_command::{announce_binding, definition, send_command};
use crate::store::facts::Subject;
use crate::store::mirrors::mqtt::{MqttChange, MqttItem};
use crate::store::mirrors::{Announcement, Findings, Source};
use crate::turn::Turn;

/// A summary is sent when it has this many bytes.
const SUMMARY_BYTES: usize = 32 * 1024;

/// What all steps of a comparison share.
#[derive(Debug)]
pub(super) struct Session {
    /// The place of its mirror among the sources.
    pub index: usize,
    /// An id that tells its requests and replies from those of earlier comparisons.
    serial: u64,
    pub scope: Scope,
    pub findings: Findings,
}

impl Session {
    /// Puts a request on the mirror's queue. It is not durable: the next attach begins a new comparison.
    pub fn send(
        &self,
        store: &mut Store,
        queue: Option<&str>,
        request: &Request,
        turn: &mut Turn<'_>,
    ) {
        let source = &store.mirrors().sources[self.index];
        let event = MirrorEvent {
            queues: queue.into_iter().collect(),
            extension: source.extension(Traits::default()),
            ..MirrorEvent::new(Action::Compare, turn.wall().stamp())
        };
        let mut command = event.command(&queue_name(&source.name), request.encode(self.serial));
        command.durable = false;
        send_command(store, self.index, command, turn);
    }

    /// The ids of this broker so far, and those that it has adopted.
    pub fn own_ids(&self, store: &Store) -> Certain {
        let target = store.mirrors().sources[self.index].target.as_deref();
        // A site that is behind is certain of nothing, so it also gets back what it has deleted since its start.
        let runs = match target
            .and_then(|it| store.peer_site(it))
            .is_some_and(|it| it.is_behind())
        {
            true => vec![(0, 0), (self.serial, self.serial)],
            false => store.runs(),
        };
        let adopted = store
            .adopted_origins()
            .map(|it| (origin_hash(&it.node), vec![(0, it.last_id)]));
        Certain(
            [(self.scope.own, runs)]
                .into_iter()
                .chain(adopted)
                .collect(),
        )
    }
}

/// What a comparison waits for.
#[derive(Debug)]
enum Phase {
    /// The reply to its beginning, a summary, or its end.
    Acceptance,
    Verdicts,
    End,
    /// A turn, to go on with its repairs or else the next item.
    Turn,
    /// The scan of a queue.
    Summary(Box<Scan>, Summary),
}

/// The last item that has been summarised.
#[derive(Debug)]
enum Position {
    Queue(QueueId),
    Session(Option<Arc<str>>),
    Retained(MessageId),
    End,
}

#[derive(Debug)]
pub(super) struct Comparison {
    session: Session,
    phase: Phase,
    position: Position,
    /// The ids of this broker when it began, and those of the sources that it was equal to.
    certain: Certain,
    /// The items that await their verdicts, each with the last message that it includes, and the length of their bytes.
    items: Vec<(Item, MessageId)>,
    length: usize,
    repairs: VecDeque<Repair>,
    /// The passes over the histories have not ended, and the end must follow them.
    pub awaits_histories: bool,
}

impl Comparison {
    pub fn begin(
        store: &mut Store,
        index: usize,
        verified: &Verified,
        turn: &mut Turn<'_>,
    ) -> Self {
        let filter = Arc::<str>::from(&*store.mirrors().sources[index].settings.address_filter);
        let scope = Scope {
            filter: Arc::clone(&filter),
            excluded: Vec::new(),
            own: origin_hash(store.node_id()),
        };
        let session = Session {
            index,
            serial: store.new_id(turn),
            scope,
            findings: Findings::default(),
        };
        session.send(store, None, &Request::Begin(filter), turn);
        store.prune_moves();
        let mut certain = session.own_ids(store);
        certain
            .0
            .extend(verified.values().flat_map(|it| it.certain.0.clone()));
        // In a dual mirror or a ring this list comes back, and would grow with each comparison.
        let mut origins = OrderedSet::new();
        certain.0.retain(|it| origins.insert(it.0));
        Self {
            certain,
            session,
            phase: Phase::Acceptance,
            position: Position::Queue(QueueId(0)),
            items: Vec::new(),
            length: 0,
            repairs: VecDeque::new(),
            awaits_histories: true,
        }
    }

    /// Its mirror has this place now.
    pub fn move_to(&mut self, index: usize) {
        self.session.index = index;
    }

    pub fn complete(&mut self, read: Read<'_>) {
        match (&mut self.phase, self.repairs.front_mut()) {
            (Phase::Summary(scan, _), _) => scan.complete(read),
            (_, Some(repair)) => repair.complete(read),
            (_, None) => {}
        }
    }

    pub fn is_ready(&self, store: &Store, source: &Source) -> bool {
        match &self.phase {
            Phase::Acceptance | Phase::Verdicts | Phase::End => false,
            Phase::Turn => match self.repairs.front() {
                Some(repair) => repair.is_ready(store, source),
                None => {
                    !(self.awaits_histories
                        && self.items.is_empty()
                        && matches!(self.position, Position::End))
                }
            },
            Phase::Summary(scan, _) => !scan.is_waiting(),
        }
    }

    pub fn advance(&mut self, to: &mut Parts<'_>, verified: &Verified, turn: &mut Turn<'_>) {
        while !to.store.is_exhausted()
            && self.is_ready(to.store, &to.store.mirrors().sources[self.session.index])
        {
            if let Phase::Summary(scan, summary) = &mut self.phase {
                match scan.next(to.store, to.depager, turn) {
                    Portion::Messages(found) => found
                        .iter()
                        .filter_map(|it| self.session.scope.key(&it.0))
                        .for_each(|it| summary.add(it)),
                    Portion::Waiting => {}
                    Portion::End => {
                        let (queue, last, ranges) =
                            (scan.queue, scan.last, std::mem::take(summary).finish());
                        self.add_queue(to.store, queue, last, ranges);
                    }
                }
            } else if let Some(repair) = self.repairs.front_mut() {
                if repair.advance(to, &mut self.session, verified, turn) == Progress::Done {
                    self.repairs.pop_front();
                }
            } else if self.length >= SUMMARY_BYTES || matches!(self.position, Position::End) {
                self.submit(to.store, turn);
            } else {
                self.next_item(to.store);
            }
        }
    }

    fn add_queue(
        &mut self,
        store: &mut Store,
        id: QueueId,
        last: MessageId,
        ranges: Vec<super::summary::Range>,
    ) {
        self.phase = Phase::Turn;
        if let Some(queue) = store.queue(id) {
            self.add(
                Item::Queue(
                    Arc::clone(queue.name()),
                    definition(store.state(), queue),
                    ranges,
                ),
                last,
            );
            store.spend(crate::work::BINDING);
        }
    }

    fn add(&mut self, item: Item, last: MessageId) {
        self.length += item.length();
        self.items.push((item, last));
    }

    fn next_item(&mut self, store: &mut Store) {
        store.spend(2);
        let settings = &store.mirrors().sources[self.session.index].settings;
        let item = match &self.position {
            Position::Queue(after) => {
                let Some(queue) = store.queues().next_after(*after) else {
                    return self.position = Position::Session(None);
                };
                let id = queue.id();
                self.position = Position::Queue(id);
                match store.is_mirrored(queue) && settings.selects(queue.address_name()) {
                    // Without acknowledgements, the target's messages are its own business.
                    true if !settings.acknowledgements => {
                        self.add_queue(store, id, MessageId(0), Vec::new())
                    }
                    true => {
                        self.phase = Phase::Summary(
                            Box::new(Scan::up_to(id, store.last_id())),
                            Summary::default(),
                        )
                    }
                    false => {}
                }
                return;
            }
            Position::Session(after) => {
                let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
                let next = store.client_sessions().by_client_from(from).next();
                self.position = next.map_or(Position::Retained(MessageId(0)), |it| {
                    Position::Session(Some(Arc::clone(&it.client_id)))
                });
                // A session that has moved on would come back to its old node. Only a site that has lost data may lack it.
                let is_behind = is_target_behind(store, self.session.index);
                next.filter(|it| {
                    settings.queue_creation && (is_behind || !is_end_postponed(store, it))
                })
                .map(|it| MqttItem::Session(Arc::clone(&it.client_id)))
            }
            Position::Retained(after) => {
                let next = store.retained().next_after(*after);
                self.position = next.map_or(Position::End, |it| Position::Retained(it.id));
                next.map(|it| MqttItem::retained(&it.address))
            }
            Position::End => None,
        };
        if let Some(item) = item
            && let Some(checksum) = mqtt::checksum(store, &item, &self.session.scope.filter)
        {
            self.add(Item::Mqtt(item, checksum), MessageId(0));
        }
    }

    /// Sends the items, or the end if there are none.
    fn submit(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let (settings, findings) = (
            &store.mirrors().sources[self.session.index].settings,
            &self.session.findings,
        );
        let (request, step) = match self.items.is_empty() {
            false => (
                Request::Summary(self.items.iter().map(|it| it.0.clone()).collect()),
                Phase::Verdicts,
            ),
            true => {
                let (is_complete, is_equal) = (
                    settings.acknowledgements && settings.queue_removal,
                    settings.acknowledgements && findings.withheld == 0,
                );
                (
                    Request::End {
                        certain: std::mem::take(&mut self.certain),
                        is_complete,
                        is_equal,
                    },
                    Phase::End,
                )
            }
        };
        self.session.send(store, None, &request, turn);
        self.phase = step;
    }

    /// Handles a reply. Returns the findings if the comparison ends with it.
    pub fn replied(
        &mut self,
        store: &mut Store,
        serial: u64,
        reply: Reply,
        turn: &mut Turn<'_>,
    ) -> Option<Findings> {
        let findings = &mut self.session.findings;
        match (&self.phase, reply) {
            _ if serial != self.session.serial => {}
            (_, Reply::Declined) => {
                return Some(Findings {
                    is_declined: true,
                    ..std::mem::take(findings)
                });
            }
            (Phase::Acceptance, Reply::Accepted(excluded)) => {
                (self.session.scope.excluded, self.phase) = (excluded, Phase::Turn)
            }
            (Phase::Verdicts, Reply::Verdicts(verdicts)) => {
                let mut items = Vec::from_iter(self.items.drain(..).map(Some));
                for verdict in verdicts {
                    if let Some(item) = items.get_mut(verdict.item as usize).and_then(Option::take)
                    {
                        self.judged(store, item, &verdict, turn);
                    }
                }
                (self.length, self.phase) = (0, Phase::Turn);
            }
            (
                Phase::Turn,
                Reply::Reconciled {
                    missing,
                    removed,
                    unknown,
                },
            ) => {
                self.repairs
                    .front_mut()?
                    .reconciled(store, findings, &missing, removed, unknown);
            }
            (
                Phase::End,
                Reply::Reconciled {
                    removed, unknown, ..
                },
            ) => {
                findings.add_surplus(removed, unknown);
                return Some(std::mem::take(findings));
            }
            _ => {}
        }
        None
    }

    fn judged(
        &mut self,
        store: &mut Store,
        (item, last): (Item, MessageId),
        verdict: &Verdict,
        turn: &mut Turn<'_>,
    ) {
        let index = self.session.index;
        match item {
            Item::Queue(name, _, ranges) => {
                let creates = store.mirrors().sources[index].settings.queue_creation;
                // A queue of that name which is newer than the summary has been announced since.
                let id = store
                    .queues()
                    .named(&name)
                    .map(|it| it.id())
                    .filter(|it| ranges.is_empty() || it.0 <= last.0);
                let Some(id) = id.filter(|_| creates || !verdict.is_absent) else {
                    return;
                };
                let is_change =
                    verdict.is_absent || verdict.is_outdated && defines(store, index, id);
                // A creation changes only a queue that has the defaults of its address.
                if is_change || verdict.is_outdated && is_target_behind(store, index) {
                    announce_binding(
                        store,
                        index,
                        &Announcement {
                            subject: Subject::Queue(id),
                            via: None,
                            is_change,
                        },
                        turn,
                    );
                }
                self.repairs.extend(Repair::of(id, last, &ranges, verdict));
            }
            Item::Mqtt(item, _) => mqtt::announce(
                store,
                index,
                &item,
                &MqttChange {
                    is_offer: true,
                    ..MqttChange::default()
                },
                turn,
            ),
        }
    }
}

fn is_target_behind(store: &Store, index: usize) -> bool {
    let target = store.mirrors().sources[index].target.as_ref();
    let peer = target.and_then(|it| store.peer_site(it));
    peer.is_some_and(|it| it.their_trusted_from == BEHIND)
}

/// Whether this broker's definition of a queue replaces the target's. In a dual mirror only that of the half whose clients use the
/// queue does: the other's may be from a backup, or have only the defaults of its address.
fn defines(store: &Store, index: usize, queue: QueueId) -> bool {
    let target = store.mirrors().sources[index].target.as_deref();
    !target.is_some_and(|it| store.is_dual_with(it))
        || store
            .queue(queue)
            .is_some_and(|it| it.has_unmirrored() || !it.has_no_consumers())
}
