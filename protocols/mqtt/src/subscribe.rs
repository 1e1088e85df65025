// SPDX-License-Identifier: Apache-2.0
//! Handlers for SUBSCRIBE and UNSUBSCRIBE [MQTT 5.0 §3.8, §3.10].

use hind_model::command::{ClientSessionCommand, Command, ConsumerCommand};
use hind_model::id::ConsumerId;
use hind_model::protocol::Outbound as Out;
use smallvec::SmallVec;

use crate::codec::{Qos, Reason, Subscribe, SubscribeEntry, Unsubscribe};
use crate::replies::{FilterResult, FilterResults, Operation, Reply};
use crate::session::{SESSION, Session, subscriber};
use crate::shared_subscription::filter_parts;
use crate::subscription::{ConsumerRequest, RequestedOptions};
use crate::topic;

impl Session {
    /// Handles SUBSCRIBE. Each filter gets its own reason code [MQTT-3.8.4-6].
    pub fn subscribe(&mut self, subscribe: &Subscribe<'_>, out: &mut Out) {
        let mut filters = SmallVec::with_capacity(subscribe.entries.len());
        let mut tickets = 0;
        for entry in &subscribe.entries {
            let result = self.subscribe_to(entry, subscribe.identifier, out);
            tickets += u16::from(result.ticket.is_some());
            filters.push(result);
        }
        let results = FilterResults {
            packet_id: subscribe.packet_id,
            filters,
        };
        let reply = Reply::SubAck(Box::new(results));
        self.replies.enqueue(reply, Reason::Success, tickets);
    }

    fn subscribe_to(
        &mut self,
        entry: &SubscribeEntry<'_>,
        identifier: Option<u32>,
        out: &mut Out,
    ) -> FilterResult {
        if topic::is_internal(filter_parts(entry.filter).filter) {
            return FilterResult {
                reason: Reason::NotAuthorized,
                operation: Operation::Subscription(ConsumerId(0), false),
                ticket: None,
            };
        }
        let ticket = self.replies.ticket();
        let subscriber = subscriber(&self.client_id, self.limits, &self.options);
        let requested = RequestedOptions::of(entry, identifier);
        let ConsumerRequest {
            consumer,
            is_new,
            open,
        } = self
            .subscriptions
            .subscribe(entry.filter, requested, subscriber, ticket);
        let command = match is_new {
            true => ConsumerCommand::Open(open),
            false => ConsumerCommand::Reopen(open),
        };
        out.commands.push(Command::Consumer(consumer, command));
        FilterResult {
            reason: granted(entry.qos),
            operation: Operation::Subscription(consumer, is_new),
            ticket: Some(ticket),
        }
    }

    /// Handles UNSUBSCRIBE.
    pub fn unsubscribe(&mut self, unsubscribe: &Unsubscribe<'_>, out: &mut Out) {
        let mut filters = SmallVec::with_capacity(unsubscribe.filters.len());
        let mut tickets = 0;
        for filter in &unsubscribe.filters {
            let consumer = self.subscriptions.unsubscribe(filter);
            let ticket = consumer.map(|_| self.replies.ticket());
            if let (Some(consumer), Some(ticket)) = (consumer, ticket) {
                tickets += 1;
                let end = ClientSessionCommand::Unsubscribe(consumer, ticket);
                out.commands.push(Command::ClientSession(SESSION, end));
            }
            filters.push(FilterResult {
                reason: match consumer {
                    Some(_) => Reason::Success,
                    None => Reason::NoSubscriptionExisted,
                },
                operation: Operation::Unsubscription(consumer.unwrap_or_default()),
                ticket,
            });
        }
        let results = FilterResults {
            packet_id: unsubscribe.packet_id,
            filters,
        };
        let reply = Reply::UnsubAck(Box::new(results));
        self.replies.enqueue(reply, Reason::Success, tickets);
    }
}

const fn granted(qos: Qos) -> Reason {
    match qos {
        Qos::AtMostOnce => Reason::Success,
        Qos::AtLeastOnce => Reason::GrantedQos1,
        Qos::ExactlyOnce => Reason::GrantedQos2,
    }
}
