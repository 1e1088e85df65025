// SPDX-License-Identifier: Apache-2.0
//! The operations that change a queue or its messages.

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::id::{MessageId, QueueId};
use hind_model::json::Json;

use crate::failure::Failure;
use crate::fate::Counter;
use crate::management::bulk_operation::{Action, Change, Task};
use crate::management::filter;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::view::clients::{ALL, consumer_rows};
use crate::queue::{Queue, QueueUpdate};
use crate::queue_operation::pause::{pause_queue, resume_queue};
use crate::queue_operation::update::update_queue;
use crate::store::causes::Cause;

pub(super) const OPERATIONS: &[Handler<QueueId>] = &[
    overload("pause", 0, |call, id, _| {
        pause_queue(call.router.store, id, false, call.turn);
        Ok(Json::Null)
    }),
    overload("pause", 1, |call, id, with| {
        pause_queue(call.router.store, id, with.truth(0)?, call.turn);
        Ok(Json::Null)
    }),
    operation("resume", |call, id, _| {
        resume_queue(call.router.store, id, call.turn);
        Ok(Json::Null)
    }),
    operation("enable", |call, id, _| call.enable(id, true)),
    operation("disable", |call, id, _| call.enable(id, false)),
    operation("removeAllMessages", |call, id, _| call.purge(id)),
    overload("removeMessages", 1, |call, id, with| {
        call.remove(id, with.text(0))
    }),
    overload("removeMessages", 2, |call, id, with| {
        call.remove(id, with.text(1))
    }),
    operation("removeMessage", |call, id, with| {
        call.change_one(id, with, Action::Remove)
    }),
    operation("expireMessages", |call, id, with| {
        call.change_all(id, with.text(0), Action::Expire)
    }),
    operation("expireMessage", |call, id, with| {
        call.change_one(id, with, Action::Expire)
    }),
    operation("sendMessagesToDeadLetterAddress", |call, id, with| {
        call.change_all(id, with.text(0), Action::DeadLetter)
    }),
    operation("sendMessageToDeadLetterAddress", |call, id, with| {
        call.change_one(id, with, Action::DeadLetter)
    }),
    overload("moveMessages", 4, |call, id, with| {
        call.move_all(id, Arguments(&with.0[1..]))
    }),
    overload("moveMessages", 5, |call, id, with| {
        call.move_all(id, Arguments(&with.0[1..]))
    }),
    operation("moveMessages", |call, id, with| call.move_all(id, with)),
    operation("moveMessage", |call, id, with| call.move_one(id, with)),
    operation("copyMessage", |call, id, with| {
        call.change_one(id, with, Action::Copy(call.other_queue(with.text(1))?))
    }),
    overload("retryMessages", 0, |call, id, _| {
        call.change_all(id, None, Action::Retry)
    }),
    overload("retryMessages", 1, |call, id, with| {
        call.change_all(id, with.text(0), Action::Retry)
    }),
    operation("retryMessage", |call, id, with| {
        call.change_one(id, with, Action::Retry)
    }),
    operation("changeMessagesPriority", |call, id, with| {
        call.change_all(id, with.text(0), Action::Prioritize(priority(with)?))
    }),
    operation("changeMessagePriority", |call, id, with| {
        call.change_one(id, with, Action::Prioritize(priority(with)?))
    }),
    operation("deliverScheduledMessages", |call, id, with| {
        call.change_all(id, with.text(0), Action::Deliver)
    }),
    operation("deliverScheduledMessage", |call, id, with| {
        call.change_one(id, with, Action::Deliver)
    }),
    operation("sendMessage", |call, id, with| call.send_to_queue(id, with)),
    operation("listConsumersAsJSON", |call, id, _| {
        let queue = call.queue(id)?;
        let consumers = consumer_rows(call.router.store, call.router.clients, ALL);
        let consumers = consumers.filter(|it| it.queue == *queue.name());
        let shown = consumers.map(|it| it.to_json()).collect();
        Ok(Json::List(shown).to_string().into())
    }),
    // Earlier requests have always completed.
    operation("flushExecutor", |_, _, _| Ok(Json::Null)),
    operation("resetMessagesAdded", |call, id, _| {
        call.reset(id, Queue::reset_added)
    }),
    operation("resetMessagesAcknowledged", |call, id, _| {
        call.reset(id, |queue| queue.reset_counter(Counter::Acknowledged))
    }),
    operation("resetMessagesExpired", |call, id, _| {
        call.reset(id, |queue| queue.reset_counter(Counter::Expired))
    }),
    operation("resetMessagesKilled", |call, id, _| {
        call.reset(id, |queue| queue.reset_counter(Counter::Killed))
    }),
];

