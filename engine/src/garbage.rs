// SPDX-License-Identifier: Apache-2.0
//! What a turn no longer needs, and a host frees after it has released the node's lock.

use std::sync::Arc;

use hind_model::command::Command;
use hind_model::message::Message;

/// Messages and emptied lists of commands. It never grows: what does not fit is freed at once. So a host that takes no garbage gets none.
#[derive(Debug, Default)]
pub struct Garbage {
    messages: Vec<Arc<Message>>,
    lists: Vec<Vec<Command>>,
}

impl Garbage {
    /// With capacity for what an ordinary turn frees.
    pub fn with_capacity() -> Self {
        Self {
            messages: Vec::with_capacity(4_096),
            lists: Vec::with_capacity(64),
        }
    }

    /// Frees the content, and keeps the capacity.
    #[inline]
    pub fn clear(&mut self) {
        self.messages.clear();
        self.lists.clear();
    }

    #[inline]
    pub(crate) fn add(&mut self, message: Arc<Message>) {
        if self.messages.len() < self.messages.capacity() {
            self.messages.push(message);
        }
    }

    #[inline]
    pub(crate) fn add_list(&mut self, list: Vec<Command>) {
        if self.lists.len() < self.lists.capacity() {
            self.lists.push(list);
        }
    }
}
