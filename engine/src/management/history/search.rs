// SPDX-License-Identifier: Apache-2.0
//! `browseHistory`: the first messages of a selection, and the offset from which a further call goes on.

use hind_model::json::Json;

use super::scan::{Progress, Scan};
use crate::history::cursor::Found;
use crate::management::details::{Extent, to_details};
use crate::paging::Depager;
use crate::store::Store;
use crate::turn::Turn;

/// The messages in a result: by default, at most, and at most with their details.
const ROWS: usize = 50;
const ROWS_MAX: usize = 200;
const DETAILED_MAX: usize = 10;
/// One call ends after this many messages or page reads, whatever it has found.
const EXAMINED_MAX: u64 = 100_000;
const READS_MAX: u32 = 256;

/// A search and its result so far.
#[derive(Debug)]
pub(crate) struct Search {
    pub(super) scan: Scan,
    limit: usize,
    extent: Extent,
    /// `management-message-attribute-size-limit`.
    value_size_max: Option<u32>,
    reads: u32,
    rows: Vec<Json>,
}

impl Search {
    pub(super) fn new(
        store: &Store,
        address: &str,
        scan: Scan,
        limit: Option<usize>,
        has_details: bool,
    ) -> Self {
        let (extent, rows_max) = match has_details {
            true => (Extent::WHOLE, DETAILED_MAX),
            false => (Extent::PREVIEW, ROWS_MAX),
        };
        Self {
            scan,
            limit: limit.unwrap_or(ROWS).clamp(1, rows_max),
            extent,
            value_size_max: (store.settings_for(address)).management_message_attribute_size_limit,
            reads: 0,
            rows: Vec::new(),
        }
    }

    /// Goes on as far as the work budget allows, and returns the result if it is complete.
    pub(super) fn run(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> Option<Json> {
        while !self.is_at_limit() {
            if store.is_exhausted() || self.scan.cursor.is_waiting() {
                return None;
            }
            match self.scan.advance(store, depager, turn) {
                Progress::Reading => return None,
                Progress::Early | Progress::Ended => break,
                Progress::Made => self.reads += 1,
            }
            while self.rows.len() < self.limit
                && let Some(found) = self.scan.found.pop_front()
            {
                store.spend(4);
                self.rows.push(self.row(&found));
            }
        }
        let scan = &self.scan;
        let next = Some(scan.offset()).filter(|it| *it < scan.end);
        let result = Json::object([
            ("messages", Json::List(std::mem::take(&mut self.rows))),
            ("nextOffset", next.into()),
            ("deleted", scan.deleted.into()),
            ("damaged", scan.cursor.damaged().into()),
        ]);
        Some(result.to_string().into())
    }

    fn is_at_limit(&self) -> bool {
        let examined = (self.scan.offset() - self.scan.begin).saturating_sub(self.scan.deleted);
        self.rows.len() >= self.limit || examined >= EXAMINED_MAX || self.reads >= READS_MAX
    }

    fn row(&self, found: &Found) -> Json {
        let mut row = to_details(
            &self.scan.access,
            &found.message,
            0,
            self.extent,
            self.value_size_max,
        );
        if let Json::Object(members) = &mut row {
            let own = [("offset", found.offset), ("time", found.time)];
            members.splice(..0, own.map(|(name, it)| (name.to_owned(), it.into())));
        }
        row
    }
}
