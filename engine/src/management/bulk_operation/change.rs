// SPDX-License-Identifier: Apache-2.0
//! The operations that change a queue's messages, by id or by filter, with the scopes and results of Artemis's `QueueControl`.

use hind_model::id::{MessageId, QueueId};
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::selector::Selector;

use crate::context::Context;
use crate::delivery::redelivery::{dead_letter, expire_message};
use crate::failure::Failure;
use crate::management::operation::Outcome;
use crate::management::relocate::{
    Subject, change_priority, copy_message, deliver_now, has_undelivered_target, is_duplicate_on,
    move_message, retry_message,
};
use crate::notice::Notice;
use crate::queue::tally::Departure;
use crate::queue_operation::remove::remove_messages;
use crate::routing::Router;
use crate::routing::undelivered::Cause;
use crate::turn::Turn;

/// What is done to each selected message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::management) enum Action {
    Remove,
    Expire,
    DeadLetter,
    Move {
        to: QueueId,
        reject_duplicates: bool,
    },
    Copy(QueueId),
    Retry,
    Prioritize(u8),
    /// Ends its schedule.
    Deliver,
}

#[derive(Debug)]
enum Selection {
    Id(MessageId),
    /// `None` selects every message.
    Filter(Option<Selector>),
}

/// An action, its selection and its progress.
#[derive(Debug)]
pub(in crate::management) struct Change {
    action: Action,
    selection: Selection,
    /// The operation ends after this many messages.
    count_max: u64,
    changed: u64,
    /// Selected messages that stay because no queue takes them.
    kept: u64,
    /// The failure that ended the operation early.
    failure: Option<Failure>,
}

impl Change {
    /// For one message.
    pub fn by_id(action: Action, id: MessageId) -> Self {
        Self {
            selection: Selection::Id(id),
            ..Self::by_filter(action, None, 1)
        }
    }

    /// For the first `count_max` messages that match.
    pub fn by_filter(action: Action, filter: Option<Selector>, count_max: u64) -> Self {
        Self {
            action,
            selection: Selection::Filter(filter),
            count_max,
            changed: 0,
            kept: 0,
            failure: None,
        }
    }

    pub(super) fn id(&self) -> Option<MessageId> {
        match self.selection {
            Selection::Id(id) => Some(id),
            Selection::Filter(_) => None,
        }
    }

    pub(super) fn delivers(&self) -> bool {
        self.action == Action::Deliver
    }

    pub(super) fn selects(&self, message: &Message) -> bool {
        match &self.selection {
            Selection::Id(id) => message.id == *id,
            Selection::Filter(filter) => filter.as_ref().is_none_or(|it| it.matches(message)),
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.failure.is_some() || self.changed + self.kept >= self.count_max
    }

    /// Artemis applies only some of the operations to scheduled messages.
    fn includes_scheduled(&self) -> bool {
        match self.action {
            Action::Remove | Action::Retry | Action::Deliver => true,
            Action::Move { .. } | Action::DeadLetter => self.id().is_none(),
            Action::Expire | Action::Copy(_) | Action::Prioritize(_) => false,
        }
    }
}

/// Applies the action to one selected message.
pub(super) fn apply_change(
    router: &mut Router,
    change: &mut Change,
    subject: Subject,
    is_scheduled: bool,
    turn: &mut Turn<'_>,
) {
    if is_scheduled && !change.includes_scheduled() {
        return;
    }
    match apply_action(router, change.action, change.id().is_some(), subject, turn) {
        Ok(true) => change.changed += 1,
        Ok(false) => change.kept += 1,
        Err(failure) => change.failure = Some(failure),
    }
}

/// False if the message stays because no queue takes it.
fn apply_action(
    router: &mut Router,
    action: Action,
    is_by_id: bool,
    subject: Subject,
    turn: &mut Turn<'_>,
) -> Result<bool, Failure> {
    let (by, queue, message) = (Some(subject.from), subject.queue, subject.message);
    match action {
        Action::Remove if is_by_id => {
            remove(&mut router.cx, subject, Departure::Acknowledged, turn)
        }
        Action::Remove => remove(&mut router.cx, subject, Departure::Killed, turn),
        Action::Expire => {
            has_undelivered_target(router, subject, Cause::Expired, turn)?;
            expire_message(router, queue, message, turn);
        }
        Action::DeadLetter => {
            // Without a dead-letter queue Artemis discards a message that is named by its id, and keeps those of a filter.
            if !has_undelivered_target(router, subject, Cause::Dead, turn)? && !is_by_id {
                return Ok(false);
            }
            dead_letter(router, by, queue, message, turn);
        }
        Action::Move {
            to,
            reject_duplicates: true,
        } if is_duplicate_on(&router.cx, subject, to) => {
            if is_by_id {
                return Err(Failure::new(format!(
                    "Duplicate message detected - message will not be routed. Message information: messageID={message}"
                )));
            }
            remove(&mut router.cx, subject, Departure::Acknowledged, turn);
        }
        Action::Move { to, .. } => return Ok(move_message(router, subject, to, turn)?),
        Action::Copy(to) => return Ok(copy_message(router, subject, to, turn)?),
        Action::Retry => return Ok(retry_message(router, subject, turn)?),
        Action::Prioritize(priority) => change_priority(router, subject, priority, turn),
        Action::Deliver => deliver_now(&mut router.cx, queue, message, turn),
    }
    Ok(true)
}

fn remove(cx: &mut Context, subject: Subject, why: Departure, turn: &mut Turn<'_>) {
    let (by, message) = (Some(subject.from), [subject.message]);
    remove_messages(cx, by, subject.queue, &message, why, true, turn);
}

/// The operation's result. Messages that stayed are reported in the log.
pub(super) fn end_change(
    cx: &Context,
    queue: QueueId,
    change: Change,
    turn: &mut Turn<'_>,
) -> Outcome {
    if let Some(queue) = cx.state.queues.get(queue).filter(|_| change.kept > 0) {
        turn.notices.push(Notice::MessagesNotMoved {
            queue: queue.name().clone(),
            count: change.kept,
            reason: match change.action {
                Action::DeadLetter => "its dead-letter address is not set or has no queue",
                Action::Retry => "their original queue is unknown, gone or takes no messages",
                _ => "the target queue is disabled, purges or drops messages",
            },
        });
    }
    let count = match change.action {
        // Artemis counts those that stay, too.
        Action::Retry | Action::DeadLetter => change.changed + change.kept,
        _ => change.changed,
    };
    match (change.failure, change.selection) {
        (Some(failure), _) => Err(failure),
        _ if change.action == Action::Deliver => Ok(Json::Null),
        (None, Selection::Id(_)) => Ok((count > 0).into()),
        (None, Selection::Filter(_)) => Ok(count.into()),
    }
}
