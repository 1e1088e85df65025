// SPDX-License-Identifier: Apache-2.0
//! The sends and settlements of an open or prepared transaction.

use hind_model::command::{Outcome, Send};
use hind_model::id::{MessageId, QueueId};

/// One operation of a transaction.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Sends a message. It was checked, and its address created, when the operation was added.
    Send(Send),
    /// Settles messages of a queue, which the transaction holds until it ends.
    Settle {
        /// The queue.
        queue: QueueId,
        /// The messages.
        messages: Vec<MessageId>,
        /// The outcome to apply.
        outcome: Outcome,
    },
}

impl Operation {
    /// The acknowledgement of one message.
    pub(crate) fn acknowledgement(queue: QueueId, message: MessageId) -> Self {
        Self::Settle {
            queue,
            messages: vec![message],
            outcome: Outcome::Accepted,
        }
    }
}
