// SPDX-License-Identifier: Apache-2.0
//! The source and target of a link, and the transaction coordinator with its requests [AMQP 3.5, 4.5].

use hind_model::value::amqp::{Described, Encoder, Map, Value};

use super::Composite;
use super::composite::{Field, Symbol, Symbols, composite};

composite! {
    /// The terminus from which a link takes messages [AMQP 3.5.3].
    #[derive(Default)]
    Source<'a> = 0x28 {
        /// The address of the node.
        address: Option<Value<'a>>,
        /// What is retained durably: 0 nothing, 1 the configuration, 2 also the unsettled state.
        durable: Option<u32>,
        /// The event that starts `timeout`.
        expiry_policy: Option<Symbol<'a>>,
        /// Seconds for which an expiring terminus is retained.
        timeout: Option<u32>,
        /// The peer is asked to create the node.
        dynamic: bool,
        /// The properties of the node to create.
        dynamic_node_properties: Option<Map<'a>>,
        /// `move` or `copy`.
        distribution_mode: Option<Symbol<'a>>,
        /// The filters that a message must pass.
        filter: Option<Map<'a>>,
        /// The outcome of deliveries that are settled without one, or whose source is destroyed.
        default_outcome: Option<Described<'a>>,
        /// The outcomes that the link supports.
        outcomes: Symbols<'a>,
        /// The extensions that are supported or desired.
        capabilities: Symbols<'a>,
    }
    /// The terminus to which a link delivers messages [AMQP 3.5.4].
    #[derive(Default)]
    Target<'a> = 0x29 {
        /// The address of the node; `None` for an anonymous relay, which routes by each message's `to`.
        address: Option<Value<'a>>,
        /// As [`Source::durable`].
        durable: Option<u32>,
        /// As [`Source::expiry_policy`].
        expiry_policy: Option<Symbol<'a>>,
        /// As [`Source::timeout`].
        timeout: Option<u32>,
        /// The peer is asked to create the node.
        dynamic: bool,
        /// The properties of the node to create.
        dynamic_node_properties: Option<Map<'a>>,
        /// The extensions that are supported or desired.
        capabilities: Symbols<'a>,
    }
    /// The target of a link that declares and discharges transactions [AMQP 4.5.1].
    Coordinator<'a> = 0x30 {
        /// The kinds of transaction that are supported or desired.
        capabilities: Symbols<'a>,
    }
    /// A request to begin a transaction [AMQP 4.5.2].
    Declare<'a> = 0x31 {
        /// The distributed transaction that the new one belongs to.
        global_id: Option<Value<'a>>,
    }
    /// A request to end a transaction [AMQP 4.5.3].
    Discharge<'a> = 0x32 {
        /// The id of the transaction.
        txn_id: &'a [u8],
        /// Roll back instead of committing.
        fail: bool,
    }
}

/// The `target` field of an attach frame.
#[derive(Clone, PartialEq, Debug)]
pub enum TargetOrCoordinator<'a> {
    Target(Box<Target<'a>>),
    Coordinator(Coordinator<'a>),
}

impl<'a> Field<'a> for TargetOrCoordinator<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        let Value::Described(described) = value else {
            return None;
        };
        match described.descriptor.code()? {
            Target::CODE => {
                let target = Target::of(&described).ok()?;
                Some(Self::Target(Box::new(target)))
            }
            Coordinator::CODE => Coordinator::of(&described).ok().map(Self::Coordinator),
            _ => None,
        }
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        match self {
            Self::Target(target) => target.write(out),
            Self::Coordinator(coordinator) => coordinator.write(out),
        }
        true
    }
}

impl<'a> Field<'a> for Box<Source<'a>> {
    fn read(value: Value<'a>) -> Option<Self> {
        match value {
            Value::Described(described) if described.descriptor.code() == Some(Source::CODE) => {
                Source::of(&described).ok().map(Box::new)
            }
            _ => None,
        }
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        Composite::write(&**self, out);
        true
    }
}
