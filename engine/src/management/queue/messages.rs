// SPDX-License-Identifier: Apache-2.0
//! What is asked of a queue about its messages. As many are looked at as `management-browse-page-size` says, as in Artemis:
//! a filter counts what it takes of the first so many.

use std::collections::BTreeMap;

use super::operation;
use crate::address::settings::AddressSettings;
use crate::id::QueueId;
use crate::management::filter;
use crate::management::json::Json;
use crate::management::message::{shown, to_composite, to_map};
use crate::management::operation::Type::{Number, Text};
use crate::management::operation::{Arguments, Call, Failure, Operation, Outcome};
use crate::queue::{Entry, Queue};

/// Which messages of a queue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    /// Those that wait to be delivered.
    Waiting,
    /// Those that wait for their time.
    Scheduled,
    /// Those with consumers.
    Delivering,
}

use Part::{Delivering, Scheduled, Waiting};

pub(super) const OPERATIONS: &[Operation<QueueId>] = &[
    operation("listMessages", &[Text], |call, id, with| {
        Ok(Json::List(call.maps(id, Waiting, with.text(0))?))
    }),
    operation("listMessagesAsJSON", &[Text], |call, id, with| {
        Ok(text_of(call.maps(id, Waiting, with.text(0))?))
    }),
    operation("listScheduledMessages", &[], |call, id, _| {
        Ok(Json::List(call.maps(id, Scheduled, None)?))
    }),
    operation("listScheduledMessagesAsJSON", &[], |call, id, _| {
        Ok(text_of(call.maps(id, Scheduled, None)?))
    }),
    operation("listDeliveringMessages", &[], |call, id, _| {
        let held = call.held(id)?.into_iter();
        Ok(Json::Object(
            held.map(|(name, held)| (name, Json::List(held))).collect(),
        ))
    }),
    operation("listDeliveringMessagesAsJSON", &[], |call, id, _| {
        let held = call.held(id)?.into_iter().map(|(name, held)| {
            Json::object([
                ("consumerName", name.into()),
                ("elements", Json::List(held)),
            ])
        });
        Ok(text_of(held.collect()))
    }),
    operation("peekFirstMessageAsJSON", &[], |call, id, _| {
        call.first(id, Waiting)
    }),
    operation("peekFirstScheduledMessageAsJSON", &[], |call, id, _| {
        call.first(id, Scheduled)
    }),
    operation("countMessages", &[], |call, id, with| {
        call.count(id, Waiting, with)
    }),
    operation("countMessages", &[Text], |call, id, with| {
        call.count(id, Waiting, with)
    }),
    operation("countMessages", &[Text, Text], |call, id, with| {
        call.count_by(id, Waiting, with)
    }),
    operation("countDeliveringMessages", &[Text], |call, id, with| {
        call.count(id, Delivering, with)
    }),
    operation(
        "countDeliveringMessages",
        &[Text, Text],
        |call, id, with| call.count_by(id, Delivering, with),
    ),
    operation("browse", &[], |call, id, with| {
        call.browse(id, with.text(0))
    }),
    operation("browse", &[Text], |call, id, with| {
        call.browse(id, with.text(0))
    }),
    operation("browse", &[Number, Number], |call, id, with| {
        call.page(id, with)
    }),
    operation("browse", &[Number, Number, Text], |call, id, with| {
        call.page(id, with)
    }),
];

/// Messages looked at for a page at most: a filter that takes little is not to hold up the broker.
const LOOKED_AT_MAX: usize = 100_000;

fn text_of(items: Vec<Json>) -> Json {
    Json::List(items).to_string().into()
}

impl Call<'_, '_> {
    fn queue(&self, id: QueueId) -> Result<(&Queue, &AddressSettings), Failure> {
        let state = &self.engine.state;
        let queue = state.queues.get(id).ok_or(Failure(None))?;
        let address = state.addresses.get(queue.address_id());
        Ok((queue, &address.ok_or(Failure(None))?.settings))
    }

