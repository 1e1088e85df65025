// SPDX-License-Identifier: Apache-2.0
//! The source's side of one pass.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::{Addendum, Traits};

use super::message::{ROUND, Reply, Request};
use super::offsets::state_of;
use super::{Parts, Read, alignment, end_read, key_of, origin_hash, read, send};
use crate::history::cursor::{Cursor, Found, HistoryRead};
use crate::journal::record::HistoryId;
use crate::links::mirror::backlog::WINDOW;
use crate::store::Store;
use crate::store::commit::mirror_command::release_events;
use crate::store::commit::mirror_send::{To, describe_send};
use crate::store::commit::placement::Placement;
use crate::store::mirrors::Source;
use crate::store::mirrors::history::{Listed, Recording};
use crate::turn::Turn;

/// The most messages in one list, and the bytes from which a request of offsets is sent.
const LIST: usize = 1_024;
const OFFSETS_BYTES: usize = 16 * 1024;
/// After sending so many bytes of messages, a pass waits for a reply. That bounds what it adds to the mirror's queue.
const ROUND_BYTES: u64 = 16 * 1024 * 1024;

/// What a pass waits for.
#[derive(Debug)]
enum Stage {
    /// The reply to its request of this time.
    Opened(u64),
    /// The last message that the target has aligned, which must have this id.
    Checking(u64),
    /// A turn to tell the target of the names after this one. A name must exist there before a refill gives it messages to skip.
    Naming(Option<Arc<str>>),
    /// The next messages to list, and how many this round has had.
    Listing(usize),
    Matched,
    /// The next messages to send, and the bytes so far.
    Sending {
        until: u64,
        bytes: u64,
    },
    /// A turn to send the offsets after this name.
    Offsets(Option<Arc<str>>),
    Done,
}

#[derive(Debug)]
pub(super) struct Pass {
    pub serial: u64,
    pub address: Arc<str>,
    /// The names whose offsets it sends; `None` for all.
    pub names: Option<OrderedSet<Arc<str>>>,
    /// A comparison waits for it.
    pub is_awaited: bool,
    /// It covers the messages before this offset.
    pub end: u64,
    cursor: Cursor,
    /// The offset after the last message that was listed or sent.
    after: u64,
    /// How far the target's clock is ahead at least, in ms.
    skew: i64,
    stage: Stage,
}

