// SPDX-License-Identifier: Apache-2.0
//! Decodes with our codec, and converts the result field by field into the other implementation's types.

use bytes::BytesMut;
use fe2o3_amqp_types::messaging::annotations::OwnedKey;
use fe2o3_amqp_types::primitives::SimpleValue;
use fe2o3_amqp_types::{definitions, messaging, performatives, sasl, transaction};
use hind_amqp::codec::{
    Attach, Body, Coordinator, Declare, Described, Descriptor, Discharge, Encoder, ErrorCondition,
    Field, Header, Map, Open, Outcome, Performative, Properties, Role, SaslPerformative, Sections,
    Source, Symbols, Target, TargetOrCoordinator, Transfer, Value as Read,
};
use hind_amqp::codec::{Composite, DeliveryState};
use serde_amqp::primitives::{Array, OrderedMap, Symbol};
use serde_amqp::serde::de::DeserializeOwned;
use serde_amqp::{Value, descriptor, from_value};

use crate::amqp_codec::frames::state_of;
use crate::amqp_codec::generator::described;
use crate::amqp_codec::theirs::{self, FieldValues, Kind, tree};

/// Our codec refused the bytes, or read something that the other implementation's types cannot hold.
#[derive(Debug)]
pub struct Refused;

type Decoded<T> = Result<T, Refused>;

impl From<hind_amqp::codec::Malformed> for Refused {
    fn from(_: hind_amqp::codec::Malformed) -> Self {
        Self
    }
}

/// What ours understands. Of a message all but the footer, and of several sections of a body the first.
pub fn read(kind: Kind, bytes: &[u8]) -> Decoded<FieldValues> {
    Ok(match kind {
        Kind::Performative => vec![tree(&performative(Performative::read(bytes)?.0)?)],
        Kind::Sasl => vec![of_sasl(SaslPerformative::read(bytes)?.0)?],
        Kind::Request => vec![request(bytes)?],
        Kind::Message => message(&Sections::read(bytes)?)?,
        Kind::Value => vec![value(Read::read(bytes)?)?],
    })
}

/// What ours writes of what it has read.
pub fn rewritten(kind: Kind, bytes: &[u8]) -> Decoded<BytesMut> {
    let mut bytes_out = BytesMut::new();
    let out = &mut Encoder::new(&mut bytes_out);
    match kind {
        Kind::Performative => match Performative::read(bytes)?.0 {
            Performative::Open(it) => it.write(out),
            Performative::Begin(it) => it.write(out),
            Performative::Attach(it) => it.write(out),
            Performative::Flow(it) => it.write(out),
            Performative::Transfer(it) => it.write(out),
            Performative::Disposition(it) => it.write(out),
            Performative::Detach(it) => it.write(out),
            Performative::End(it) => it.write(out),
            Performative::Close(it) => it.write(out),
        },
        Kind::Sasl => match SaslPerformative::read(bytes)?.0 {
            SaslPerformative::SaslMechanisms(it) => it.write(out),
            SaslPerformative::SaslInit(it) => it.write(out),
            SaslPerformative::SaslChallenge(it) => it.write(out),
            SaslPerformative::SaslResponse(it) => it.write(out),
            SaslPerformative::SaslOutcome(it) => it.write(out),
        },
        Kind::Request => match Read::read(bytes)? {
            Read::Described(it) if it.descriptor.code() == Some(Declare::CODE) => {
                Declare::of(&it)?.write(out);
            }
            Read::Described(it) => Discharge::of(&it)?.write(out),
            _ => return Err(Refused),
        },
        Kind::Message => {
            let message = Sections::read(bytes)?;
            if let Some(header) = &message.header {
                header.write(out);
            }
            for (code, map) in [
                (0x71, message.delivery_annotations),
                (0x72, message.message_annotations),
            ] {
                if let Some(map) = map {
                    out.descriptor(Descriptor::Code(code));
                    out.value(&Read::Map(map));
                }
            }
            out.encoded(message.bare);
        }
        Kind::Value => out.value(&Read::read(bytes)?),
    }
    Ok(bytes_out)
}

