// SPDX-License-Identifier: Apache-2.0
//! The operations that change a queue's messages, by id or by filter, with the scopes and results of Artemis's `QueueControl`.

use hind_model::event::Refusal;
use hind_model::id::{MessageId, QueueId};
use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::selector::Selector;

use crate::failure::Failure;
use crate::fate::{DeadReason, Fate};
use crate::keys::QueuedMessage;
use crate::lifetime::dead_letter::{admit_undelivered, dead_letter};
use crate::lifetime::expiry::expire_message;
use crate::management::operation::Outcome;
use crate::management::relocate::{Subject, deliver_now};
use crate::notice::Notice;
use crate::routing::origin::Duplicates;
use crate::routing::plan::admission::{Obstacle, Refused};
use crate::routing::{Router, plan};
use crate::state::State;
use crate::store::Store;
use crate::store::commit::removal::Removal;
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

    /// Applies the action to one selected message.
    pub(super) fn apply(
        &mut self,
        router: &mut Router<'_>,

        subject: Subject,
        is_scheduled: bool,
        turn: &mut Turn<'_>,
    ) {
        if is_scheduled && !self.includes_scheduled() {
            return;
        }
        match subject.apply(router, self.action, self.id().is_some(), turn) {
            Ok(true) => self.changed += 1,
            Ok(false) => self.kept += 1,
            Err(failure) => self.failure = Some(failure),
        }
    }
}

impl Subject {
    /// False if the message stays because no queue takes it.
    fn apply(
        self,
        router: &mut Router<'_>,
        action: Action,
        is_by_id: bool,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Failure> {
        match self.attempt(router, action, is_by_id, turn) {
            Ok(plan::Outcome::Duplicate) if is_by_id => Err(Failure::new(format!(
                "Duplicate message detected - message will not be routed. Message information: messageID={}",
                self.message
            ))),
            Ok(plan::Outcome::Duplicate) => {
                self.remove(router.store, Fate::Deleted, turn);
                Ok(true)
            }
            Ok(outcome) => Ok(outcome == plan::Outcome::Placed),
            Err(refused) => match refused.obstacle {
                Obstacle::Full | Obstacle::DiskFull => Err(Refusal::from(refused).into()),
                // A later message may still find a queue, so the operation goes on.
                Obstacle::NoQueue
                | Obstacle::NoForwardingQueue(_)
                | Obstacle::Dropping
                | Obstacle::NotAccepted => Ok(false),
            },
        }
    }

    /// The message is unchanged unless the result is [`plan::Outcome::Placed`].
    fn attempt(
        self,
        router: &mut Router<'_>,
        action: Action,
        is_by_id: bool,
        turn: &mut Turn<'_>,
    ) -> Result<plan::Outcome, Refused> {
        let queued @ QueuedMessage { queue, message } =
            QueuedMessage::new(self.queue, self.message);
        match action {
            Action::Remove if is_by_id => self.remove(router.store, Fate::Deleted, turn),
            Action::Remove => self.remove(router.store, Fate::Removed, turn),
            Action::Expire => {
                admit_undelivered(router, queued, None, turn)?;
                expire_message(router, Some(self.from).into(), queue, message, turn);
            }
            Action::DeadLetter => {
                let reason = DeadReason::Operator;
                // Without a dead-letter queue Artemis discards a message that is named by its id, and keeps those of a filter.
                if !admit_undelivered(router, queued, Some(reason), turn)? && !is_by_id {
                    return Ok(plan::Outcome::Unrouted);
                }
                dead_letter(router, Some(self.from), queued, reason, None, turn);
            }
            Action::Move {
                to,
                reject_duplicates,
            } => {
                let duplicates = match reject_duplicates {
                    true => Duplicates::Discard,
                    false => Duplicates::Remember,
                };
                return self.move_to(router, to, duplicates, turn);
            }
            Action::Copy(to) => return self.copy_to(router, to, turn),
            Action::Retry => return self.retry(router, turn),
            Action::Prioritize(priority) => self.change_priority(router.store, priority, turn),
            Action::Deliver => deliver_now(router.store, queue, message, turn),
        }
        Ok(plan::Outcome::Placed)
    }

    fn remove(self, store: &mut Store, fate: Fate, turn: &mut Turn<'_>) {
        let (by, message) = (Some(self.from), [self.message]);
        store.commit_removal(
            by,
            Removal::Messages(self.queue, &message, fate),
            true,
            turn,
        );
    }
}

/// The operation's result. Messages that stayed are reported in the log.
pub(super) fn end_change(
    state: &State,
    queue: QueueId,
    change: Change,
    turn: &mut Turn<'_>,
) -> Outcome {
    if let Some(queue) = state.queues().get(queue).filter(|_| change.kept > 0) {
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