fn priority(with: Arguments<'_>) -> Result<u8, Failure> {
    let priority = with.count(1)?;
    let valid = u8::try_from(priority)
        .ok()
        .filter(|priority| *priority <= 9);
    valid.ok_or_else(|| {
        Failure::new(format!(
            "AMQ229048: invalid new Priority value: {priority}. It must be between 0 and 9 (both included)"
        ))
    })
}

impl Call<'_, '_> {
    /// Removes every message that no consumer holds.
    fn purge(&mut self, id: QueueId) -> Outcome {
        let router = &mut self.router;
        let purged = self.purges.purge_queue(router.store, id, self.turn);
        Ok(purged.into())
    }

    fn enable(&mut self, id: QueueId, enabled: bool) -> Outcome {
        let update = QueueUpdate {
            options: QueueOptionsOverrides {
                enabled: Some(enabled),
                ..QueueOptionsOverrides::default()
            },
            ..QueueUpdate::default()
        };
        update_queue(self.router.store, Cause::default(), id, update, self.turn)?;
        Ok(Json::Null)
    }

    fn remove(&mut self, id: QueueId, by: Option<&str>) -> Outcome {
        match by.unwrap_or_default().trim() {
            "" => self.purge(id),
            filter => self.change_all(id, Some(filter), Action::Remove),
        }
    }

    /// Changes the message whose id is the first parameter; false if it is not there, or with a consumer.
    fn change_one(&mut self, id: QueueId, with: Arguments<'_>, action: Action) -> Outcome {
        // No message has the id 0, or a negative one.
        let message = MessageId(u64::try_from(with.count(0)?).unwrap_or(0));
        if action == Action::Expire && self.expires_to_itself(id) {
            return Ok(false.into());
        }
        self.start_bulk_operation(id, Task::Change(Change::by_id(action, message)))
    }

    /// Changes every message that the filter matches; the result is their number.
    fn change_all(&mut self, id: QueueId, by: Option<&str>, action: Action) -> Outcome {
        let change = Change::by_filter(action, filter(by)?, u64::MAX);
        if action == Action::Expire && self.expires_to_itself(id) {
            return Ok(0.into());
        }
        self.start_bulk_operation(id, Task::Change(change))
    }

    /// Artemis expires nothing on a queue whose address is its own expiry address.
    fn expires_to_itself(&self, id: QueueId) -> bool {
        self.router.store.queue(id).is_some_and(|queue| {
            let settings = self.router.store.settings_for(queue.address_name());
            settings.expiry_address.as_deref() == Some(&**queue.address_name())
        })
    }

    /// The parameters are `filter, otherQueueName, rejectDuplicates, messageCount`. The flush limit that may precede them has
    /// no meaning here: each message moves in a unit of its own.
    fn move_all(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let own = self.router.store.queue(id).map(|it| &**it.name());
        if own == with.text(1) {
            return Err(Failure::new("Cannot move messages onto itself"));
        }
        let filter = filter(with.text(0))?;
        let count = with.number(3).and_then(|count| u64::try_from(count).ok());
        let count = count.filter(|count| *count > 0).unwrap_or(u64::MAX);
        let change = Change::by_filter(self.move_action(with)?, filter, count);
        self.start_bulk_operation(id, Task::Change(change))
    }

    fn move_one(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        self.change_one(id, with, self.move_action(with)?)
    }

    fn move_action(&self, with: Arguments<'_>) -> Result<Action, Failure> {
        Ok(Action::Move {
            to: self.other_queue(with.text(1))?,
            reject_duplicates: with.flag(2) == Some(true),
        })
    }

    /// As in Artemis, the address of an FQQN is ignored.
    fn other_queue(&self, name: Option<&str>) -> Result<QueueId, Failure> {
        let name = name.unwrap_or("null");
        let queues = self.router.store.queues();
        let queue = queues.named(name);
        let queue = queue.or_else(|| queues.qualified(name));
        let missing = || Failure::new(format!("AMQ229049: No queue found for {name}"));
        queue.map(|queue| queue.id()).ok_or_else(missing)
    }

    fn send_to_queue(&mut self, id: QueueId, with: Arguments<'_>) -> Outcome {
        let queue = self.queue(id)?;
        let name = format!("{}::{}", *queue.address_name(), queue.name());
        self.send_message(&name, with)
    }

    fn reset(&mut self, id: QueueId, reset: fn(&mut Queue)) -> Outcome {
        if let Some(queue) = self.router.store.queue_mut(id) {
            reset(queue);
        }
        Ok(Json::Null)
    }
}