/// Writes a value with our encoder, down to the last that it holds.
pub fn write(value: &Value, out: &mut Encoder<'_>) {
    match value {
        Value::Described(it) => {
            out.descriptor(match &it.descriptor {
                descriptor::Descriptor::Code(code) => Descriptor::Code(*code),
                descriptor::Descriptor::Name(name) => Descriptor::Name(name),
            });
            write(&it.value, out);
        }
        Value::Null => out.value(&Read::Null),
        Value::Bool(it) => out.value(&Read::Boolean(*it)),
        Value::Ubyte(it) => out.value(&Read::Ubyte(*it)),
        Value::Ushort(it) => out.value(&Read::Ushort(*it)),
        Value::Uint(it) => out.value(&Read::Uint(*it)),
        Value::Ulong(it) => out.value(&Read::Ulong(*it)),
        Value::Byte(it) => out.value(&Read::Byte(*it)),
        Value::Short(it) => out.value(&Read::Short(*it)),
        Value::Int(it) => out.value(&Read::Int(*it)),
        Value::Long(it) => out.value(&Read::Long(*it)),
        Value::Float(it) => out.value(&Read::Float(it.0)),
        Value::Double(it) => out.value(&Read::Double(it.0)),
        Value::Decimal32(it) => out.value(&Read::Decimal32(*it.as_inner())),
        Value::Decimal64(it) => out.value(&Read::Decimal64(*it.as_inner())),
        Value::Decimal128(it) => out.value(&Read::Decimal128(*it.as_inner())),
        Value::Char(it) => out.value(&Read::Char(*it)),
        Value::Timestamp(it) => out.value(&Read::Timestamp(it.milliseconds())),
        Value::Uuid(it) => out.value(&Read::Uuid(*it.as_inner())),
        Value::Binary(it) => out.value(&Read::Binary(it)),
        Value::String(it) => out.value(&Read::String(it)),
        Value::Symbol(it) => out.value(&Read::Symbol(it)),
        Value::List(items) => out.list(|out| {
            items.iter().for_each(|item| write(item, out));
            items.len()
        }),
        Value::Map(map) => out.map(map.len() * 2, |out| {
            for (key, value) in map.iter() {
                write(key, out);
                write(value, out);
            }
        }),
        Value::Array(items) => write_array(items, out),
    }
}

/// Ours writes arrays of symbols; others only as they were read.
fn write_array(items: &Array<Value>, out: &mut Encoder<'_>) {
    let symbols = items.iter().map(|item| match item {
        Value::Symbol(symbol) => Some(symbol.as_str()),
        _ => None,
    });
    if let Some(symbols) = symbols.collect::<Option<Vec<_>>>() {
        return out.symbols(&symbols);
    }
    let encoded = serde_amqp::to_vec(items).expect("an array that they can write");
    out.value(&Read::read(&encoded).expect("an array"));
}

fn value(read: Read<'_>) -> Decoded<Value> {
    Ok(match read {
        Read::Null => Value::Null,
        Read::Boolean(it) => it.into(),
        Read::Ubyte(it) => it.into(),
        Read::Ushort(it) => it.into(),
        Read::Uint(it) => it.into(),
        Read::Ulong(it) => it.into(),
        Read::Byte(it) => it.into(),
        Read::Short(it) => it.into(),
        Read::Int(it) => it.into(),
        Read::Long(it) => it.into(),
        Read::Float(it) => it.into(),
        Read::Double(it) => it.into(),
        Read::Decimal32(it) => Value::Decimal32(it.into()),
        Read::Decimal64(it) => Value::Decimal64(it.into()),
        Read::Decimal128(it) => Value::Decimal128(it.into()),
        Read::Char(it) => it.into(),
        Read::Timestamp(it) => Value::Timestamp(it.into()),
        Read::Uuid(it) => Value::Uuid(it.into()),
        Read::Binary(it) => Value::Binary(it.to_vec().into()),
        Read::String(it) => it.into(),
        Read::Symbol(it) => Value::Symbol(it.into()),
        Read::List(items) => {
            let items = items.iter().map(|item| value(item?));
            Value::List(items.collect::<Decoded<_>>()?)
        }
        Read::Map(it) => Value::Map(map(it, Ok, value)?),
        Read::Array(array) => {
            let items = array.iter().map(|item| {
                let item = value(item?)?;
                Ok(match array.descriptor() {
                    Some(it) => described(descriptor(it), item),
                    None => item,
                })
            });
            Value::Array(items.collect::<Decoded<_>>()?)
        }
        Read::Described(it) => described(descriptor(it.descriptor), value(it.value()?)?),
    })
}

