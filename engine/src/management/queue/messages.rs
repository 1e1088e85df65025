// SPDX-License-Identifier: Apache-2.0
//! Listing and counting a queue's messages, including paged ones.
//!
//! As in Artemis, a filter is applied to the first `management-browse-page-size` messages only. The reply to a listing that
//! stopped at a limit is marked as truncated.

use std::fmt;

use hind_model::address::settings::AddressSettings;
use hind_model::id::{MessageId, QueueId};
use hind_model::json::Json;

use crate::failure::Failure;
use crate::management::broker::xid_name;
use crate::management::bulk_operation::{Form, Listing, Task};
use crate::management::filter;
use crate::management::handler::{Handler, operation, overload};
use crate::management::message::to_map;
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::view::ROWS_MAX;
use crate::queue::Queue;
use crate::transaction::{Operation, Transaction};

pub(super) const OPERATIONS: &[Handler<QueueId>] = &[
    operation("listMessages", |call, id, with| {
        call.list_ready(id, Form::Maps, with.text(0))
    }),
    operation("listMessagesAsJSON", |call, id, with| {
        call.list_ready(id, Form::MapsAsText, with.text(0))
    }),
    operation("listScheduledMessages", |call, id, _| {
        call.list_scheduled(id, Form::Maps)
    }),
    operation("listScheduledMessagesAsJSON", |call, id, _| {
        call.list_scheduled(id, Form::MapsAsText)
    }),
    operation("listDeliveringMessages", |call, id, _| {
        let held = call.delivering_messages(id)?.into_iter();
        Ok(Json::Object(
            held.map(|(name, held)| (name, Json::List(held))).collect(),
        ))
    }),
    operation("listDeliveringMessagesAsJSON", |call, id, _| {
        let held = call
            .delivering_messages(id)?
            .into_iter()
            .map(|(name, held)| {
                Json::object([
                    ("consumerName", name.into()),
                    ("elements", Json::List(held)),
                ])
            });
        Ok(Json::List(held.collect()).to_string().into())
    }),
    operation("peekFirstMessageAsJSON", |call, id, _| {
        call.first(id, Listing::new(Form::First, None, call.body_access())?)
    }),
    operation("peekFirstScheduledMessageAsJSON", |call, id, _| {
        let mut listing = Listing::new(Form::First, None, call.body_access())?;
        (listing.of_scheduled, listing.examined_max) = (true, EXAMINED_MAX);
        call.first(id, listing)
    }),
    overload("countMessages", 2, |call, id, with| {
        call.count(id, count_by(with), with)
    }),
    operation("countMessages", |call, id, with| {
        call.count(id, Form::Count, with)
    }),
    overload("countDeliveringMessages", 1, |call, id, with| {
        call.count_delivering(id, Form::Count, with)
    }),
    overload("countDeliveringMessages", 2, |call, id, with| {
        call.count_delivering(id, count_by(with), with)
    }),
    overload("browse", 0, |call, id, _| {
        call.list_ready(id, Form::Composites, None)
    }),
    overload("browse", 1, |call, id, with| {
        call.list_ready(id, Form::Composites, with.text(0))
    }),
    operation("browse", |call, id, with| call.page(id, with)),
];

/// The getters of the attributes that may have to read a page.
pub(in crate::management) const GETTERS: &[Handler<QueueId>] = &[
    operation("getFirstMessageAge", |call, id, _| {
        call.first(id, Listing::new(Form::FirstAge, None, call.body_access())?)
    }),
    operation("getFirstMessageTimestamp", |call, id, _| {
        call.first(
            id,
            Listing::new(Form::FirstTimestamp, None, call.body_access())?,
        )
    }),
    operation("getFirstMessageAsJSON", |call, id, _| {
        call.first(id, call.listing(id, Form::FirstInList, None)?)
    }),
];

/// Messages examined at most where Artemis has no limit: a filter that matches little must not occupy the broker.
const EXAMINED_MAX: usize = 100_000;

fn count_by(with: Arguments<'_>) -> Form {
    Form::CountBy(with.text(1).map(str::to_owned))
}

/// The result of a count that needs to examine no message.
fn total(form: &Form, filter_text: Option<&str>, count: u64) -> Option<Json> {
    match form {
        _ if !filter_text.unwrap_or_default().trim().is_empty() => None,
        Form::Count => Some(count.into()),
        Form::CountBy(None) => Some(Json::object([("null", count.into())]).to_string().into()),
        _ => None,
    }
}

impl Call<'_, '_> {
    fn queue_and_settings(&self, id: QueueId) -> Result<(&Queue, &AddressSettings), Failure> {
        let queue = self.queue(id)?;
        Ok((queue, &self.address(queue.address_id())?.settings))
    }

    /// A listing within Hind's own limits.
    pub(super) fn listing(
        &self,
        id: QueueId,
        form: Form,
        by: Option<&str>,
    ) -> Result<Listing, Failure> {
        let mut listing = Listing::new(form, filter(by)?, self.body_access())?;
        let (_, settings) = self.queue_and_settings(id)?;
        listing.value_size_max = settings.management_message_attribute_size_limit;
        listing.examined_max = EXAMINED_MAX;
        listing.rows_max = ROWS_MAX;
        Ok(listing)
    }

