// SPDX-License-Identifier: Apache-2.0
//! Random commands in every version and with every option decode to what was encoded.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::random::Random;
use hind_openwire::codec::{
    AckType, Blob, BrokerId, Command, ConnectionControl, ConnectionId, ConsumerId, ConsumerInfo,
    DataArrayResponse, Destination, DestinationKind, Encoder, ExceptionResponse, Header, Id,
    LocalTransactionId, Message, MessageAck, MessageDispatch, MessageId, MessageKind,
    NetworkBridgeFilter, Object, Preferences, ProducerId, RemoveInfo, StackTraceElement, Throwable,
    TransactionId, WireFormat, XaTransactionId,
};

use super::{STREAMING, WHOLE, decode_all, encode_all};

/// Makes commands that use only what its format can carry.
struct Generator {
    random: Random,
    format: WireFormat,
}

impl Generator {
    fn below(&mut self, end: u64) -> u64 {
        self.random.number() % end
    }

    fn maybe<T>(&mut self, make: impl FnOnce(&mut Self) -> T) -> Option<T> {
        (self.below(2) == 0).then(|| make(self))
    }

    fn since<T: Default>(&mut self, version: u8, make: impl FnOnce(&mut Self) -> T) -> T {
        if self.format.version >= version {
            make(self)
        } else {
            T::default()
        }
    }

    fn long(&mut self) -> i64 {
        [0, 1, 0xffff, 0x1_0000, 0xffff_ffff, 1 << 32, -1, i64::MIN][self.below(8) as usize]
    }

    fn text(&mut self) -> Arc<str> {
        match self.below(8) {
            7 => "long".repeat(150).into(),
            pick => ["", "a", "b", "ID:host-1:1", "größe", "nul\0", "😀€"][pick as usize].into(),
        }
    }

    fn bytes(&mut self) -> Bytes {
        (0..self.below(40)).map(|_| self.below(256) as u8).collect()
    }

    fn header(&mut self) -> Header {
        Header {
            command_id: self.random.number() as i32,
            response_required: self.below(2) == 0,
        }
    }

    fn destination(&mut self) -> Destination {
        use DestinationKind::{Queue, TempQueue, TempTopic, Topic};
        Destination {
            kind: [Queue, Topic, TempQueue, TempTopic][self.below(4) as usize],
            name: self.text(),
        }
    }

    fn consumer(&mut self) -> ConsumerId {
        ConsumerId {
            connection_id: self.text(),
            session_id: self.long(),
            value: 1,
        }
    }

    fn producer(&mut self) -> ProducerId {
        ProducerId {
            connection_id: self.text(),
            session_id: 1,
            value: self.long(),
        }
    }

    fn transaction(&mut self) -> TransactionId {
        if self.below(2) == 0 {
            let connection_id = ConnectionId { value: self.text() };
            return TransactionId::Local(LocalTransactionId {
                value: self.long(),
                connection_id,
            });
        }
        TransactionId::Xa(Arc::new(XaTransactionId {
            format_id: -1,
            global_transaction_id: self.maybe(Self::bytes).map(Vec::from),
            branch_qualifier: self.maybe(Self::bytes).map(Vec::from),
        }))
    }

    fn message_id(&mut self) -> MessageId {
        MessageId {
            text_view: self.since(10, |it| it.maybe(Self::text)),
            producer_id: self.maybe(Self::producer),
            producer_sequence_id: self.long(),
            broker_sequence_id: self.long(),
        }
    }

    fn throwable(&mut self) -> Throwable {
        let mut throwable = Throwable::new("java.lang.Exception", &self.text());
        if self.format.stack_traces {
            let call = StackTraceElement {
                class: Some("C".into()),
                line: -2,
                ..StackTraceElement::default()
            };
            // Long traces need each of the three forms of the boolean stream's length.
            throwable.stack_trace = vec![call; [0, 1, 2, 3, 150, 600][self.below(6) as usize]];
            throwable.cause = (self.below(4) == 0).then(|| Box::new(self.throwable()));
        }
        throwable
    }

    fn message(&mut self) -> Message {
        let kind = MessageKind::of(23 + self.below(7) as u8).expect("a message type");
        Message {
            kind,
            header: self.header(),
            producer_id: self.maybe(Self::producer),
            destination: self.maybe(Self::destination),
            transaction_id: self.maybe(Self::transaction),
            message_id: self.maybe(Self::message_id),
            group_id: self.maybe(Self::text),
            correlation_id: self.maybe(Self::text),
            persistent: self.below(2) == 0,
            expiration: self.long(),
            reply_to: self.maybe(Self::destination),
            content: self.maybe(Self::bytes),
            properties: self.maybe(Self::bytes),
            data_structure: self.maybe(|it| Object::Command(Box::new(it.consumer_info().into()))),
            target_consumer_id: self.maybe(Self::consumer),
            compressed: self.below(2) == 0,
            broker_path: self.maybe(|it| [BrokerId { value: it.text() }].into()),
            broker_in_time: self.since(3, Self::long),
            group_first_for_consumer: self.since(10, |_| true),
            blob: (kind == MessageKind::Blob).then(|| {
                Box::new(Blob {
                    remote_url: self.maybe(Self::text),
                    ..Blob::default()
                })
            }),
            ..Message::default()
        }
    }