    /// The first messages, at most `management-browse-page-size`, less those that the filter does not take.
    fn entries(&self, id: QueueId, part: Part, by: Option<&str>) -> Result<Vec<&Entry>, Failure> {
        let selector = filter(by)?;
        let (queue, settings) = self.queue(id)?;
        let most = settings.management_browse_page_size as usize;
        let mut entries: Vec<&Entry> = match part {
            Waiting => queue
                .in_order()
                .take(most)
                .map(|(_, entry)| entry)
                .collect(),
            Scheduled => queue.in_time().take(most).map(|(_, entry)| entry).collect(),
            Delivering => queue
                .with_consumers()
                .take(most)
                .map(|(_, entry)| entry)
                .collect(),
        };
        entries.retain(|entry| {
            selector
                .as_ref()
                .is_none_or(|it| it.matches(&*entry.message))
        });
        Ok(entries)
    }

    fn maps(&self, id: QueueId, part: Part, by: Option<&str>) -> Result<Vec<Json>, Failure> {
        let cut = self.queue(id)?.1.management_message_attribute_size_limit;
        let entries = self.entries(id, part, by)?.into_iter();
        Ok(entries.map(|entry| to_map(&entry.message, cut)).collect())
    }

    /// What each consumer has and has not settled, by the consumer.
    fn held(&self, id: QueueId) -> Result<Vec<(String, Vec<Json>)>, Failure> {
        let (queue, settings) = self.queue(id)?;
        let cut = settings.management_message_attribute_size_limit;
        let mut left = settings.management_browse_page_size as usize;
        let mut held = Vec::new();
        for ((client, consumer), of) in &queue.consumers {
            let entries = of.unsettled.iter().filter_map(|id| queue.entry(id));
            let maps = entries.take(left).map(|entry| to_map(&entry.message, cut));
            let maps: Vec<Json> = maps.collect();
            left -= maps.len();
            if !maps.is_empty() {
                held.push((format!("consumer {consumer} of connection {client}"), maps));
            }
        }
        Ok(held)
    }

    fn first(&self, id: QueueId, part: Part) -> Outcome {
        let cut = self.queue(id)?.1.management_message_attribute_size_limit;
        let entries = self.entries(id, part, None)?;
        let first = entries.first().map(|entry| to_map(&entry.message, cut));
        Ok(Json::from(first).to_string().into())
    }

    fn count(&self, id: QueueId, part: Part, with: Arguments<'_>) -> Outcome {
        if filter(with.text(0))?.is_some() {
            return Ok(self.entries(id, part, with.text(0))?.len().into());
        }
        Ok(match part {
            Delivering => self.queue(id)?.0.delivering.all.messages.into(),
            Waiting | Scheduled => self.engine.state.message_count(id).into(),
        })
    }

    /// How many there are of each value of a property, as a JSON object.
    fn count_by(&self, id: QueueId, part: Part, with: Arguments<'_>) -> Outcome {
        let Some(property) = with.text(1) else {
            let count = self.count(id, part, with)?;
            return Ok(Json::object([("null", count)]).to_string().into());
        };
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for entry in self.entries(id, part, with.text(0))? {
            let mut all = entry.message.all_properties();
            let value = all.find(|(name, _)| *name == property);
            let word = value.map_or("null".to_owned(), |(_, value)| shown(value, None).to_word());
            *counts.entry(word).or_default() += 1;
        }
        let counts = counts
            .iter()
            .map(|(word, count)| (word.as_str(), (*count).into()));
        Ok(Json::object(counts).to_string().into())
    }

    fn browse(&self, id: QueueId, by: Option<&str>) -> Outcome {
        let cut = self.queue(id)?.1.management_message_attribute_size_limit;
        let entries = self.entries(id, Waiting, by)?.into_iter();
        Ok(Json::List(
            entries.map(|entry| to_composite(entry, cut)).collect(),
        ))
    }

    /// `browse(page, pageSize, filter)`; pages count from 1.
    fn page(&self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let selector = filter(with.text(2))?;
        let (queue, settings) = self.queue(id)?;
        let cut = settings.management_message_attribute_size_limit;
        let place = |n: i64| usize::try_from(n).unwrap_or(0).min(LOOKED_AT_MAX);
        let (page, size) = (place(with.count(0)? - 1), place(with.count(1)?));
        let entries = queue.in_order().take(LOOKED_AT_MAX).map(|(_, entry)| entry);
        let taken = entries.filter(|entry| {
            selector
                .as_ref()
                .is_none_or(|it| it.matches(&*entry.message))
        });
        let shown = taken.skip(page * size).take(size.min(1_000));
        Ok(Json::List(
            shown.map(|entry| to_composite(entry, cut)).collect(),
        ))
    }
}
