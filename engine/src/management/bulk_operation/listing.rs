// SPDX-License-Identifier: Apache-2.0
//! The result of an operation that lists or counts messages, built as the messages are examined.

use hind_model::id::MessageId;
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::selector::Selector;

use super::body_part::BodyPart;
use super::origins::Origins;
use super::scan::ScanPosition;
use crate::clients::reading::BodyAccess;
use crate::failure::Failure;
use crate::management::details::{Extent, content, to_details};
use crate::management::message::{shown, to_composite, to_map};
use crate::management::operation::Outcome;
use crate::wall_time::WallTime;

/// A call of a scan ends when the bodies of its messages have this many bytes in memory.
const SCANNED_BYTES_MAX: usize = 512 * 1024;

/// A count by a property is truncated when its distinct values take this many bytes. Each counts as at least
/// [`COUNTED_VALUE_BYTES_MIN`], which limits their number too.
const COUNTED_BYTES_MAX: usize = 16 * 1024 * 1024;
const COUNTED_VALUE_BYTES_MIN: usize = 128;

/// The shape of the result.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::management) enum Form {
    /// A list of maps.
    Maps,
    /// The list of maps as JSON text.
    MapsAsText,
    /// A list as consoles show it, with bodies.
    Composites,
    /// A list as Hind's console shows it.
    Details(Extent),
    /// A part of the first message's body.
    Body(BodyPart),
    /// The first map as JSON text.
    First,
    /// The first map inside a list, as JSON text; an empty map if there is no message.
    FirstInList,
    /// The first message's timestamp.
    FirstTimestamp,
    /// The first message's age in milliseconds.
    FirstAge,
    /// The number of messages.
    Count,
    /// As JSON text, the number of messages for each value of a property.
    CountBy(Option<String>),
    /// A list of the queues that the messages came from, each with its number of messages.
    CountByOrigin,
}

impl Form {
    /// Whether it shows something of a body or a property.
    fn shows_messages(&self) -> bool {
        match self {
            Self::FirstTimestamp | Self::FirstAge | Self::Count => false,
            Self::CountBy(property) => property.as_ref().is_some_and(|it| !it.trim().is_empty()),
            _ => true,
        }
    }
}

/// A request to list or count messages, and its result so far.
#[derive(Debug)]
pub(in crate::management) struct Listing {
    /// Lists scheduled messages, not the ready ones.
    pub of_scheduled: bool,
    /// Lists only this message, ready or scheduled.
    pub only: Option<MessageId>,
    /// How many more messages are examined, matching or not. If there are further ones, the result is truncated.
    pub examined_max: usize,
    /// How many more matches are skipped.
    pub skipped: usize,
    /// The listing is complete with this many rows.
    pub rows_wanted: usize,
    /// If there are more rows than this, the result is truncated.
    pub rows_max: usize,
    /// Characters of a property's value that are shown.
    pub value_size_max: Option<u32>,
    /// Makes it a [scan](super::scan) that starts there, of messages in any state.
    pub position: Option<ScanPosition>,
    scanned_bytes: usize,
    counted_bytes: usize,
    form: Form,
    access: Option<BodyAccess>,
    filter: Option<Selector>,
    rows: Vec<Json>,
    counts: OrderedMap<String, u64>,
    origins: Origins,
    is_truncated: bool,
}

impl Listing {
    /// A listing of the ready messages that match, without limits.
    ///
    /// # Errors
    /// That of `access`, if the result tells something about bodies or properties.
    pub fn new(
        form: Form,
        filter: Option<Selector>,
        access: Result<BodyAccess, Failure>,
    ) -> Result<Self, Failure> {
        let is_needed = form.shows_messages() || filter.is_some();
        Ok(Self {
            access: is_needed.then_some(access).transpose()?,
            of_scheduled: false,
            only: None,
            examined_max: usize::MAX,
            skipped: 0,
            rows_wanted: usize::MAX,
            rows_max: usize::MAX,
            value_size_max: None,
            position: None,
            scanned_bytes: 0,
            counted_bytes: 0,
            form,
            filter,
            rows: Vec::new(),
            counts: OrderedMap::new(),
            origins: Origins::default(),
            is_truncated: false,
        })
    }

    /// No further message can change the result.
    pub fn is_done(&self) -> bool {
        let is_found = |part: &BodyPart| !matches!(part, BodyPart::Sought(_));
        self.is_truncated
            || self.scanned_bytes >= SCANNED_BYTES_MAX
            || self.rows.len() >= self.rows_wanted
            || self.body_part().is_some_and(is_found)
    }

    pub(super) fn body_part(&self) -> Option<&BodyPart> {
        match &self.form {
            Form::Body(part) => Some(part),
            _ => None,
        }
    }

