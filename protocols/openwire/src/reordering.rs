// SPDX-License-Identifier: Apache-2.0
//! Finds the messages of an acknowledgement whose client has not delivered them in the order of dispatch.
//!
//! An acknowledgement gives only the first and the last message that the application has received, and their count. With
//! `messagePrioritySupported` a message overtakes those of lower priority, and with `nonBlockingRedelivery` fresh messages
//! overtake redelivered ones. Nothing else changes the order.

use std::collections::BTreeMap;

/// What decides when the client delivers a message to its application.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Place {
    /// The broker sequence id, which ascends in the order of dispatch.
    pub sequence: i64,
    pub priority: i8,
    /// 0 for a fresh message. Messages that the client redelivers together, in the order of dispatch, share a number.
    pub batch: u32,
}

impl Place {
    /// Whether every client delivers this message before `other`.
    pub fn precedes(self, other: Self) -> bool {
        self.batch == other.batch && self.first_preceded(other)
    }

    /// Whether every client has delivered this message for the first time before `other`.
    pub fn first_preceded(self, other: Self) -> bool {
        self.sequence < other.sequence && self.priority >= other.priority
    }

    /// The messages of one lane never overtake each other.
    fn lane(self) -> (u32, i8) {
        (self.batch, self.priority)
    }
}

/// Whether a message is one of those that an acknowledgement means.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Meant {
    Yes,
    Perhaps,
    No,
}

/// Tells for each of the `outstanding` messages whether it is among the `count` that were delivered from `first` to `last`.
/// `None`: no order of delivery explains the acknowledgement.
pub(crate) fn meant(
    outstanding: &[Place],
    first: Place,
    last: Place,
    count: usize,
) -> Option<Vec<Meant>> {
    let by_order = |place: &Place| match *place {
        it if it == first || it == last => Meant::Yes,
        it if it.precedes(first) || last.precedes(it) => Meant::No,
        it if it.precedes(last) => Meant::Yes,
        _ => Meant::Perhaps,
    };
    let mut meant = Vec::from_iter(outstanding.iter().map(by_order));
    let tally = |wanted| meant.iter().filter(|it| **it == wanted).count();
    let missing = count.checked_sub(tally(Meant::Yes))?;
    let spare = tally(Meant::Perhaps).checked_sub(missing)?;
    if last.precedes(first) {
        return None;
    }
    // The application has received the beginning of each lane. So a candidate was meant if its lane has at least `spare`
    // candidates after it, and was not if its lane has `missing` before it.
    let mut lanes: BTreeMap<_, Vec<usize>> = BTreeMap::new();
    for (at, place) in outstanding.iter().enumerate() {
        if meant[at] == Meant::Perhaps {
            lanes.entry(place.lane()).or_default().push(at);
        }
    }
    for lane in lanes.values() {
        for (before, &at) in lane.iter().enumerate() {
            if lane.len() - before > spare {
                meant[at] = Meant::Yes;
            } else if before >= missing {
                meant[at] = Meant::No;
            }
        }
    }
    Some(meant)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays clients that always deliver the first message of the highest priority that has arrived.
    #[test]
    fn no_verdict_contradicts_what_a_client_with_priorities_has_delivered() {
        const COUNT: usize = 5;
        for (priorities, arrivals) in
            (0..3_usize.pow(5)).flat_map(|it| (0..1 << 8).map(move |bits| (it, bits)))
        {
            let places = Vec::from_iter((0..COUNT).map(|at| Place {
                sequence: at as i64,
                priority: (priorities / 3_usize.pow(at as u32) % 3) as i8,
                batch: 0,
            }));
            let (mut arriving, mut buffer, mut delivered) = (places.iter(), Vec::new(), Vec::new());
            for step in 0..8 {
                if (arrivals >> step) & 1 == 1 {
                    buffer.extend(arriving.next().copied());
                    buffer.sort_by_key(|it: &Place| (it.priority, -it.sequence));
                } else {
                    delivered.extend(buffer.pop());
                }
            }
            let [first, .., last] = delivered[..] else {
                continue;
            };
            let verdicts = meant(&places, first, last, delivered.len()).expect("an explanation");
            for (place, verdict) in places.iter().zip(verdicts) {
                let wrong = if delivered.contains(place) {
                    Meant::No
                } else {
                    Meant::Yes
                };
                assert_ne!(
                    verdict, wrong,
                    "{place:?} of {places:?} after {delivered:?}"
                );
            }
        }
    }
}
