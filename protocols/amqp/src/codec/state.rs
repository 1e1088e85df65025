// SPDX-License-Identifier: Apache-2.0
//! Delivery states and outcomes [AMQP 3.4, 4.5.8].

use hind_model::value::amqp::{Described, Encoder, Map, Value};

use super::composite::{Field, composite};
use super::{Composite, ErrorCondition};

composite! {
    /// How much of a message the receiver has [AMQP 3.4.1].
    Received = 0x23 {
        /// The section from which the sender may resume.
        section_number: u32,
        /// The offset in that section, in bytes.
        section_offset: u64,
    }
    /// The outcome for a message that is invalid and cannot be processed [AMQP 3.4.3].
    Rejected<'a> = 0x25 {
        /// The reason, an encoded [`ErrorCondition`].
        error: Option<Described<'a>>,
    }
    /// The outcome for a message that was not processed and returns to its source with changes [AMQP 3.4.5].
    Modified<'a> = 0x27 {
        /// The delivery counts as a failed attempt.
        delivery_failed: bool,
        /// The message must not be redelivered on this link.
        undeliverable_here: bool,
        /// Annotations that replace those with the same keys.
        message_annotations: Option<Map<'a>>,
    }
    /// The state of a delivery that is part of a transaction [AMQP 4.5.8].
    TransactionalState<'a> = 0x34 {
        /// The id of the transaction.
        txn_id: &'a [u8],
        /// The outcome that applies if the transaction commits.
        outcome: Option<Described<'a>>,
    }
    /// The outcome of a successful declare [AMQP 4.5.6].
    Declared<'a> = 0x33 {
        /// The id of the new transaction.
        txn_id: &'a [u8],
    }
}

/// A terminal delivery state [AMQP 3.4].
#[derive(Clone, PartialEq, Debug)]
pub enum Outcome<'a> {
    /// The message was processed.
    Accepted,
    /// The message cannot be processed, for the given reason.
    Rejected(Option<ErrorCondition<'a>>),
    /// The message was not processed and returns to its source unchanged.
    Released,
    /// The message was not processed and returns to its source with changes.
    Modified(Modified<'a>),
    /// A transaction with this id was declared.
    Declared(&'a [u8]),
}

/// The state of a delivery in a transfer or disposition [AMQP 3.4].
#[derive(Clone, PartialEq, Debug)]
pub enum DeliveryState<'a> {
    /// The message has arrived in part.
    Received(Received),
    /// The delivery has an outcome.
    Outcome(Outcome<'a>),
    /// The delivery is part of a transaction.
    Transactional {
        /// The id of the transaction.
        txn_id: &'a [u8],
        /// The outcome that applies if it commits; `None` on a transfer that posts a message.
        outcome: Option<Outcome<'a>>,
    },
}

const ACCEPTED: u64 = 0x24;
const RELEASED: u64 = 0x26;

impl<'a> Outcome<'a> {
    /// `None` if the value is not a known, valid outcome.
    fn of(described: &Described<'a>) -> Option<Self> {
        Some(match described.descriptor.code()? {
            ACCEPTED if described.is_list() => Self::Accepted,
            RELEASED if described.is_list() => Self::Released,
            Rejected::CODE => {
                let rejected = Rejected::of(described).ok()?;
                let error = |error| ErrorCondition::read(Value::Described(error));
                Self::Rejected(match rejected.error {
                    Some(described) => Some(error(described)?),
                    None => None,
                })
            }
            Modified::CODE => Self::Modified(Modified::of(described).ok()?),
            Declared::CODE => Self::Declared(Declared::of(described).ok()?.txn_id),
            _ => return None,
        })
    }

    fn write(&self, out: &mut Encoder<'_>) {
        let empty = |code, out: &mut Encoder<'_>| {
            out.descriptor(super::Descriptor::Code(code));
            out.list(|_| 0);
        };
        match self {
            Self::Accepted => empty(ACCEPTED, out),
            Self::Released => empty(RELEASED, out),
            Self::Rejected(None) => empty(Rejected::CODE, out),
            Self::Rejected(Some(error)) => {
                out.descriptor(super::Descriptor::Code(Rejected::CODE));
                out.list(|out| {
                    Composite::write(error, out);
                    1
                });
            }
            Self::Modified(modified) => modified.write(out),
            Self::Declared(txn_id) => Declared { txn_id }.write(out),
        }
    }
}

impl<'a> Field<'a> for Outcome<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        match value {
            Value::Described(described) => Self::of(&described),
            _ => None,
        }
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        self.write(out);
        true
    }
}

impl<'a> Field<'a> for DeliveryState<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        let Value::Described(described) = value else {
            return None;
        };
        match described.descriptor.code()? {
            Received::CODE => Received::of(&described).ok().map(Self::Received),
            TransactionalState::CODE => {
                let state = TransactionalState::of(&described).ok()?;
                let outcome = match &state.outcome {
                    Some(outcome) => Some(Outcome::of(outcome)?),
                    None => None,
                };
                Some(Self::Transactional {
                    txn_id: state.txn_id,
                    outcome,
                })
            }
            _ => Outcome::of(&described).map(Self::Outcome),
        }
    }

    fn glance(encoded: &'a [u8]) -> Option<(Self, usize)> {
        let length = match encoded {
            [0, 0x53, 0x24, 0x45, ..] => 4,
            [0, 0x53, 0x24, 0xc0, 1, 0, ..] => 6,
            _ => return None,
        };
        Some((Self::Outcome(Outcome::Accepted), length))
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        match self {
            Self::Received(received) => received.write(out),
            Self::Outcome(outcome) => outcome.write(out),
            Self::Transactional { txn_id, outcome } => {
                out.descriptor(super::Descriptor::Code(TransactionalState::CODE));
                out.list(|out| {
                    out.value(&Value::Binary(txn_id));
                    match outcome {
                        Some(outcome) => {
                            outcome.write(out);
                            2
                        }
                        None => 1,
                    }
                });
            }
        }
        true
    }
}