    fn consumer_info(&mut self) -> ConsumerInfo {
        let filter = NetworkBridgeFilter {
            network_broker_id: self.maybe(|it| BrokerId { value: it.text() }),
            message_ttl: 3,
            consumer_ttl: 3 + self.since(10, |_| 1),
        };
        ConsumerInfo {
            consumer_id: self.consumer(),
            destination: self.maybe(Self::destination),
            client_id: self.since(10, |it| it.maybe(Self::text)),
            additional_predicate: self.maybe(|_| Object::NetworkBridgeFilter(filter)),
            network_consumer_path: self.since(4, |it| it.maybe(|it| [it.consumer()].into())),
            ..ConsumerInfo::default()
        }
    }

    fn dispatch(&mut self) -> MessageDispatch {
        MessageDispatch {
            consumer_id: self.consumer(),
            message: Some(self.message()),
            redelivery_counter: 2,
            ..MessageDispatch::default()
        }
    }

    fn command(&mut self) -> Command {
        let header = self.header();
        match self.below(11) {
            0 => Command::Null,
            1 => self.dispatch().into(),
            2 => self.consumer_info().into(),
            3 => Command::from(MessageAck {
                header,
                transaction_id: self.maybe(Self::transaction),
                consumer_id: self.consumer(),
                ack_type: [AckType::Poison, AckType::Unknown(200)][self.below(2) as usize],
                last_message_id: self.maybe(Self::message_id),
                poison_cause: self.since(7, |it| it.maybe(Self::throwable)),
                ..MessageAck::default()
            }),
            4 => ExceptionResponse {
                header,
                correlation_id: 7,
                exception: self.maybe(Self::throwable),
            }
            .into(),
            5 => {
                let data =
                    (0..self.below(4)).map(|_| Object::Id(Id::Transaction(self.transaction())));
                DataArrayResponse {
                    header,
                    correlation_id: 7,
                    data: Some(data.collect()),
                }
                .into()
            }
            6 => Command::from(RemoveInfo {
                header,
                object_id: Id::Consumer(self.consumer()),
                last_delivered_sequence_id: self.since(5, Self::long),
            }),
            7 => Command::from(ConnectionControl {
                connected_brokers: self.since(6, |it| it.maybe(Self::text)),
                token: self.since(8, |it| it.maybe(Self::bytes)),
                ..ConnectionControl::default()
            }),
            _ => self.message().into(),
        }
    }
}

/// A generator for each combination of version and options. The small caches reuse their indexes all the time.
fn generators() -> impl Iterator<Item = Generator> {
    (0..12 * 32_u16).map(|number| Generator {
        random: Random::new(number.into()),
        format: WireFormat {
            version: 1 + (number / 32) as u8,
            tight: number & 1 == 0,
            size_prefix: number & 2 == 0,
            stack_traces: number & 4 == 0,
            cache_size: [0, 1, 5, 1024][usize::from(number / 8 % 4)],
        },
    })
}

#[test]
fn commands_survive_every_format_however_the_input_is_split() {
    for mut generator in generators() {
        let commands: Vec<_> = (0..16).map(|_| generator.command()).collect();
        let format = generator.format;
        let bytes = encode_all(format, &commands);
        for limits in [WHOLE, STREAMING] {
            let pieces = bytes.chunks(1 + generator.below(300) as usize);
            assert_eq!(
                decode_all(format, limits, pieces).as_ref(),
                Ok(&commands),
                "{format:?}"
            );
        }
    }
}

#[test]
fn a_frame_written_around_its_content_equals_the_whole_frame() {
    for mut generator in generators() {
        let format = generator.format;
        let (mut encoder, mut out, mut commands) =
            (Encoder::new(format), BytesMut::new(), Vec::new());
        for _ in 0..4 {
            let (mut dispatch, content) = (generator.dispatch(), generator.bytes());
            let tail = encoder.encode_around(&dispatch, content.len() as u32, &mut out);
            out.extend_from_slice(&content);
            out.extend_from_slice(&tail);
            dispatch.message.as_mut().expect("a message").content = Some(content);
            commands.push(dispatch.into());
        }
        assert_eq!(out, encode_all(format, &commands), "{format:?}");
    }
}

#[test]
fn a_string_that_the_format_cannot_hold_is_cut_between_characters() {
    let message = |text: String| {
        Command::from(Message {
            correlation_id: Some(text.into()),
            ..Message::default()
        })
    };
    for (character, kept) in [("a", 32_766), ("€", 10_922), ("😀", 5_461)] {
        let bytes = encode_all(WireFormat::INITIAL, &[message(character.repeat(70_000))]);
        let decoded = decode_all(WireFormat::INITIAL, WHOLE, [&bytes[..]]);
        assert_eq!(decoded, Ok(vec![message(character.repeat(kept))]));
    }
}

#[test]
fn negotiation_takes_the_lower_numbers_and_the_options_of_both_sides() {
    let ours = Preferences {
        version: 12,
        tight: true,
        cache: true,
        cache_size: 1024,
        size_prefix_disabled: true,
        stack_traces: true,
        max_frame_size: Some(1 << 40),
        provider_name: Some("Hind".into()),
        ..Preferences::default()
    };
    assert_eq!(Preferences::from_info(&ours.to_info()).as_ref(), Ok(&ours));
    let silent = Preferences {
        version: 1,
        ..Preferences::default()
    };
    assert_eq!(ours.negotiate(&silent), WireFormat::INITIAL);
    for (version, cache_size, expected) in [
        (9, 200, (9, 200)),
        (99, 1 << 30, (12, 1024)),
        (-1, 0, (12, 16_383)),
    ] {
        let format = ours.negotiate(&Preferences {
            version,
            cache_size,
            ..ours.clone()
        });
        assert_eq!((format.version, format.cache_size), expected);
        assert!(format.tight && format.stack_traces && !format.size_prefix);
    }
}
