// SPDX-License-Identifier: Apache-2.0
//! `browseMessageBody`: a part of one message's body, which for a large message is read from its file.

use std::collections::VecDeque;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_model::id::{MessageId, PageId, QueueId, Ticket};
use hind_model::json::Json;
use hind_model::message::{LargeBody, Message};
use hind_model::ordered::OrderedMap;

use super::{Pending, Task};
use crate::clients::reading::BodyAccess;
use crate::failure::Failure;
use crate::large_message::{Inspected, LargeMessages};
use crate::management::Management;
use crate::management::details::content;
use crate::management::operation::Outcome;
use crate::queue::page_cursor::Place;
use crate::store::Store;
use crate::turn::Turn;

/// The most bytes of a body in memory that one call returns. Of a file it returns one chunk.
const PART_MAX: usize = 256 * 1024;
/// The large bodies, and the chunks of pages, that are remembered.
const RECENT_MAX: usize = 64;

/// The part of a body that starts at an offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::management) enum BodyPart {
    /// Waits for the message.
    Sought(u64),
    /// Waits for the read of the message's file.
    InFile(LargeBody, u64),
    /// The size of the whole body, and the part in base64.
    Read(u64, String),
    /// Why the file cannot be read.
    Unreadable(String),
}

impl BodyPart {
    pub fn of_file(body: LargeBody, offset: u64) -> Self {
        match offset < body.size {
            true => Self::InFile(body, offset),
            false => Self::Read(body.size, String::new()),
        }
    }

    pub(super) fn found(&mut self, access: &BodyAccess, message: &Message) {
        let Self::Sought(offset) = *self else { return };
        *self = match message.body.large() {
            Some(body) => Self::of_file(body, offset),
            None => {
                let bytes = content(access, message);
                let rest = usize::try_from(offset).ok().and_then(|at| bytes.get(at..));
                let rest = rest.unwrap_or_default();
                let part = STANDARD.encode(&rest[..rest.len().min(PART_MAX)]);
                Self::Read(bytes.len() as u64, part)
            }
        };
    }

    /// A list of the part, or an empty one if the message is gone.
    pub(super) fn outcome(self) -> Outcome {
        match self {
            Self::Sought(_) | Self::InFile(..) => Ok(Json::List(Vec::new())),
            Self::Read(size, part) => {
                let members = [("bodySize", size.into()), ("body", part.into())];
                Ok(Json::List(vec![Json::object(members)]))
            }
            Self::Unreadable(why) => Err(Failure::new(format!(
                "Cannot read the file of the large message: {why}"
            ))),
        }
    }
}

/// The reads of large bodies for management.
#[derive(Debug, Default)]
pub(in crate::management) struct BodyReads {
    waiting: OrderedMap<Ticket, Pending>,
    /// Reads so far.
    count: u64,
    /// The bodies that were read last. Without them, each part of a paged message would need a search of the pages.
    recent: VecDeque<((QueueId, MessageId), LargeBody)>,
    /// The chunks that scans have read last, so that the next call need not read its page from the start.
    chunks: VecDeque<Place>,
}

impl BodyReads {
    pub fn in_progress(&self) -> usize {
        self.waiting.len()
    }

    pub fn recent(&self, queue: QueueId, message: MessageId) -> Option<LargeBody> {
        let found = self.recent.iter().find(|(of, _)| *of == (queue, message));
        found.map(|(_, body)| *body)
    }

    pub(super) fn note_chunk(&mut self, start: Place) {
        self.chunks.push_front(start);
        self.chunks.truncate(RECENT_MAX);
    }

    /// Where to read for a message of a page.
    pub(super) fn place_of(&self, page: PageId, index: u32) -> Place {
        let earlier = self
            .chunks
            .iter()
            .filter(|it| it.page == page && it.index <= index);
        let offset = earlier.map(|it| it.offset).max().unwrap_or(0);
        Place {
            page,
            index,
            offset,
        }
    }

    /// Starts the read that a finished search needs. Returns the operation if it needs none, or the body has been deleted.
    pub(super) fn start(
        &mut self,
        store: &mut Store,
        large: &mut LargeMessages,
        pending: Pending,
        turn: &mut Turn<'_>,
    ) -> Option<Pending> {
        let wanted = pending.bulk.wanted_read();
        let wanted = wanted.filter(|(_, body, _)| store.state().large_count(body.id) > 0);
        let Some((message, body, offset)) = wanted else {
            return Some(pending);
        };
        let key = (pending.bulk.queue, message);
        self.recent.retain(|(of, _)| *of != key);
        self.recent.push_front((key, body));
        self.recent.truncate(RECENT_MAX);
        self.count += 1;
        large.inspect(store, body, offset, Ticket(self.count), turn);
        self.waiting.insert(Ticket(self.count), pending);
        None
    }
}

impl Management {
    /// Continues the operation that waits for this part of a large body.
    pub(crate) fn body_read(&mut self, (ticket, read): Inspected) {
        let Some(mut pending) = self.body_reads.waiting.remove(&ticket) else {
            return;
        };
        if let Task::List(listing) = &mut pending.bulk.task
            && let Some(part) = listing.body_part_mut()
            && let BodyPart::InFile(body, _) = *part
        {
            *part = match read {
                Ok(bytes) => BodyPart::Read(body.size, STANDARD.encode(bytes)),
                Err(why) => BodyPart::Unreadable(why),
            };
        }
        self.bulk_operations.push_back(pending);
    }
}
