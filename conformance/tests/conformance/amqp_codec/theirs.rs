// SPDX-License-Identifier: Apache-2.0
//! Decodes with the other implementation, fe2o3-amqp-types, into value trees that can be compared.

use fe2o3_amqp_types::messaging::message::__private::Deserializable;
use fe2o3_amqp_types::messaging::{Body, Message};
use fe2o3_amqp_types::performatives::Performative;
use fe2o3_amqp_types::sasl::{SaslChallenge, SaslInit, SaslMechanisms, SaslOutcome, SaslResponse};
use fe2o3_amqp_types::transaction::{Declare, Discharge};
use serde_amqp::descriptor::Descriptor;
use serde_amqp::serde::Serialize;
use serde_amqp::serde::de::DeserializeOwned;
use serde_amqp::{Value, from_slice};

use crate::amqp_codec::generator::described;

/// The kind of item that some bytes encode.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Performative,
    Sasl,
    /// What a coordinator is asked for.
    Request,
    Message,
    /// Any value.
    Value,
}

/// The sections of a message; of all else, the one value.
pub type FieldValues = Vec<Value>;

/// The item as a value tree, without its default fields.
pub fn tree(of: &impl Serialize) -> Value {
    Value::try_from_serializable(of).expect("what has a type has a value")
}

/// What they understand; `None`: nothing.
pub fn read(kind: Kind, bytes: &[u8]) -> Option<FieldValues> {
    type Reader = fn(&[u8]) -> Option<Value>;
    fn one<T: DeserializeOwned + Serialize>(bytes: &[u8]) -> Option<Value> {
        from_slice::<T>(bytes).ok().map(|it| tree(&it))
    }
    let any = |all: &[Reader]| all.iter().find_map(|one| one(bytes));
    let mut values = match kind {
        Kind::Performative => vec![one::<Performative>(bytes)?],
        Kind::Sasl => vec![any(&[
            one::<SaslMechanisms>,
            one::<SaslInit>,
            one::<SaslChallenge>,
            one::<SaslResponse>,
            one::<SaslOutcome>,
        ])?],
        Kind::Request => vec![any(&[one::<Declare>, one::<Discharge>])?],
        Kind::Value => vec![one::<Value>(bytes)?],
        Kind::Message => sections(&from_slice::<Deserializable<_>>(bytes).ok()?.0),
    };
    values.iter_mut().for_each(omit_false_flags);
    Some(values)
}

pub fn sections(message: &Message<Body<Value>>) -> FieldValues {
    let section = |code, value| described(Descriptor::Code(code), value);
    let mut all: FieldValues = [
        message.header.as_ref().map(tree),
        message.delivery_annotations.as_ref().map(tree),
        message.message_annotations.as_ref().map(tree),
        message.properties.as_ref().map(tree),
        message.application_properties.as_ref().map(tree),
    ]
    .into_iter()
    .flatten()
    .collect();
    match &message.body {
        Body::Data(data) => all.extend(data.iter().map(|it| section(0x75, it.0.clone().into()))),
        Body::Sequence(lists) => {
            all.extend(
                lists
                    .iter()
                    .map(|it| section(0x76, Value::List(it.0.clone()))),
            );
        }
        Body::Value(value) => all.push(section(0x77, value.0.clone())),
        Body::Empty => {}
    }
    all.extend(message.footer.as_ref().map(tree));
    all
}

/// The number of what describes a value.
pub fn code(value: &Value) -> Option<u64> {
    match value {
        Value::Described(it) => match it.descriptor {
            Descriptor::Code(code) => Some(code),
            Descriptor::Name(_) => None,
        },
        _ => None,
    }
}

/// What ours takes out of a message at once: no footer, and of a body in several sections the first.
pub fn brief(kind: Kind, values: &FieldValues) -> FieldValues {
    let mut values = values.clone();
    if kind == Kind::Message {
        values.retain(|section| code(section) != Some(0x78));
        values.dedup_by_key(|section| code(section));
    }
    values
}

/// Replaces false flags that have no default by null, because our codec does not distinguish the two.
fn omit_false_flags(value: &mut Value) {
    match value {
        Value::Described(inner) => {
            let flags: &[usize] = match inner.descriptor {
                Descriptor::Code(0x14) => &[4],
                Descriptor::Code(0x27) => &[0, 1],
                Descriptor::Code(0x32) => &[1],
                _ => &[],
            };
            if let Value::List(fields) = &mut inner.value {
                for flag in flags {
                    if let Some(field @ Value::Bool(false)) = fields.get_mut(*flag) {
                        *field = Value::Null;
                    }
                }
                while !flags.is_empty() && fields.last() == Some(&Value::Null) {
                    fields.pop();
                }
            }
            omit_false_flags(&mut inner.value);
        }
        Value::List(all) => all.iter_mut().for_each(omit_false_flags),
        Value::Map(map) => map
            .iter_mut()
            .for_each(|(_, value)| omit_false_flags(value)),
        _ => {}
    }
}
