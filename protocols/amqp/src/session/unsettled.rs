// SPDX-License-Identifier: Apache-2.0
//! The unsettled deliveries in one direction of a session, by `delivery-id`.

use std::collections::VecDeque;

/// A queue of per-delivery state, ordered by `delivery-id`.
///
/// Ids are serial numbers that wrap around [AMQP 2.8.7, 2.8.10], so they are compared by their distance from the
/// oldest.
///
/// *Invariant*: in a long queue at least half of the slots are occupied, so a delivery that is never settled does not
/// keep the slots of later ones in memory.
#[derive(Debug)]
pub(crate) struct Unsettled<T> {
    slots: VecDeque<(u32, Option<T>)>,
    open: usize,
}

impl<T> Default for Unsettled<T> {
    fn default() -> Self {
        Self {
            slots: VecDeque::new(),
            open: 0,
        }
    }
}

impl<T> Unsettled<T> {
    /// Above this length, empty slots in the middle are removed.
    const LONG: usize = 64;

    /// Whether `number` is later than the last id in the queue.
    pub fn may_follow(&self, number: u32) -> bool {
        let distance = |(last, _): &(u32, Option<T>)| number.wrapping_sub(*last);
        let last = self.slots.back().map(distance);
        last.is_none_or(|distance| (1..=u32::MAX / 2).contains(&distance))
    }

    /// Adds a delivery whose id [may follow](Self::may_follow).
    pub fn push(&mut self, number: u32, of: T) {
        debug_assert!(self.may_follow(number));
        self.slots.push_back((number, Some(of)));
        self.open += 1;
    }

    /// The index of the first slot whose id is not before `number`.
    fn at(&self, number: u32) -> usize {
        let Some((oldest, _)) = self.slots.front() else {
            return 0;
        };
        let distance = number.wrapping_sub(*oldest);
        if distance > u32::MAX / 2 {
            // Before all of them.
            return 0;
        }
        // Ids are consecutive unless slots were removed.
        match self.slots.get(distance as usize) {
            Some((there, _)) if *there == number => distance as usize,
            _ => self
                .slots
                .partition_point(|(there, _)| there.wrapping_sub(*oldest) < distance),
        }
    }

    /// The state of one delivery.
    pub fn get_mut(&mut self, number: u32) -> Option<&mut T> {
        let at = self.at(number);
        let (there, of) = self.slots.get_mut(at)?;
        of.as_mut().filter(|_| *there == number)
    }

    /// The states of all deliveries.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.slots.iter_mut().filter_map(|(_, of)| of.as_mut())
    }

    /// Removes the deliveries from `first` to `last` for which `wanted` is true, and passes them to `taken` in order.
    pub fn take(
        &mut self,
        first: u32,
        last: u32,
        mut wanted: impl FnMut(u32, &mut T) -> bool,
        mut taken: impl FnMut(u32, T),
    ) {
        let mut at = self.at(first);
        let span = last.wrapping_sub(first);
        if span > u32::MAX / 2 {
            return;
        }
        while let Some((number, slot)) = self.slots.get_mut(at) {
            let distance = number.wrapping_sub(first);
            if distance > span && distance <= u32::MAX / 2 {
                break;
            }
            if distance <= span
                && let Some(of) = slot.take_if(|of| wanted(*number, of))
            {
                self.open -= 1;
                taken(*number, of);
            }
            at += 1;
        }
        self.remove_empty_slots();
    }

    /// Removes one delivery.
    pub fn take_one(&mut self, number: u32) -> Option<T> {
        let at = self.at(number);
        let (there, slot) = self.slots.get_mut(at)?;
        let taken = slot.take_if(|_| *there == number)?;
        self.open -= 1;
        self.remove_empty_slots();
        Some(taken)
    }

    /// Removes all deliveries for which `is_over` is true. The ids of removed deliveries at the end may be reused.
    pub fn forget(&mut self, mut is_over: impl FnMut(u32, &mut T) -> bool) {
        for (number, slot) in &mut self.slots {
            if slot.take_if(|of| is_over(*number, of)).is_some() {
                self.open -= 1;
            }
        }
        while let Some((_, None)) = self.slots.back() {
            self.slots.pop_back();
        }
        self.remove_empty_slots();
    }

    fn remove_empty_slots(&mut self) {
        while let Some((_, None)) = self.slots.front() {
            self.slots.pop_front();
        }
        if self.slots.len() > Self::LONG && self.slots.len() > 2 * self.open {
            self.slots.retain(|(_, of)| of.is_some());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(deliveries: &mut Unsettled<u32>, first: u32, last: u32) -> Vec<u32> {
        let mut all = Vec::new();
        deliveries.take(
            first,
            last,
            |_, _| true,
            |number, of| {
                assert_eq!(number, of);
                all.push(of);
            },
        );
        all
    }

    #[test]
    fn amqp_2_8_10_deliveries_are_settled_by_ranges_that_may_wrap() {
        let mut deliveries = Unsettled::default();
        let start = u32::MAX - 3;
        for number in 0..10 {
            let number = start.wrapping_add(number);
            deliveries.push(number, number);
        }
        assert_eq!(taken(&mut deliveries, u32::MAX, 1), [u32::MAX, 0, 1]);
        assert_eq!(taken(&mut deliveries, u32::MAX, 1), [0_u32; 0]);
        assert_eq!(deliveries.take_one(4), Some(4));
        assert_eq!(deliveries.take_one(4), None);
        assert_eq!(deliveries.get_mut(3), Some(&mut 3));
        assert_eq!(deliveries.get_mut(77), None);
        assert_eq!(taken(&mut deliveries, 9, 2), [0_u32; 0]);
        let rest = [start, start + 1, start + 2, 2, 3, 5];
        assert_eq!(taken(&mut deliveries, start - 5, 100), rest);
        assert_eq!((deliveries.open, deliveries.slots.len()), (0, 0));
    }

    #[test]
    fn an_unsettled_delivery_does_not_keep_later_slots_in_memory() {
        let mut deliveries = Unsettled::default();
        for number in 0..100_000 {
            deliveries.push(number, number);
            if number > 0 {
                assert_eq!(deliveries.take_one(number), Some(number));
            }
        }
        assert!(deliveries.slots.len() <= Unsettled::<u32>::LONG);
        deliveries.push(100_000, 100_000);
        assert_eq!(taken(&mut deliveries, 0, 200_000), [0, 100_000]);
    }
}