fn descriptor(read: Descriptor<'_>) -> descriptor::Descriptor {
    match read {
        Descriptor::Code(code) => descriptor::Descriptor::Code(code),
        Descriptor::Name(name) => descriptor::Descriptor::Name(name.into()),
    }
}

fn map<K: std::hash::Hash + Eq, V>(
    read: Map<'_>,
    key_of: impl Fn(Value) -> Decoded<K>,
    value_of: impl Fn(Read<'_>) -> Decoded<V>,
) -> Decoded<OrderedMap<K, V>> {
    let entries = read.iter().map(|entry| {
        let (key, read) = entry?;
        Ok((key_of(value(key)?)?, value_of(read)?))
    });
    entries.collect()
}

/// A value of one type and no other, or of a type whose values are few [AMQP 1.4, `choice`].
fn only<T: DeserializeOwned>(value: impl Into<Value>) -> Decoded<T> {
    from_value(value.into()).map_err(|_| Refused)
}

fn symbol(read: hind_amqp::codec::Symbol<'_>) -> Symbol {
    read.0.into()
}

fn fields(read: Map<'_>) -> Decoded<definitions::Fields> {
    map(read, only, value)
}

fn symbols<T: DeserializeOwned>(read: &Symbols<'_>) -> Decoded<Option<Array<T>>> {
    let all = read.0.iter().map(|it| only(Symbol::from(*it)));
    let all: Array<T> = all.collect::<Decoded<_>>()?;
    Ok(Some(all).filter(|all| !all.is_empty()))
}

fn text(read: Option<&str>) -> Option<String> {
    read.map(str::to_owned)
}

fn binary(read: &[u8]) -> serde_amqp::primitives::Binary {
    read.to_vec().into()
}

fn role(read: Role) -> definitions::Role {
    (read == Role::Receiver).into()
}

fn performative(read: Performative<'_>) -> Decoded<performatives::Performative> {
    use performatives::Performative as Theirs;
    Ok(match read {
        Performative::Open(it) => Theirs::Open(open(&it)?),
        Performative::Begin(it) => Theirs::Begin(performatives::Begin {
            remote_channel: it.remote_channel,
            next_outgoing_id: it.next_outgoing_id,
            incoming_window: it.incoming_window,
            outgoing_window: it.outgoing_window,
            handle_max: it.handle_max.unwrap_or(u32::MAX).into(),
            offered_capabilities: symbols(&it.offered_capabilities)?,
            desired_capabilities: symbols(&it.desired_capabilities)?,
            properties: it.properties.map(fields).transpose()?,
        }),
        Performative::Attach(it) => Theirs::Attach(attach(it)?),
        Performative::Flow(it) => Theirs::Flow(performatives::Flow {
            next_incoming_id: it.next_incoming_id,
            incoming_window: it.incoming_window,
            next_outgoing_id: it.next_outgoing_id,
            outgoing_window: it.outgoing_window,
            handle: it.handle.map(Into::into),
            delivery_count: it.delivery_count,
            link_credit: it.link_credit,
            available: it.available,
            drain: it.drain,
            echo: it.echo,
            properties: it.properties.map(fields).transpose()?,
        }),
        Performative::Transfer(it) => Theirs::Transfer(transfer(it)?),
        Performative::Disposition(it) => Theirs::Disposition(performatives::Disposition {
            role: role(it.role),
            first: it.first,
            last: it.last,
            settled: it.settled,
            state: it.state.map(state).transpose()?,
            batchable: it.batchable,
        }),
        Performative::Detach(it) => Theirs::Detach(performatives::Detach {
            handle: it.handle.into(),
            closed: it.closed,
            error: it.error.as_ref().map(error).transpose()?,
        }),
        Performative::End(it) => Theirs::End(performatives::End {
            error: it.error.as_ref().map(error).transpose()?,
        }),
        Performative::Close(it) => Theirs::Close(performatives::Close {
            error: it.error.as_ref().map(error).transpose()?,
        }),
    })
}

fn open(it: &Open<'_>) -> Decoded<performatives::Open> {
    Ok(performatives::Open {
        container_id: it.container_id.to_owned(),
        hostname: text(it.hostname),
        max_frame_size: it.max_frame_size.unwrap_or(u32::MAX).into(),
        channel_max: it.channel_max.unwrap_or(u16::MAX).into(),
        idle_time_out: it.idle_time_out,
        outgoing_locales: symbols(&it.outgoing_locales)?,
        incoming_locales: symbols(&it.incoming_locales)?,
        offered_capabilities: symbols(&it.offered_capabilities)?,
        desired_capabilities: symbols(&it.desired_capabilities)?,
        properties: it.properties.map(fields).transpose()?,
    })
}

fn attach(it: Attach<'_>) -> Decoded<performatives::Attach> {
    let unsettled = |read: Read<'_>| match read {
        Read::Null => Ok(None),
        read => state(DeliveryState::read(read).ok_or(Refused)?).map(Some),
    };
    Ok(performatives::Attach {
        name: it.name.to_owned(),
        handle: it.handle.into(),
        role: role(it.role),
        snd_settle_mode: only(it.snd_settle_mode.unwrap_or(2))?,
        rcv_settle_mode: only(it.rcv_settle_mode.unwrap_or(0))?,
        source: it.source.as_deref().map(source).transpose()?.map(Box::new),
        target: it.target.map(target).transpose()?.map(Box::new),
        unsettled: it
            .unsettled
            .map(|it| map(it, only, unsettled))
            .transpose()?,
        incomplete_unsettled: it.incomplete_unsettled,
        initial_delivery_count: it.initial_delivery_count,
        max_message_size: it.max_message_size,
        offered_capabilities: symbols(&it.offered_capabilities)?,
        desired_capabilities: symbols(&it.desired_capabilities)?,
        properties: it.properties.map(fields).transpose()?,
    })
}

