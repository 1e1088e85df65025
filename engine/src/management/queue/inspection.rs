// SPDX-License-Identifier: Apache-2.0
//! Hind's own operations for looking at messages, which the console uses. Artemis's cannot find a message by its id, page through
//! scheduled and delivering ones, or count beyond `management-browse-page-size`.

use hind_model::id::{MessageId, QueueId};

use crate::failure::Failure;
use crate::management::bulk_operation::{BodyPart, Form, Listing, ScanPosition, Task};
use crate::management::details::Extent;
use crate::management::handler::{Handler, operation};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::view::ROWS_MAX;

/// The most messages that `browseMessages` and `browseMessageBodies` return.
const PREVIEWS_MAX: usize = 200;
/// The most origins that `countMessagesByOrigin` returns.
const ORIGINS_MAX: usize = 1_000;

pub(super) const OPERATIONS: &[Handler<QueueId>] = &[
    operation("browseMessage", |call, id, with| {
        call.browse_message(id, with)
    }),
    operation("browseMessageBody", |call, id, with| {
        call.browse_message_body(id, with)
    }),
    // The next messages after a position, each with its own; none at the end. The console searches them outside the engine.
    operation("browseMessageBodies", |call, id, with| {
        let mut listing = call.body_listing(id, Form::Details(Extent::BODY))?;
        listing.position = Some(ScanPosition::parse(with.text(0).unwrap_or_default())?.next());
        listing.rows_wanted = PREVIEWS_MAX;
        call.start_bulk_operation(id, Task::List(listing))
    }),
    operation("browseMessages", |call, id, with| {
        call.browse_messages(id, with)
    }),
    operation("countMessagesByOrigin", |call, id, _| {
        let mut listing = call.listing(id, Form::CountByOrigin, None)?;
        listing.rows_max = ORIGINS_MAX;
        call.start_bulk_operation(id, Task::List(listing))
    }),
];

impl Call<'_, '_> {
    fn body_listing(&self, id: QueueId, form: Form) -> Result<Listing, Failure> {
        let listing = self.listing(id, form, None)?;
        if listing.value_size_max == Some(0) {
            let why = "The body is hidden: management-message-attribute-size-limit is 0";
            return Err(Failure::new(why));
        }
        Ok(listing)
    }

    /// `browseMessage(id)`: a list of that message, or an empty one.
    fn browse_message(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let message = MessageId(u64::try_from(with.count(0)?).unwrap_or(0));
        let mut listing = self.listing(id, Form::Details(Extent::WHOLE), None)?;
        (listing.only, listing.rows_wanted) = (Some(message), 1);
        look_only_at(&mut listing, with.text(1))?;
        let Some(entry) = self.queue(id)?.entry(message) else {
            return self.start_bulk_operation(id, Task::List(listing));
        };
        listing.add(&entry.message, entry.attempts, false);
        listing.result(self.turn.wall())
    }

    /// `browseMessageBody(id, offset)`: a list of the part that starts there, or an empty one.
    fn browse_message_body(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let message = MessageId(u64::try_from(with.count(0)?).unwrap_or(0));
        let offset = u64::try_from(with.count(1)?);
        let offset = offset.map_err(|_| Failure::new("Invalid offset; expected 0 or more"))?;
        let recent = self.management.body_reads.recent(id, message);
        let part = match recent.filter(|_| offset > 0) {
            Some(body) => BodyPart::of_file(body, offset),
            None => BodyPart::Sought(offset),
        };
        let mut listing = self.body_listing(id, Form::Body(part))?;
        look_only_at(&mut listing, with.text(2))?;
        listing.only = Some(message);
        if let Some(entry) = self.queue(id)?.entry(message) {
            listing.add(&entry.message, entry.attempts, false);
        }
        self.start_bulk_operation(id, Task::List(listing))
    }

    /// `browseMessages(state, filter, skipped, count)`.
    fn browse_messages(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let mut listing = self.listing(id, Form::Details(Extent::PREVIEW), with.text(1))?;
        listing.skipped = usize::try_from(with.count(2)?).unwrap_or(0);
        listing.rows_wanted = usize::try_from(with.count(3)?)
            .unwrap_or(0)
            .min(PREVIEWS_MAX);
        match &*with.name(0)? {
            "ready" => {}
            "scheduled" => listing.of_scheduled = true,
            "delivering" => {
                let queue = self.queue(id)?;
                let mut held = queue
                    .consumers()
                    .values()
                    .flat_map(|consumer| self.router.store.state().unsettled_of(id, consumer));
                for entry in held
                    .by_ref()
                    .take(ROWS_MAX)
                    .filter_map(|id| queue.entry(id))
                {
                    listing.add(&entry.message, entry.attempts, false);
                }
                let has_more = held.next().is_some();
                drop(held);
                self.is_truncated = has_more && !listing.is_done();
                return listing.result(self.turn.wall());
            }
            other => {
                let why = format!("Invalid state {other}; expected ready, scheduled or delivering");
                return Err(Failure::new(why));
            }
        }
        self.start_bulk_operation(id, Task::List(listing))
    }
}

/// With its position, a paged message is found without a search, however long the queue is.
fn look_only_at(listing: &mut Listing, position: Option<&str>) -> Result<(), Failure> {
    if let paged @ ScanPosition::Paged(..) = ScanPosition::parse(position.unwrap_or_default())? {
        (listing.position, listing.examined_max) = (Some(paged), 1);
    }
    Ok(())
}
