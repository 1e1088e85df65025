// SPDX-License-Identifier: Apache-2.0
//! What becomes of deliveries, said by either end [AMQP 2.7.6, 3.4].

use bytes::BytesMut;
use hind_model::command::{ConsumerCommand, Deliveries, Outcome as Fate, Settle};
use hind_model::id::{DeliveryId, TransactionId};

use crate::codec::{DeliveryState, Disposition, Outcome, Role};
use crate::context::Context;
use crate::options::Options;
use crate::ticket::Verdict;

/// An outcome in the words of the engine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Ruling {
    pub verdict: Verdict,
    pub fate: Fate,
    /// It is not to come to this link again.
    pub not_here: bool,
}

impl Ruling {
    /// What an outcome comes to.
    pub fn of(outcome: &Outcome<'_>, options: &Options) -> Self {
        let (verdict, fate) = match outcome {
            Outcome::Accepted | Outcome::Declared(_) => (Verdict::Accepted, Fate::Accepted),
            Outcome::Rejected(_) if options.reject_as_failed => (Verdict::Rejected, Fate::Failed),
            Outcome::Rejected(_) => (Verdict::Rejected, Fate::Rejected),
            Outcome::Released => (Verdict::Released, Fate::Released),
            Outcome::Modified(modified) if modified.delivery_failed => {
                (Verdict::Modified, Fate::Failed)
            }
            Outcome::Modified(_) => (Verdict::Modified, Fate::Released),
        };
        let not_here =
            matches!(outcome, Outcome::Modified(modified) if modified.undeliverable_here);
        Self {
            verdict,
            fate,
            not_here,
        }
    }

    /// What becomes of a delivery that is settled without an outcome, on a link with this default.
    pub fn by_default(verdict: Verdict) -> Self {
        let fate = match verdict {
            Verdict::Accepted => Fate::Accepted,
            Verdict::Rejected => Fate::Rejected,
            Verdict::Released => Fate::Released,
            Verdict::Modified => Fate::Failed,
        };
        Self {
            verdict,
            fate,
            not_here: false,
        }
    }
}

/// What the broker decides about a delivery by itself: nobody waits for the answer.
pub(crate) fn decide(
    delivery: DeliveryId,
    outcome: Fate,
    transaction: Option<TransactionId>,
) -> ConsumerCommand {
    ConsumerCommand::Settle(Settle {
        deliveries: Deliveries::One(delivery),
        outcome,
        transaction,
        ticket: None,
    })
}

/// Says what has become of a message that the client has sent.
pub(crate) fn say_outcome(
    channel: u16,
    number: u32,
    is_settled: bool,
    state: &DeliveryState<'_>,
    cx: &mut Context<'_>,
) {
    let disposition = Disposition {
        role: Role::Receiver,
        first: number,
        last: None,
        settled: is_settled,
        state: Some(state.clone()),
        batchable: false,
    };
    cx.say(channel, &disposition);
}

/// Says that the broker has settled, too, what the client has given an outcome to.
pub(crate) fn say_settled(channel: u16, number: u32, verdict: Verdict, cx: &mut Context<'_>) {
    let outcome = match verdict {
        Verdict::Accepted => Outcome::Accepted,
        Verdict::Rejected => Outcome::Rejected(None),
        Verdict::Released => Outcome::Released,
        Verdict::Modified => Outcome::Modified(crate::codec::Modified {
            delivery_failed: false,
            undeliverable_here: false,
            message_annotations: None,
        }),
    };
    let disposition = Disposition {
        role: Role::Sender,
        first: number,
        last: None,
        settled: true,
        state: Some(DeliveryState::Outcome(outcome)),
        batchable: false,
    };
    cx.say(channel, &disposition);
}

/// The end of the last frame that says that messages are accepted: the next one goes into it, as long as nothing has been
/// said since.
#[derive(Debug, Default)]
pub(crate) struct Accepted {
    frame: Vec<u8>,
    last: u32,
}

impl Accepted {
    /// Where the first and the last number stand, in bytes from the start of the frame: all are written with four bytes.
    const LAST: usize = 8 + 3 + 3 + 1 + 5 + 1;

    /// Says that a message of the client is accepted and settled.
    pub fn say(&mut self, channel: u16, number: u32, out: &mut BytesMut) {
        if number == self.last.wrapping_add(1)
            && !self.frame.is_empty()
            && out.ends_with(&self.frame)
        {
            let start = out.len() - self.frame.len();
            let place = Self::LAST..Self::LAST + 4;
            self.frame[place.clone()].copy_from_slice(&number.to_be_bytes());
            out[start..][place].copy_from_slice(&number.to_be_bytes());
            self.last = number;
            return;
        }
        let start = out.len();
        let head = [
            0, 0, 0, 0x1f, 2, 0, 0, 0, 0, 0x53, 0x15, 0xc0, 0x11, 5, 0x41, 0x70, 0, 0, 0, 0, 0x70,
            0, 0, 0, 0, 0x41, 0, 0x53, 0x24, 0x45,
        ];
        out.extend_from_slice(&head);
        let length = u32::try_from(head.len()).expect("a short frame");
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
        out[start + 6..start + 8].copy_from_slice(&channel.to_be_bytes());
        out[start + Self::LAST - 5..start + Self::LAST - 1].copy_from_slice(&number.to_be_bytes());
        out[start + Self::LAST..start + Self::LAST + 4].copy_from_slice(&number.to_be_bytes());
        self.frame.clear();
        self.frame.extend_from_slice(&out[start..]);
        self.last = number;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Frame, Performative};

    #[test]
    fn amqp_2_7_6_messages_that_follow_on_each_other_are_accepted_in_one_frame() {
        let mut out = BytesMut::from(&b"before"[..]);
        let mut accepted = Accepted::default();
        for number in [u32::MAX, 0, 1, 5, 6] {
            accepted.say(3, number, &mut out);
        }
        out.extend_from_slice(&[0, 0, 0, 8, 2, 0, 0, 0]);
        accepted.say(3, 7, &mut out);
        let mut rest = &out[6..];
        let mut ranges = Vec::new();
        while !rest.is_empty() {
            let frame = Frame::next(rest, 512)
                .expect("a frame")
                .expect("a whole one");
            rest = &rest[frame.length..];
            let Ok((Performative::Disposition(said), _)) = Performative::read(frame.body) else {
                continue;
            };
            assert_eq!(
                (frame.channel, said.role, said.settled),
                (3, Role::Receiver, true)
            );
            assert_eq!(said.state, Some(DeliveryState::Outcome(Outcome::Accepted)));
            ranges.push((said.first, said.last));
        }
        let expected = [(u32::MAX, Some(1)), (5, Some(6)), (7, Some(7))];
        assert_eq!(ranges, expected);
    }
}