fn transfer(it: Transfer<'_>) -> Decoded<performatives::Transfer> {
    Ok(performatives::Transfer {
        handle: it.handle.into(),
        delivery_id: it.delivery_id,
        delivery_tag: it.delivery_tag.map(binary),
        message_format: it.message_format,
        settled: it.settled.then_some(true),
        more: it.more,
        rcv_settle_mode: it.rcv_settle_mode.map(only).transpose()?,
        state: it.state.map(state).transpose()?,
        resume: it.resume,
        aborted: it.aborted,
        batchable: it.batchable,
    })
}

fn error(it: &ErrorCondition<'_>) -> Decoded<definitions::Error> {
    Ok(definitions::Error {
        condition: only(symbol(it.condition))?,
        description: text(it.description),
        info: it.info.map(fields).transpose()?.map(Box::new),
    })
}

fn outcome(read: Outcome<'_>) -> Decoded<messaging::Outcome> {
    Ok(match read {
        Outcome::Accepted => messaging::Outcome::Accepted(messaging::Accepted {}),
        Outcome::Rejected(it) => messaging::Outcome::Rejected(messaging::Rejected {
            error: it.as_ref().map(error).transpose()?,
        }),
        Outcome::Released => messaging::Outcome::Released(messaging::Released {}),
        Outcome::Modified(it) => messaging::Outcome::Modified(messaging::Modified {
            delivery_failed: it.delivery_failed.then_some(true),
            undeliverable_here: it.undeliverable_here.then_some(true),
            message_annotations: it.message_annotations.map(fields).transpose()?,
        }),
        Outcome::Declared(txn_id) => messaging::Outcome::Declared(transaction::Declared {
            txn_id: binary(txn_id),
        }),
    })
}

