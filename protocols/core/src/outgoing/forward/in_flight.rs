// SPDX-License-Identifier: Apache-2.0
//! The sends of a bridge that the target has not confirmed, or has confirmed out of order.

use std::collections::VecDeque;

use hind_model::id::DeliveryId;

use crate::client::Sequence;

/// A delivery whose message has been sent in full.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Sent {
    pub delivery: DeliveryId,
    /// What it cost in local byte credit.
    pub size: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Unanswered,
    Confirmed,
    Refused,
}

/// The sends in the order of their sequence. A send without a delivery is a part of a large message, other than its last.
///
/// *Invariants*: sequence `removed + 1 + n` is at index `n`; a send is answered at most once.
#[derive(Debug, Default)]
pub(super) struct InFlight {
    sends: VecDeque<(Option<Sent>, State)>,
    removed: i64,
    unanswered: usize,
}

impl InFlight {
    /// Records a send, if it has asked for an answer.
    pub fn push(&mut self, sequence: Option<Sequence>, sent: Option<Sent>) {
        let Some(sequence) = sequence else {
            return;
        };
        self.sends.push_back((sent, State::Unanswered));
        self.unanswered += 1;
        assert_eq!(sequence.0, self.removed + self.sends.len() as i64);
    }

    /// Whether the target has answered every send.
    pub const fn is_answered(&self) -> bool {
        self.unanswered == 0
    }

    /// Records the target's answer. A second answer to the same send is ignored.
    pub fn answer(&mut self, sequence: Sequence, is_confirmed: bool) {
        let index = usize::try_from(sequence.0 - self.removed - 1).ok();
        if let Some((_, state @ State::Unanswered)) = index.and_then(|it| self.sends.get_mut(it)) {
            *state = match is_confirmed {
                true => State::Confirmed,
                false => State::Refused,
            };
            self.unanswered -= 1;
        }
    }

    /// Removes the oldest delivery, if it and all sends before it are confirmed.
    pub fn pop_confirmed(&mut self) -> Option<Sent> {
        while let Some(&(sent, State::Confirmed)) = self.sends.front() {
            self.sends.pop_front();
            self.removed += 1;
            if sent.is_some() {
                return sent;
            }
        }
        None
    }

    /// The deliveries that are confirmed behind a send that is not.
    pub fn confirmed_out_of_order(&self) -> impl Iterator<Item = DeliveryId> {
        let confirmed = self.sends.iter().filter(|it| it.1 == State::Confirmed);
        confirmed.filter_map(|(sent, _)| Some(sent.as_ref()?.delivery))
    }
}