    pub(super) fn body_part_mut(&mut self) -> Option<&mut BodyPart> {
        match &mut self.form {
            Form::Body(part) => Some(part),
            _ => None,
        }
    }

    /// A limit has kept messages from being examined or shown.
    pub fn is_truncated(&self) -> bool {
        self.is_truncated || self.origins.is_truncated
    }

    /// Examines the next message.
    pub fn add(&mut self, message: &Message, attempts: u32, is_scheduled: bool) {
        let is_scheduled = is_scheduled && self.only.is_none();
        // Artemis's limit counts ready messages only. A search for scheduled ones counts all, so that it ends in a long backlog.
        if is_scheduled && !self.of_scheduled || self.is_done() {
            return;
        }
        let Some(left) = self.examined_max.checked_sub(1) else {
            self.is_truncated = true;
            return;
        };
        self.examined_max = left;
        if self.only.is_some_and(|id| id != message.id) {
            return;
        }
        let matches = |filter: &Selector| filter.matches(message);
        if is_scheduled != self.of_scheduled || !self.filter.as_ref().is_none_or(matches) {
            return;
        }
        if self.skipped > 0 {
            self.skipped -= 1;
        } else if self.rows.len() >= self.rows_max {
            self.is_truncated = true;
        } else {
            self.include(message, attempts);
        }
    }

    /// Examines the next message of a scan. Its row gets the member `position`.
    pub(super) fn add_at(&mut self, position: ScanPosition, message: &Message, attempts: u32) {
        let place = self.rows.len();
        self.add(message, attempts, false);
        if let Some(Json::Object(members)) = self.rows.get_mut(place) {
            members.push(("position".to_owned(), position.to_string().into()));
            let bytes = self.access.as_ref().map(|it| content(it, message));
            self.scanned_bytes += bytes.map_or(0, <[u8]>::len);
        }
    }

    /// Adds the row that stands for `count` unreadable messages of a scan, which end at `position`.
    pub(super) fn add_gap(&mut self, position: ScanPosition, count: u64) {
        self.rows.push(Json::object([
            ("unreadable", count.into()),
            ("position", position.to_string().into()),
        ]));
    }

    fn include(&mut self, message: &Message, attempts: u32) {
        let limit = self.value_size_max;
        match (&mut self.form, &self.access) {
            (Form::Count | Form::CountBy(None), _) => {
                *self.counts.entry("null".into()).or_default() += 1
            }
            (Form::CountBy(Some(property)), _) => {
                let found = message
                    .all_properties()
                    .find(|(name, _)| *name == *property);
                let value = found.map_or("null".into(), |(_, it)| shown(it, None).to_word());
                if let Some(count) = self.counts.get_mut(&value) {
                    *count += 1;
                } else if self.counted_bytes < COUNTED_BYTES_MAX {
                    self.counted_bytes += value.len().max(COUNTED_VALUE_BYTES_MIN);
                    self.counts.insert(value, 1);
                } else {
                    self.is_truncated = true;
                }
            }
            (Form::CountByOrigin, _) => self.origins.add(message, self.rows_max),
            (Form::Body(part), Some(access)) => part.found(access, message),
            (Form::Details(extent), Some(access)) => self
                .rows
                .push(to_details(access, message, attempts, *extent, limit)),
            (Form::Composites, Some(access)) => self
                .rows
                .push(to_composite(access, message, attempts, limit)),
            (Form::FirstTimestamp | Form::FirstAge, _) => self.rows.push(message.timestamp.into()),
            (_, Some(access)) => self.rows.push(to_map(access, message, limit)),
            (_, None) => unreachable!("a listing that shows messages has access to them"),
        }
    }

    /// The result; `wall` is the time in ms since 1970.
    pub fn result(mut self, wall: WallTime) -> Outcome {
        let text = |json: Json| Json::from(json.to_string());
        Ok(match self.form {
            Form::Body(part) => part.outcome()?,
            Form::Maps | Form::Composites | Form::Details(_) => Json::List(self.rows),
            Form::MapsAsText => text(Json::List(self.rows)),
            Form::First => text(self.rows.pop().into()),
            Form::FirstInList => text(vec![self.rows.pop().unwrap_or(Json::object([]))].into()),
            Form::FirstTimestamp => self.rows.pop().into(),
            Form::FirstAge => {
                let sent = self.rows.pop().and_then(|it| it.as_number());
                sent.map(|it| wall.age_of(it.unsigned_abs())).into()
            }
            Form::Count => self.counts.values().sum::<u64>().into(),
            Form::CountByOrigin => self.origins.into_json(),
            Form::CountBy(_) => {
                let counts = self.counts.into_iter();
                let counts = counts.map(|(value, count)| (value, count.into()));
                text(Json::Object(counts.collect()))
            }
        })
    }
}