fn state(read: DeliveryState<'_>) -> Decoded<messaging::DeliveryState> {
    Ok(match read {
        DeliveryState::Received(it) => messaging::DeliveryState::Received(messaging::Received {
            section_number: it.section_number,
            section_offset: it.section_offset,
        }),
        DeliveryState::Outcome(it) => state_of(outcome(it)?),
        DeliveryState::Transactional {
            txn_id,
            outcome: it,
        } => messaging::DeliveryState::TransactionalState(transaction::TransactionalState {
            txn_id: binary(txn_id),
            outcome: it.map(outcome).transpose()?,
        }),
    })
}

fn durability(read: Option<u32>) -> Decoded<messaging::TerminusDurability> {
    match read.unwrap_or(0) {
        0 => Ok(messaging::TerminusDurability::None),
        1 => Ok(messaging::TerminusDurability::Configuration),
        2 => Ok(messaging::TerminusDurability::UnsettledState),
        _ => Err(Refused),
    }
}

fn source(it: &Source<'_>) -> Decoded<messaging::Source> {
    let default_outcome =
        |it: Described<'_>| outcome(Outcome::read(Read::Described(it)).ok_or(Refused)?);
    Ok(messaging::Source {
        address: it.address.map(address).transpose()?,
        durable: durability(it.durable)?,
        expiry_policy: expiry_policy(it.expiry_policy)?,
        timeout: it.timeout.unwrap_or(0),
        dynamic: it.dynamic,
        dynamic_node_properties: it.dynamic_node_properties.map(fields).transpose()?,
        distribution_mode: it
            .distribution_mode
            .map(|it| only(symbol(it)))
            .transpose()?,
        filter: it.filter.map(fields).transpose()?,
        default_outcome: it.default_outcome.map(default_outcome).transpose()?,
        outcomes: symbols(&it.outcomes)?,
        capabilities: symbols(&it.capabilities)?,
    })
}

fn address(read: Read<'_>) -> Decoded<String> {
    only(value(read)?)
}

fn expiry_policy(
    read: Option<hind_amqp::codec::Symbol<'_>>,
) -> Decoded<messaging::TerminusExpiryPolicy> {
    read.map_or(Ok(messaging::TerminusExpiryPolicy::SessionEnd), |it| {
        only(symbol(it))
    })
}

fn target(read: TargetOrCoordinator<'_>) -> Decoded<messaging::TargetArchetype> {
    let it: Target<'_> = match read {
        TargetOrCoordinator::Target(target) => *target,
        TargetOrCoordinator::Coordinator(Coordinator { capabilities }) => {
            let capabilities = symbols(&capabilities)?;
            return Ok(transaction::Coordinator { capabilities }.into());
        }
    };
    Ok(messaging::TargetArchetype::Target(messaging::Target {
        address: it.address.map(address).transpose()?,
        durable: durability(it.durable)?,
        expiry_policy: expiry_policy(it.expiry_policy)?,
        timeout: it.timeout.unwrap_or(0),
        dynamic: it.dynamic,
        dynamic_node_properties: it.dynamic_node_properties.map(fields).transpose()?,
        capabilities: symbols(&it.capabilities)?,
    }))
}

fn of_sasl(read: SaslPerformative<'_>) -> Decoded<Value> {
    Ok(match read {
        SaslPerformative::SaslMechanisms(it) => tree(&sasl::SaslMechanisms {
            sasl_server_mechanisms: symbols(&it.sasl_server_mechanisms)?.ok_or(Refused)?,
        }),
        SaslPerformative::SaslInit(it) => tree(&sasl::SaslInit {
            mechanism: symbol(it.mechanism),
            initial_response: it.initial_response.map(binary),
            hostname: text(it.hostname),
        }),
        SaslPerformative::SaslChallenge(it) => tree(&sasl::SaslChallenge {
            challenge: binary(it.challenge),
        }),
        SaslPerformative::SaslResponse(it) => tree(&sasl::SaslResponse {
            response: binary(it.response),
        }),
        SaslPerformative::SaslOutcome(it) => tree(&sasl::SaslOutcome {
            code: only(it.code)?,
            additional_data: it.additional_data.map(binary),
        }),
    })
}

