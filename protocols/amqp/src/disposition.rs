// SPDX-License-Identifier: Apache-2.0
//! Outcomes: their meaning for the engine, and the broker's disposition frames [AMQP 2.7.6, 3.4].

use bytes::BytesMut;
use hind_model::command::{ConsumerCommand, Deliveries, Outcome as EngineOutcome, Settle};
use hind_model::id::{DeliveryId, TransactionId};

use crate::codec::{DeliveryState, Disposition, Outcome, Role};
use crate::context::Context;
use crate::options::Options;
use crate::ticket::OutcomeKind;

/// The client's outcome for a delivery, translated for the engine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Settlement {
    pub kind: OutcomeKind,
    pub engine_outcome: EngineOutcome,
    /// The message must not be redelivered on this link.
    pub undeliverable_here: bool,
}

impl Settlement {
    /// Translates an outcome.
    pub fn of(outcome: &Outcome<'_>, options: &Options) -> Self {
        let (kind, engine_outcome) = match outcome {
            Outcome::Accepted | Outcome::Declared(_) => {
                (OutcomeKind::Accepted, EngineOutcome::Accepted)
            }
            Outcome::Rejected(_) if options.reject_as_failed => {
                (OutcomeKind::Rejected, EngineOutcome::Failed)
            }
            Outcome::Rejected(_) => (OutcomeKind::Rejected, EngineOutcome::Rejected),
            Outcome::Released => (OutcomeKind::Released, EngineOutcome::Released),
            Outcome::Modified(modified) if modified.delivery_failed => {
                (OutcomeKind::Modified, EngineOutcome::Failed)
            }
            Outcome::Modified(_) => (OutcomeKind::Modified, EngineOutcome::Released),
        };
        let undeliverable_here =
            matches!(outcome, Outcome::Modified(modified) if modified.undeliverable_here);
        Self {
            kind,
            engine_outcome,
            undeliverable_here,
        }
    }

    /// Translates a link's default outcome, for a delivery that is settled without one.
    pub fn by_default(kind: OutcomeKind) -> Self {
        let engine_outcome = match kind {
            OutcomeKind::Accepted => EngineOutcome::Accepted,
            OutcomeKind::Rejected => EngineOutcome::Rejected,
            OutcomeKind::Released => EngineOutcome::Released,
            OutcomeKind::Modified => EngineOutcome::Failed,
        };
        Self {
            kind,
            engine_outcome,
            undeliverable_here: false,
        }
    }
}

/// The command by which the broker itself settles a delivery. It needs no reply.
pub(crate) fn decide(
    delivery: DeliveryId,
    outcome: EngineOutcome,
    transaction: Option<TransactionId>,
) -> ConsumerCommand {
    ConsumerCommand::Settle(Settle {
        deliveries: Deliveries::One(delivery),
        outcome,
        transaction,
        ticket: None,
    })
}

/// Sends the state of an incoming delivery.
pub(crate) fn send_outcome(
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
    cx.send(channel, &disposition);
}

/// Settles an outgoing delivery with the outcome that the client has given it.
pub(crate) fn send_settled(channel: u16, number: u32, kind: OutcomeKind, cx: &mut Context<'_>) {
    let outcome = match kind {
        OutcomeKind::Accepted => Outcome::Accepted,
        OutcomeKind::Rejected => Outcome::Rejected(None),
        OutcomeKind::Released => Outcome::Released,
        OutcomeKind::Modified => Outcome::Modified(crate::codec::Modified {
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
    cx.send(channel, &disposition);
}

/// Accepts consecutive incoming deliveries in one disposition frame, by extending the range of the previous frame while
/// that is still the end of the output.
#[derive(Debug, Default)]
pub(crate) struct AcceptedRange {
    frame: Vec<u8>,
    last: u32,
}

impl AcceptedRange {
    /// The offset of the field `last` in the frame. `first` and `last` are always encoded with four bytes.
    const LAST: usize = 8 + 3 + 3 + 1 + 5 + 1;

    /// Accepts and settles an incoming delivery.
    pub fn write(&mut self, channel: u16, number: u32, out: &mut BytesMut) {
        if number == self.last.wrapping_add(1)
            && !self.frame.is_empty()
            && out.ends_with(&self.frame)
        {
            let start = out.len() - self.frame.len();
            let field = Self::LAST..Self::LAST + 4;
            self.frame[field.clone()].copy_from_slice(&number.to_be_bytes());
            out[start..][field].copy_from_slice(&number.to_be_bytes());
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
    fn amqp_2_7_6_consecutive_deliveries_are_accepted_in_one_frame() {
        let mut out = BytesMut::from(&b"before"[..]);
        let mut accepted = AcceptedRange::default();
        for number in [u32::MAX, 0, 1, 5, 6] {
            accepted.write(3, number, &mut out);
        }
        out.extend_from_slice(&[0, 0, 0, 8, 2, 0, 0, 0]);
        accepted.write(3, 7, &mut out);
        let mut rest = &out[6..];
        let mut ranges = Vec::new();
        while !rest.is_empty() {
            let frame = Frame::next(rest, 512)
                .expect("a frame")
                .expect("a whole one");
            rest = &rest[frame.length..];
            let Ok((Performative::Disposition(disposition), _)) = Performative::read(frame.body)
            else {
                continue;
            };
            assert_eq!(
                (frame.channel, disposition.role, disposition.settled),
                (3, Role::Receiver, true)
            );
            assert_eq!(
                disposition.state,
                Some(DeliveryState::Outcome(Outcome::Accepted))
            );
            ranges.push((disposition.first, disposition.last));
        }
        let expected = [(u32::MAX, Some(1)), (5, Some(6)), (7, Some(7))];
        assert_eq!(ranges, expected);
    }
}
