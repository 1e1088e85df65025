// SPDX-License-Identifier: Apache-2.0
//! The deliveries that a consumer has not acknowledged yet.

use std::collections::VecDeque;

use hind_model::id::{DeliveryId, MessageId};

/// Unacknowledged deliveries in order, looked up by message id, which is how clients name them.
///
/// *Invariant*: while `is_sorted`, the message ids ascend and a binary search finds them. Priorities and redeliveries can break
/// that order.
#[derive(Debug)]
pub(crate) struct Delivered {
    list: VecDeque<(MessageId, DeliveryId)>,
    is_sorted: bool,
}

impl Default for Delivered {
    fn default() -> Self {
        Self {
            list: VecDeque::new(),
            is_sorted: true,
        }
    }
}

impl Delivered {
    pub fn push(&mut self, message: MessageId, delivery: DeliveryId) {
        let ascends = self.list.back().is_none_or(|(last, _)| *last < message);
        self.is_sorted = ascends && (self.is_sorted || self.list.is_empty());
        self.list.push_back((message, delivery));
    }

    fn position(&self, message: MessageId) -> Option<usize> {
        // Most clients settle in order.
        if self.list.front().is_some_and(|(id, _)| *id == message) {
            return Some(0);
        }
        match self.is_sorted {
            true => self.list.binary_search_by_key(&message, |(id, _)| *id).ok(),
            false => self.list.iter().position(|(id, _)| *id == message),
        }
    }

    /// Removes the delivery of a message.
    pub fn take(&mut self, message: MessageId) -> Option<DeliveryId> {
        let at = self.position(message)?;
        self.list.remove(at).map(|(_, delivery)| delivery)
    }

    /// Removes the delivery of a message and all earlier ones, and returns the former.
    pub fn take_up_to(&mut self, message: MessageId) -> Option<DeliveryId> {
        let at = self.position(message)?;
        self.list.drain(..=at).next_back().map(|(_, last)| last)
    }

    /// Removes the oldest delivery.
    pub fn take_first(&mut self) -> Option<DeliveryId> {
        self.list.pop_front().map(|(_, delivery)| delivery)
    }

    /// Removes all deliveries, and returns the newest.
    pub fn take_all(&mut self) -> Option<DeliveryId> {
        self.list.drain(..).next_back().map(|(_, last)| last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delivered(messages: &[u64]) -> Delivered {
        let mut delivered = Delivered::default();
        for (message, delivery) in messages.iter().zip(1..) {
            delivered.push(MessageId(*message), DeliveryId(delivery));
        }
        delivered
    }

    #[test]
    fn deliveries_are_found_in_any_order_of_ids_and_acknowledgements() {
        for messages in [[2, 4, 6, 8], [6, 8, 2, 4], [8, 6, 4, 2]] {
            for start in 0..4 {
                let mut one_by_one = delivered(&messages);
                for at in (start..4).chain(0..start) {
                    let found = one_by_one.take(MessageId(messages[at]));
                    assert_eq!(found, Some(DeliveryId(at as u64 + 1)));
                    assert_eq!(one_by_one.take(MessageId(messages[at])), None);
                }
                let mut together = delivered(&messages);
                let found = together.take_up_to(MessageId(messages[start]));
                assert_eq!(found, Some(DeliveryId(start as u64 + 1)));
                let left = (start < 3).then_some(DeliveryId(4));
                assert_eq!(together.take_all(), left);
            }
            assert_eq!(delivered(&messages).take(MessageId(5)), None);
        }
    }

    #[test]
    fn an_empty_list_is_in_order_again() {
        let mut delivered = delivered(&[9, 3]);
        assert!(!delivered.is_sorted);
        assert_eq!(delivered.take_first(), Some(DeliveryId(1)));
        delivered.push(MessageId(4), DeliveryId(3));
        assert!(!delivered.is_sorted, "the order is not checked again");
        assert_eq!(delivered.take_all(), Some(DeliveryId(3)));
        delivered.push(MessageId(1), DeliveryId(4));
        assert!(delivered.is_sorted);
    }
}