    fn list_ready(&mut self, id: QueueId, form: Form, by: Option<&str>) -> Outcome {
        let mut listing = self.listing(id, form, by)?;
        let (_, settings) = self.queue_and_settings(id)?;
        listing.examined_max = settings.management_browse_page_size as usize;
        listing.rows_max = listing.examined_max;
        self.start_bulk_operation(id, Task::List(listing))
    }

    fn list_scheduled(&mut self, id: QueueId, form: Form) -> Outcome {
        let mut listing = self.listing(id, form, None)?;
        listing.of_scheduled = true;
        self.start_bulk_operation(id, Task::List(listing))
    }

    fn first(&mut self, id: QueueId, mut listing: Listing) -> Outcome {
        listing.rows_wanted = 1;
        self.start_bulk_operation(id, Task::List(listing))
    }

    fn count(&mut self, id: QueueId, form: Form, with: Arguments<'_>) -> Outcome {
        if let Some(total) = total(&form, with.text(0), self.router.store.message_count(id)) {
            return Ok(total);
        }
        let mut listing = self.listing(id, form, with.text(0))?;
        // A partial count is of no use. The pass takes a portion per turn, and ends at the message that is the newest now.
        listing.examined_max = usize::MAX;
        self.start_bulk_operation(id, Task::List(listing))
    }

    /// `browse(page, pageSize, filter)`; pages count from 1.
    fn page(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let mut listing = self.listing(id, Form::Composites, with.text(2))?;
        let place = |number: i64| usize::try_from(number).unwrap_or(0);
        let (page, size) = (place(with.count(0)?), place(with.count(1)?));
        listing.skipped = page.saturating_sub(1).saturating_mul(size);
        listing.rows_wanted = if page == 0 { 0 } else { size };
        self.start_bulk_operation(id, Task::List(listing))
    }

    fn count_delivering(&mut self, id: QueueId, form: Form, with: Arguments<'_>) -> Outcome {
        let queue = self.queue(id)?;
        if let Some(total) = total(&form, with.text(0), queue.delivering().all.messages) {
            return Ok(total);
        }
        let mut listing = self.listing(id, form, with.text(0))?;
        for (_, entry) in queue.with_consumers().take(EXAMINED_MAX + 1) {
            listing.add(&entry.message, entry.attempts, false);
        }
        self.is_truncated = listing.is_truncated();
        listing.result(self.turn.wall())
    }

    /// The messages that each consumer has not settled, and those that each open transaction has, by the name of their holder.
    fn delivering_messages(&mut self, id: QueueId) -> Result<Vec<(String, Vec<Json>)>, Failure> {
        let (queue, settings) = self.queue_and_settings(id)?;
        let (access, limit) = (
            self.body_access()?,
            settings.management_message_attribute_size_limit,
        );
        let (mut held, mut left, mut is_truncated) = (Vec::new(), ROWS_MAX, false);
        let mut show = |name: fmt::Arguments<'_>, ids: &mut dyn Iterator<Item = MessageId>| {
            let mut entries = ids.filter_map(|id| queue.entry(id));
            let shown = entries.by_ref().take(left);
            let maps: Vec<Json> = shown
                .map(|entry| to_map(&access, &entry.message, limit))
                .collect();
            left -= maps.len();
            is_truncated |= entries.next().is_some();
            if !maps.is_empty() {
                held.push((name.to_string(), maps));
            }
        };
        let mut budget = EXAMINED_MAX;
        let mut show_transaction = |name: fmt::Arguments<'_>, of: &Transaction| {
            let operations = &of.operations[..of.operations.len().min(budget)];
            budget -= operations.len();
            show(name, &mut settled_on(id, operations));
        };
        for (client, of) in self.router.clients.iter().take(EXAMINED_MAX) {
            for (number, it) in &of.transactions {
                show_transaction(
                    format_args!("transaction {} of connection {client}", number.0),
                    it,
                );
            }
        }
        for (xid, it) in self.transactions.open_branches().take(EXAMINED_MAX) {
            show_transaction(format_args!("XA transaction {}", xid_name(xid)), it);
        }
        for ((client, consumer), of) in queue.consumers() {
            let mut ids = self.router.store.state().unsettled_of(id, of);
            show(
                format_args!("consumer {consumer} of connection {client}"),
                &mut ids,
            );
        }
        self.is_truncated =
            is_truncated || budget == 0 || self.router.clients.client_count() > EXAMINED_MAX;
        Ok(held)
    }
}

/// The messages of a queue that these operations of a transaction settle.
fn settled_on(id: QueueId, operations: &[Operation]) -> impl Iterator<Item = MessageId> {
    let settled = operations.iter().filter_map(move |it| match it {
        Operation::Settle {
            queue, messages, ..
        } if *queue == id => Some(messages),
        _ => None,
    });
    settled.flatten().copied()
}
