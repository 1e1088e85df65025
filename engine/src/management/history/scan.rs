// SPDX-License-Identifier: Apache-2.0
//! One pass over a part of a history, for a replay or a search. Its end is fixed when it begins.

use std::collections::VecDeque;

use hind_model::history::stream::Start;
use hind_model::message::Message;
use hind_model::security::user::Identity;
use hind_model::selector::Selector;

use crate::address::histories::History;
use crate::clients::reading::{BodyAccess, DeniedQueues};
use crate::failure::Failure;
use crate::history::cursor::{
    CHUNK, Cursor, Found, HistoryRead, Wanted, offset_after, offset_before,
};
use crate::paging::{Depager, Reader};
use crate::queue::role_filter::RoleFilter;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The messages that an operator asks for. Both bounds are inclusive.
#[derive(Debug)]
pub(super) struct Selection {
    pub from: Option<Start>,
    pub to: Option<Start>,
    pub filter: Option<Selector>,
}

/// A [`Selection`] and the progress through it.
#[derive(Debug)]
pub(super) struct Scan {
    pub cursor: Cursor,
    /// The offset at which it began, and that before which it ends. With bounds in time, both lie slightly outside.
    pub begin: u64,
    pub end: u64,
    /// Later messages are left out, ms since 1970.
    not_after: u64,
    /// From this offset on the times ascend, so a later message ends the scan.
    ascends_from: u64,
    pub filter: Option<Selector>,
    pub access: BodyAccess,
    roles: Option<RoleFilter>,
    denied: DeniedQueues,
    /// The selected messages that have been read and not taken.
    pub found: VecDeque<Found>,
    /// The offsets that retention has deleted before they were read.
    pub deleted: u64,
}

/// The result of [`Scan::advance`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    /// The scan has examined further messages.
    Made,
    /// The scan waits for a page read.
    Reading,
    /// Its last messages are not durable yet.
    Early,
    Ended,
}

impl Scan {
    /// A scan that ends before `end` at the latest.
    ///
    /// # Errors
    /// The selection ends before it begins.
    pub fn new(
        state: &State,
        history: &History,
        end: u64,
        selection: Selection,
        access: BodyAccess,
        wall: WallTime,
    ) -> Result<Self, Failure> {
        let absolute = |bound| match bound {
            Start::Age(age) => Start::Time(
                wall.stamp()
                    .saturating_sub(age.as_millis().try_into().unwrap_or(wall.stamp())),
            ),
            other => other,
        };
        let from = absolute(selection.from.unwrap_or(Start::First));
        let to = absolute(selection.to.unwrap_or(Start::Last));
        if let (Start::Offset(from), Start::Offset(to)) | (Start::Time(from), Start::Time(to)) =
            (from, to)
            && from > to
        {
            return Err(Failure::new("Invalid range: its start is after its end"));
        }
        let (wanted, not_after) = match to {
            Start::First => (history.bounds().first + 1, u64::MAX),
            Start::Offset(offset) => (offset.saturating_add(1), u64::MAX),
            Start::Time(time) => (offset_after(state, history, time), time),
            Start::Last | Start::Next | Start::Age(_) => (end, u64::MAX),
        };
        let mut cursor = Cursor::new(state, history, from, wall);
        // Unlike a consumer, it must not begin early among messages that are not durable yet.
        match from {
            Start::Offset(offset) => cursor.seek(offset.min(end)),
            Start::Time(time) if offset_before(state, history, time) == history.bounds().next => {
                cursor.seek(end)
            }
            Start::Next => cursor.seek(end),
            _ => {}
        }
        Ok(Self {
            begin: cursor.offset(),
            end: wanted.min(end).max(cursor.offset()),
            cursor,
            not_after,
            ascends_from: history
                .ascending_ranges()
                .rfind(|it| it.start < wanted)
                .map_or(0, |it| it.start),
            filter: selection.filter,
            access,
            roles: None,
            denied: DeniedQueues::default(),
            found: VecDeque::new(),
            deleted: 0,
        })
    }

    /// Leaves out the messages that require a role which this user lacks, and those of the queues that it may not browse.
    pub fn seen_by(mut self, store: &Store, user: &Identity) -> Self {
        self.denied = self.access.denied();
        let properties = Vec::from_iter(
            store
                .settings()
                .management
                .role_properties()
                .map(str::to_owned),
        );
        let applies = !properties.is_empty() && !user.is_member;
        self.roles = applies.then(|| RoleFilter::new(properties, user.roles.clone(), None));
        self
    }

    /// The offset from which another scan would go on.
    pub fn offset(&self) -> u64 {
        let next = self.found.front().map(|it| it.offset);
        next.unwrap_or(self.cursor.offset()).min(self.end)
    }

    /// Examines the next portion, after [`Scan::found`] has been emptied.
    pub fn advance(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> Progress {
        debug_assert!(self.found.is_empty(), "messages would be lost");
        let (filter, roles, denied) = (&self.filter, &self.roles, &self.denied);
        let takes = |message: &Message| {
            filter.as_ref().is_none_or(|it| it.matches(message))
                && roles.as_ref().is_none_or(|it| it.permits(message))
                && !denied.hides(message)
        };
        let wanted = Wanted {
            reader: Reader::HistoryJob,
            end: self.end,
            bytes: CHUNK,
            filter: (filter.is_some() || roles.is_some() || denied.first().is_some())
                .then_some(&takes),
        };
        match self.cursor.advance(store, depager, &wanted, turn) {
            HistoryRead::Found(mut found) => {
                found.retain(|it| it.time <= self.not_after || it.offset >= self.ascends_from);
                if let Some(late) = found.iter().position(|it| it.time > self.not_after) {
                    self.end = found[late].offset;
                    found.truncate(late);
                }
                self.found = found.into();
            }
            HistoryRead::Deleted(offsets) => self.deleted += offsets.end - offsets.start,
            HistoryRead::Waiting => return Progress::Reading,
            HistoryRead::End if self.offset() == self.end => return Progress::Ended,
            HistoryRead::End if store.histories().get(self.cursor.history()).is_some() => {
                return Progress::Early;
            }
            HistoryRead::End => {
                self.deleted += self.end - self.offset();
                self.cursor.seek(self.end);
            }
        }
        Progress::Made
    }

    /// Ends a turn. A message with a large body is read again, because retention may delete the body meanwhile.
    pub fn pause(&mut self) {
        if let Some(large) = (self.found).pop_back_if(|it| it.message.body.large().is_some()) {
            self.cursor.seek(large.offset);
        }
    }
}