fn request(bytes: &[u8]) -> Decoded<Value> {
    let Read::Described(read) = Read::read(bytes)? else {
        return Err(Refused);
    };
    Ok(match read.descriptor.code() {
        Some(Declare::CODE) => {
            let global_id = Declare::of(&read)?.global_id;
            let global_id = global_id.map(|it| only(value(it)?)).transpose()?;
            tree(&transaction::Declare { global_id })
        }
        Some(Discharge::CODE) => {
            let read = Discharge::of(&read)?;
            tree(&transaction::Discharge {
                txn_id: binary(read.txn_id),
                fail: read.fail.then_some(true),
            })
        }
        _ => return Err(Refused),
    })
}

fn message(read: &Sections<'_>) -> Decoded<FieldValues> {
    let annotations = |it| {
        let key = |key| match key {
            Value::Symbol(name) => Ok(OwnedKey::Symbol(name)),
            Value::Ulong(number) => Ok(OwnedKey::Ulong(number)),
            _ => Err(Refused),
        };
        map(it, key, value)
    };
    let simple = |it: Read<'_>| SimpleValue::try_from(value(it)?).map_err(|_| Refused);
    let delivery_annotations = read.delivery_annotations.map(annotations).transpose()?;
    let message_annotations = read.message_annotations.map(annotations).transpose()?;
    let application_properties = read.application_properties;
    let application_properties = application_properties.map(|it| map(it, only, simple));
    let message = messaging::Message {
        header: read.header.as_ref().map(header),
        delivery_annotations: delivery_annotations.map(messaging::DeliveryAnnotations),
        message_annotations: message_annotations.map(messaging::MessageAnnotations),
        properties: read.properties.as_ref().map(properties).transpose()?,
        application_properties: application_properties
            .transpose()?
            .map(messaging::ApplicationProperties),
        body: match read.body {
            Body::Missing => messaging::Body::Empty,
            Body::Data(bytes, _) => messaging::Body::Data(vec![binary(bytes).into()].into()),
            Body::Sequence(list) => match value(list)? {
                Value::List(items) => messaging::Body::Sequence(vec![items.into()].into()),
                _ => return Err(Refused),
            },
            Body::Value(it) => messaging::Body::Value(messaging::AmqpValue(value(it)?)),
        },
        footer: None,
    };
    Ok(theirs::sections(&message))
}

fn header(it: &Header) -> messaging::Header {
    messaging::Header {
        durable: it.durable,
        priority: it.priority.unwrap_or(4).into(),
        ttl: it.ttl,
        first_acquirer: it.first_acquirer,
        delivery_count: it.delivery_count.unwrap_or(0),
    }
}

fn properties(it: &Properties<'_>) -> Decoded<messaging::Properties> {
    let id = |it| {
        Ok::<_, Refused>(match it {
            Read::Ulong(number) => number.into(),
            Read::Uuid(bytes) => messaging::MessageId::Uuid(bytes.into()),
            Read::Binary(bytes) => binary(bytes).into(),
            Read::String(text) => text.to_owned().into(),
            _ => return Err(Refused),
        })
    };
    Ok(messaging::Properties {
        message_id: it.message_id.map(id).transpose()?,
        user_id: it.user_id.map(binary),
        to: it.to.map(address).transpose()?,
        subject: text(it.subject),
        reply_to: it.reply_to.map(address).transpose()?,
        correlation_id: it.correlation_id.map(id).transpose()?,
        content_type: it.content_type.map(symbol),
        content_encoding: it.content_encoding.map(symbol),
        absolute_expiry_time: it.absolute_expiry_time.map(Into::into),
        creation_time: it.creation_time.map(Into::into),
        group_id: text(it.group_id),
        group_sequence: it.group_sequence,
        reply_to_group_id: text(it.reply_to_group_id),
    })
}