impl Pass {
    pub fn open(
        store: &mut Store,
        index: usize,
        history: HistoryId,
        address: Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Self {
        let serial = store.new_id(turn);
        send(
            store,
            index,
            serial,
            &Request::Open(Arc::clone(&address)),
            turn,
        );
        Self {
            serial,
            address,
            names: None,
            is_awaited: false,
            end: 0,
            cursor: Cursor::of_mirror(history),
            after: 0,
            skew: 0,
            stage: Stage::Opened(turn.wall().stamp()),
        }
    }

    pub fn history(&self) -> HistoryId {
        self.cursor.history()
    }

    pub fn complete(&mut self, read: Read<'_>) {
        end_read(&mut self.cursor, read);
    }

    pub const fn is_done(&self) -> bool {
        matches!(self.stage, Stage::Done)
    }

    pub fn is_ready(&self, store: &Store, source: &Source) -> bool {
        match self.stage {
            Stage::Opened(_) | Stage::Matched | Stage::Done => false,
            Stage::Sending { .. } if store.message_count(source.queue) >= WINDOW => false,
            _ => !self.cursor.is_waiting(),
        }
    }

    /// Handles a reply. The first `skips` of the missing messages are left out.
    pub fn replied(&mut self, store: &Store, reply: Reply, skips: u32, now: u64) {
        let end = store
            .histories()
            .get(self.history())
            .map_or(0, |it| it.bounds().next);
        self.stage = match (&self.stage, reply) {
            (
                &Stage::Opened(asked),
                Reply::Opened {
                    next,
                    last_id,
                    wall,
                },
            ) => {
                // The target has read its clock between the request and now.
                self.skew = wall
                    .wrapping_sub(wall.clamp(asked.min(now), now))
                    .cast_signed();
                (self.after, self.end) = (next, end);
                self.cursor.seek(next.saturating_sub(1));
                Stage::Checking(last_id)
            }
            (Stage::Matched, Reply::Matched { next, .. }) if next >= self.after => {
                match self.cursor.offset() < self.end.min(end) {
                    true => Stage::Listing(0),
                    false => Stage::Offsets(None),
                }
            }
            (Stage::Matched, Reply::Matched { next, until, .. }) => {
                // The target leaves new messages out until a round has caught up with the producers.
                let until = match until < self.after {
                    true => until,
                    false => self.after.saturating_add(ROUND as u64),
                };
                (self.after, self.end) = (next, end);
                let first = store
                    .histories()
                    .get(self.history())
                    .map_or(0, |it| it.bounds().first);
                self.cursor.seek(next.max(first) + u64::from(skips));
                Stage::Sending { until, bytes: 0 }
            }
            _ => return,
        };
    }

    /// Takes one step.
    pub fn advance(&mut self, to: &mut Parts<'_>, index: usize, turn: &mut Turn<'_>) {
        self.stage = match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Checking(id) => self.check(to, index, id, turn),
            Stage::Naming(after) => match self.send_offsets(to.store, index, after, turn) {
                None => Stage::Listing(0),
                last => Stage::Naming(last),
            },
            Stage::Listing(count) => self.list(to, index, count, turn),
            Stage::Sending { until, mut bytes } => match read(&mut self.cursor, until, to, turn) {
                HistoryRead::End => Stage::Listing(0),
                HistoryRead::Waiting | HistoryRead::Deleted(_) => Stage::Sending { until, bytes },
                HistoryRead::Found(found) => {
                    for (listed, Found { message, .. }) in self
                        .describe(to.store, index, &found)
                        .into_iter()
                        .zip(&found)
                    {
                        self.refill(to.store, index, listed, message, turn);
                        bytes += message.size();
                    }
                    let history = to.store.histories().get(self.history());
                    match bytes < ROUND_BYTES
                        && history.is_some_and(|it| self.after < it.bounds().next)
                    {
                        true => Stage::Sending { until, bytes },
                        // One portion shows whether the target lacks more.
                        false => Stage::Listing(ROUND - 1),
                    }
                }
            },
            Stage::Offsets(after) => {
                if after.is_none() {
                    send(to.store, index, self.serial, &Request::Complete, turn);
                }
                match self.send_offsets(to.store, index, after, turn) {
                    None => {
                        send(to.store, index, self.serial, &Request::Close, turn);
                        Stage::Done
                    }
                    last => Stage::Offsets(last),
                }
            }
            waiting => waiting,
        };
    }

    /// Begins anew if a restore or a merge has given the aligned offsets to other messages.
    fn check(&mut self, to: &mut Parts<'_>, index: usize, id: u64, turn: &mut Turn<'_>) -> Stage {
        let is_same = match read(&mut self.cursor, self.after, to, turn) {
            HistoryRead::Found(found) if !found.is_empty() => found[0].message.id.0 == id,
            HistoryRead::Found(_) | HistoryRead::Waiting => return Stage::Checking(id),
            HistoryRead::Deleted(_) => true,
            HistoryRead::End => self.after == 0,
        };
        if !is_same {
            send(to.store, index, self.serial, &Request::Reset, turn);
            (self.after, self.names) = (0, None);
            self.cursor.seek(0);
        }
        match self.names {
            _ if is_same && self.after >= self.end => Stage::Offsets(None),
            None => Stage::Naming(None),
            Some(_) => Stage::Listing(0),
        }
    }

