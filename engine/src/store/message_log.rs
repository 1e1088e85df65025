// SPDX-License-Identifier: Apache-2.0
//! Messages in the lines of the logging plugin and the audit log.

use std::fmt;

use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;
use hind_model::settings::PluginOption::{self, LogDelivering};

use super::Store;
use crate::notice::Notice;
use crate::turn::Turn;

/// Logs the line if the option is on and the line's subject exists.
#[inline]
pub(crate) fn log_line(
    store: &Store,
    option: PluginOption,
    turn: &mut Turn<'_>,
    line: impl FnOnce() -> Option<String>,
) {
    if store.plugins().has(option) {
        turn.notices.extend(line().map(Notice::Plugin));
    }
}

/// Call it before the message leaves its queue.
#[inline]
pub(super) fn log_acknowledged(store: &Store, queue: QueueId, id: MessageId, turn: &mut Turn<'_>) {
    log_line(store, LogDelivering, turn, || {
        let message = reference(&store.queue(queue)?.entry(id)?.message);
        Some(format!(
            "AMQ841014: acknowledged message: {message}, with transaction: null"
        ))
    });
}

/// A message on a queue, without its body.
pub(crate) fn reference(message: &Message) -> String {
    let kind = if message.durable {
        "RELIABLE"
    } else {
        "NON-RELIABLE"
    };
    format!(
        "Reference[{}]:{kind}:{}",
        message.id.0,
        describe_message(message)
    )
}

/// Formats a message without its body.
pub(crate) fn describe_message(message: &Message) -> impl fmt::Display {
    fmt::from_fn(move |f| {
        let id = message.user_id.as_deref().unwrap_or("null");
        write!(
            f,
            "CoreMessage[messageID={},durable={},userID={id},priority={},timestamp={},expiration={},address={},size={},\
             properties=[",
            message.id.0,
            message.durable,
            message.priority,
            message.timestamp,
            message.expiration,
            message.address,
            message.size(),
        )?;
        for (place, (key, value)) in message.carried().enumerate() {
            let comma = if place == 0 { "" } else { "," };
            write!(f, "{comma}{key}={}", value.to_text())?;
        }
        f.write_str("]]")
    })
}
