// SPDX-License-Identifier: Apache-2.0
//! The deliveries of a subscription that the client has not acknowledged.

use std::collections::VecDeque;

use hind_model::id::{DeliveryId, MessageId};
use rustc_hash::FxHashMap;

/// Unsettled deliveries of one consumer, in the order they were sent.
///
/// Message ids mostly rise too, so most slots are found by binary search. Only the others are in a hash table, where a
/// cumulative acknowledgement costs a cache miss for each.
///
/// *Invariants*: delivery ids rise along `slots`, and `highest` never falls; `out_of_order` holds the open slots that are
/// marked so; `open` counts the open slots; at most half of a long list is settled slots.
#[derive(Debug, Default)]
pub(crate) struct Unsettled {
    slots: VecDeque<Slot>,
    out_of_order: FxHashMap<MessageId, DeliveryId>,
    open: u64,
}

#[derive(Clone, Copy, Debug)]
struct Slot {
    delivery: DeliveryId,
    message: MessageId,
    /// The highest message id up to this slot.
    highest: MessageId,
    bytes: u64,
    open: bool,
    /// An earlier slot had this message id or a higher one.
    is_out_of_order: bool,
}

/// The totals of one settlement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Settled {
    /// The number of deliveries.
    pub messages: u64,
    /// Their size, as the engine counts credit.
    pub bytes: u64,
}

impl Unsettled {
    /// Above this length, settled slots in the middle of the list are removed.
    const LONG: usize = 64;

    /// Records a delivery that was sent.
    pub fn sent(&mut self, delivery: DeliveryId, message: MessageId, bytes: u64) {
        let before = self.slots.back().map(|slot| slot.highest);
        let higher = before.filter(|highest| *highest >= message);
        if higher.is_some() {
            self.out_of_order.insert(message, delivery);
        }
        self.open += 1;
        self.slots.push_back(Slot {
            delivery,
            message,
            highest: higher.unwrap_or(message),
            bytes,
            open: true,
            is_out_of_order: higher.is_some(),
        });
    }

    /// The delivery of a message, if it is unsettled.
    pub fn delivery(&self, message: MessageId) -> Option<DeliveryId> {
        let at = |index: usize| {
            let slot = self.slots.get(index)?;
            (slot.open && slot.message == message).then_some(slot.delivery)
        };
        at(0)
            .or_else(|| self.out_of_order.get(&message).copied())
            .or_else(|| at(self.slots.partition_point(|slot| slot.highest < message)))
    }

    /// The oldest delivery that the client has not acknowledged.
    pub fn oldest(&self) -> Option<DeliveryId> {
        let open = self.slots.iter().find(|slot| slot.open);
        open.map(|slot| slot.delivery)
    }

    /// Settles one delivery.
    pub fn settle(&mut self, delivery: DeliveryId) -> Settled {
        let mut settled = Settled::default();
        let at = self.slots.partition_point(|slot| slot.delivery < delivery);
        if let Some(slot) = self.slots.get_mut(at)
            && slot.delivery == delivery
        {
            close(slot, &mut self.out_of_order, &mut settled);
        }
        self.open -= settled.messages;
        while self.slots.front().is_some_and(|slot| !slot.open) {
            self.slots.pop_front();
        }
        if self.slots.len() > Self::LONG && self.slots.len() as u64 > 2 * self.open {
            self.slots.retain(|slot| slot.open);
        }
        settled
    }

    /// Settles a delivery and all earlier ones.
    pub fn settle_up_to(&mut self, delivery: DeliveryId) -> Settled {
        let mut settled = Settled::default();
        while let Some(slot) = self.slots.front_mut()
            && slot.delivery <= delivery
        {
            close(slot, &mut self.out_of_order, &mut settled);
            self.slots.pop_front();
        }
        self.open -= settled.messages;
        settled
    }
}

fn close(
    slot: &mut Slot,
    out_of_order: &mut FxHashMap<MessageId, DeliveryId>,
    settled: &mut Settled,
) {
    if slot.open {
        slot.open = false;
        if slot.is_out_of_order {
            out_of_order.remove(&slot.message);
        }
        settled.messages += 1;
        settled.bytes += slot.bytes;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn with(count: u64) -> Unsettled {
        let mut unsettled = Unsettled::default();
        for n in 1..=count {
            unsettled.sent(DeliveryId(n), MessageId(100 + n), 10);
        }
        unsettled
    }

    #[test]
    fn settling_one_leaves_those_before_it() {
        let mut unsettled = with(3);
        assert_eq!(
            unsettled.settle(DeliveryId(2)),
            Settled {
                messages: 1,
                bytes: 10
            }
        );
        assert_eq!(unsettled.settle(DeliveryId(2)), Settled::default());
        assert_eq!(unsettled.delivery(MessageId(102)), None);
        assert_eq!(unsettled.delivery(MessageId(101)), Some(DeliveryId(1)));
        assert_eq!(
            unsettled.settle_up_to(DeliveryId(3)),
            Settled {
                messages: 2,
                bytes: 20
            }
        );
    }

    #[test]
    fn messages_with_rising_ids_need_no_hash_table() {
        let unsettled = with(1_000);
        assert_eq!(unsettled.delivery(MessageId(600)), Some(DeliveryId(500)));
        assert_eq!(unsettled.out_of_order.capacity(), 0);
    }

    #[test]
    fn messages_in_any_order_are_found_until_they_are_settled() {
        let mut random = hind_model::random::Random::new(1);
        let (mut unsettled, mut model) = (Unsettled::default(), BTreeMap::new());
        for n in 1..20_000 {
            let message = MessageId(n / 4 + random.number() % 200);
            assert_eq!(unsettled.delivery(message), model.get(&message).copied());
            let before = model.len();
            let settled = match model.get(&message).copied() {
                None => {
                    unsettled.sent(DeliveryId(n), message, 1);
                    model.insert(message, DeliveryId(n));
                    continue;
                }
                Some(last) if n % 100 == 0 => {
                    model.retain(|_, delivery| *delivery > last);
                    unsettled.settle_up_to(last)
                }
                Some(delivery) => {
                    model.remove(&message);
                    unsettled.settle(delivery)
                }
            };
            assert_eq!(settled.messages, (before - model.len()) as u64);
        }
    }

    #[test]
    fn an_unacknowledged_first_message_does_not_keep_the_settled_ones_in_memory() {
        let mut unsettled = Unsettled::default();
        unsettled.sent(DeliveryId(1), MessageId(1), 1);
        for n in 2..100_000 {
            unsettled.sent(DeliveryId(n), MessageId(n), 1);
            unsettled.settle(DeliveryId(n));
            assert!(unsettled.slots.len() <= Unsettled::LONG + 1);
        }
        assert_eq!(unsettled.delivery(MessageId(1)), Some(DeliveryId(1)));
    }
}