    fn list(
        &mut self,
        to: &mut Parts<'_>,
        index: usize,
        mut count: usize,
        turn: &mut Turn<'_>,
    ) -> Stage {
        let end = self
            .end
            .min(self.cursor.offset().saturating_add(LIST as u64));
        match read(&mut self.cursor, end, to, turn) {
            HistoryRead::End => count = ROUND,
            HistoryRead::Found(found) if !found.is_empty() => {
                let request = Request::List(self.describe(to.store, index, &found));
                send(to.store, index, self.serial, &request, turn);
                count += found.len();
            }
            HistoryRead::Deleted(_) => {
                let history = to.store.histories().get(self.history());
                self.cursor
                    .seek(history.map_or(end, |it| it.bounds().first));
            }
            HistoryRead::Found(_) | HistoryRead::Waiting => {}
        }
        if count < ROUND {
            return Stage::Listing(count);
        }
        send(to.store, index, self.serial, &Request::Match, turn);
        Stage::Matched
    }

    fn describe(&mut self, store: &Store, index: usize, found: &[Found]) -> Vec<Listed> {
        let target = store.mirrors().sources[index]
            .target
            .as_deref()
            .unwrap_or_default();
        let (own, back) = (
            origin_hash(store.node_id()),
            alignment::stored(store, self.history(), origin_hash(target)),
        );
        let sources = store
            .mirrors_record()
            .into_iter()
            .flat_map(|it| &it.sources);
        let direct = Vec::from_iter(sources.map(|it| origin_hash(&it.0)).chain([own]));
        let describe = |it: &Found| {
            let key = key_of(&it.message, own);
            Listed {
                after: std::mem::replace(&mut self.after, it.offset + 1),
                offset: it.offset,
                key,
                id: it.message.id.0,
                time: it.time.saturating_add_signed(self.skew),
                is_returned: !direct.contains(&key.0)
                    && back.next_unmatched(it.offset).start > it.offset,
            }
        };
        found.iter().map(describe).collect()
    }

    fn refill(
        &self,
        store: &mut Store,
        index: usize,
        listed: Listed,
        message: &Message,
        turn: &mut Turn<'_>,
    ) {
        release_events(store, turn);
        let (source, mut addendum) = (&store.mirrors().sources[index], BytesMut::new());
        Recording::Refill(self.serial, listed).write(&mut addendum);
        // With these the message may go back to its origin, and an older target stores it nowhere.
        let traits = Traits::REPAIRED
            .with(Traits::REPEATED, true)
            .with(Traits::UNRECORDED, true);
        let event = {
            let mut event = describe_send(
                store,
                source,
                message,
                To::History,
                source.extension(traits),
                None,
                turn.wall(),
            );
            event.addendum = Addendum(&addendum);
            event.wrap(message)
        };
        if let Some(event) = Placement::moved(store, event, source.queue, 0, turn) {
            store.commit_placement(event, false, turn);
        }
        store.spend(4);
    }

    /// Sends the next offsets. Returns the last name, unless all are sent.
    fn send_offsets(
        &mut self,
        store: &mut Store,
        index: usize,
        mut after: Option<Arc<str>>,
        turn: &mut Turn<'_>,
    ) -> Option<Arc<str>> {
        if !store.mirrors().sources[index].settings.acknowledgements {
            return None;
        }
        let (id, mut states, mut length) = (self.history(), Vec::new(), 0);
        while length < OFFSETS_BYTES && states.len() < store.portion() {
            let histories = store.histories();
            after = match &mut self.names {
                Some(names) => names.pop_first(),
                None => histories
                    .next_offset(histories.get(id)?, after.as_deref())
                    .map(|it| Arc::clone(&it.name)),
            };
            let Some(name) = after.clone() else {
                break;
            };
            store.spend(2);
            states
                .extend(state_of(store, id, name, turn.wall()).inspect(|it| length += it.length()));
        }
        if !states.is_empty() {
            send(
                store,
                index,
                self.serial,
                &Request::Offsets(Arc::clone(&self.address), states),
                turn,
            );
        }
        after
    }
}
