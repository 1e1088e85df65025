// SPDX-License-Identifier: Apache-2.0
//! The messages by which Hind nodes find and move MQTT sessions. `engine/src/mqtt/roaming/README.md` gives the bytes.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::id::PacketId;
use hind_model::message::{Kind, Message, PropertiesBuilder, Qos, Value};
use hind_model::security::user::Identity;

use crate::clients::claimant::{decode_identity, encode_identity};
use crate::cluster::binding::without_routes;
use crate::cluster::destination::Destination;
use crate::cluster::mqtt::ADDRESS;
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::{LastAddress, Record};

/// Marks such a message. It holds the [`Envelope`] of a queued message, and is empty if the body holds it.
const PROPERTY: &str = "_HIND_Session";
/// Holds the user of an envelope that is in the body. Releases before 0.5.0 ignore it.
const USER: &str = "_HIND_User";

/// The address and the name of a queue.
pub(super) type QueueName = (Arc<str>, Arc<str>);

/// A [`Control`] with its subject.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Envelope {
    pub from: Arc<str>,
    /// Another node gets it if this one has scaled down.
    pub to: Arc<str>,
    pub client_id: Arc<str>,
    /// When the lookup, the clean start or the move began, ms since 1970. It identifies a move.
    pub time: u64,
    pub control: Control,
    /// The user who asks for the session; with an offer, its owner. `None` if the sender's sessions have no owners.
    pub user: Option<Identity>,
}

/// What one node tells another about a client's session.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Control {
    /// The client has connected to the sender, which lacks its session.
    Lookup,
    /// The reply to [`Control::Lookup`].
    Found { is_present: bool },
    /// The client has begun a clean session. An earlier one ends, unless it is newer than the queue with this id.
    Discard { queue: u64 },
    /// The records of the session, and of each subscription with its address and its queue.
    Offer(Vec<Record>),
    /// The target has stored the offer.
    Accept,
    /// The sender has retired these queues.
    Flush(Vec<QueueName>),
    /// The reply to [`Control::Flush`], behind the sender's messages. If it `is_final`, no more follow for those queues.
    Fence { is_final: bool },
    /// The message that carries it is from one of the session's queues.
    Queued(Queued),
    /// The target has the messages in flight, so the client may continue.
    Ready,
    /// The target has all messages, or the session has ended at the source.
    End { is_discarded: bool },
    /// The reply to [`Control::End`].
    Done,
    /// The session has arrived at the sender without its client.
    Unclaimed,
    /// Asks whether the user may have the session. It changes nothing.
    Check,
    /// The reply to [`Control::Check`], and to a [`Control::Lookup`] that is denied.
    Checked(Access),
    /// The session has ended its subscription to this stream.
    Unsubscribed(Arc<str>),
}

/// Whether a user may have a node's session. The numbers are sent, and the highest answer of all nodes counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Access {
    NoSession = 0,
    Denied = 1,
    Granted = 2,
}

/// The queue of a message, and the fields that are changed on its way so that it neither overtakes nor expires.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Queued {
    pub queue: QueueName,
    pub address: Arc<str>,
    pub priority: u8,
    pub expiration: u64,
    /// Set if it is in flight to the client.
    pub packet: Option<(PacketId, Qos)>,
}

impl Envelope {
    /// The envelope that a member's message carries; `None` if it has none, or one of an unknown kind.
    pub fn of(message: &Message) -> Option<Self> {
        // A retained message has its publisher's properties, and a higher priority.
        match message
            .properties
            .get(PROPERTY)
            .filter(|_| message.priority == 0)?
        {
            Value::Bytes([]) => Some(Self {
                user: match message.properties.get(USER) {
                    Some(Value::Bytes(bytes)) => Some(decode_identity(&mut Reader(bytes))?),
                    _ => None,
                },
                ..Self::decode(message.body.inline()?)?
            }),
            Value::Bytes(bytes) => Self::decode(bytes),
            _ => None,
        }
    }

    /// The message for anything but [`Control::Queued`]. Only a discard and the end of a subscription are durable: the
    /// others are repeated until answered.
    pub(super) fn to_message(&self) -> Message {
        let mut properties = PropertiesBuilder::default();
        if let Some(user) = &self.user {
            let mut bytes = Vec::new();
            encode_identity(user, &mut bytes);
            properties.push(USER, Value::Bytes(&bytes));
        }
        let message = Message {
            properties: properties.finish(),
            durable: matches!(
                self.control,
                Control::Discard { .. } | Control::Unsubscribed(_)
            ),
            ..Message::new(ADDRESS.into(), Kind::Bytes, self.encode())
        };
        marked(&message, &[])
    }

    /// The message for [`Control::Queued`].
    pub(super) fn wrap(&self, queued: &Message) -> Message {
        marked(queued, &self.encode())
    }

    fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        [&self.from, &self.to, &self.client_id]
            .into_iter()
            .for_each(|it| out.text(it));
        out.u64(self.time);
        self.control.encode(&mut out);
        out.freeze()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut from = Reader(bytes);
        let envelope = Self {
            from: from.shared_text()?,
            to: from.shared_text()?,
            client_id: from.shared_text()?,
            time: from.u64()?,
            control: Control::decode(&mut from)?,
            user: None,
        };
        from.end().map(|()| envelope)
    }
}

/// The lowest priority keeps it behind all earlier messages of its store-and-forward queue.
fn marked(message: &Message, value: &[u8]) -> Message {
    // A producer may have set a property of that name.
    let others = message.properties.without(&[PROPERTY]).finish();
    let mut properties = without_routes(&others, PROPERTY.len() + value.len() + 8);
    properties.push(PROPERTY, Value::Bytes(value));
    Message {
        address: ADDRESS.into(),
        priority: 0,
        expiration: 0,
        properties: properties.finish(),
        ..message.clone()
    }
}

impl Control {
    fn encode(&self, out: &mut BytesMut) {
        match self {
            Self::Lookup => out.u8(1),
            Self::Found { is_present } => out.put(&[2, u8::from(*is_present)]),
            Self::Discard { queue } => {
                out.u8(3);
                out.u64(*queue);
            }
            Self::Offer(records) => {
                out.u8(4);
                out.count(records.len());
                for record in records {
                    let mut payload = BytesMut::new();
                    record.encode_envelope(&mut payload);
                    payload.put(record.body().map_or(&[], |body| body));
                    out.u8(record.kind());
                    out.block(&payload);
                }
            }
            Self::Accept => out.u8(5),
            Self::Flush(queues) => {
                out.u8(6);
                out.count(queues.len());
                queues
                    .iter()
                    .flat_map(|it| [&it.0, &it.1])
                    .for_each(|it| out.text(it));
            }
            Self::Fence { is_final } => out.put(&[7, u8::from(*is_final)]),
            Self::Queued(queued) => {
                out.u8(8);
                queued.encode(out);
            }
            Self::Ready => out.u8(9),
            Self::End { is_discarded } => out.put(&[10, u8::from(*is_discarded)]),
            Self::Done => out.u8(11),
            Self::Unclaimed => out.u8(12),
            Self::Unsubscribed(stream) => {
                out.u8(15);
                out.text(stream);
            }
            Self::Check => out.u8(13),
            Self::Checked(access) => out.put(&[14, *access as u8]),
        }
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        Some(match from.u8()? {
            1 => Self::Lookup,
            2 => Self::Found {
                is_present: from.bits(1)? == 1,
            },
            3 => Self::Discard { queue: from.u64()? },
            4 => {
                let records = 0..from.count(5)?;
                let record =
                    |_| Record::decode(from.u8()?, from.block()?, &mut LastAddress::default());
                Self::Offer(records.map(record).collect::<Option<_>>()?)
            }
            5 => Self::Accept,
            6 => {
                let queues = 0..from.count(8)?;
                let queue = |_| from.shared_text().zip(from.shared_text());
                Self::Flush(queues.map(queue).collect::<Option<_>>()?)
            }
            7 => Self::Fence {
                is_final: from.bits(1)? == 1,
            },
            8 => Self::Queued(Queued::decode(from)?),
            9 => Self::Ready,
            10 => Self::End {
                is_discarded: from.bits(1)? == 1,
            },
            11 => Self::Done,
            12 => Self::Unclaimed,
            15 => Self::Unsubscribed(from.shared_text()?),
            13 => Self::Check,
            14 => Self::Checked(
                *[Access::NoSession, Access::Denied, Access::Granted]
                    .get(usize::from(from.u8()?))?,
            ),
            _ => return None,
        })
    }
}

impl Queued {
    fn encode(&self, out: &mut BytesMut) {
        [&self.queue.0, &self.queue.1, &self.address]
            .into_iter()
            .for_each(|it| out.text(it));
        out.u8(self.priority);
        out.u64(self.expiration);
        let (packet, qos) = self.packet.unwrap_or((PacketId(0), Qos::AtMostOnce));
        out.u32(packet.0.into());
        out.u8(qos as u8);
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            queue: (from.shared_text()?, from.shared_text()?),
            address: from.shared_text()?,
            priority: from.u8()?,
            expiration: from.u64()?,
            packet: match (u16::try_from(from.u32()?).ok()?, from.u8()?) {
                (0, 0) => None,
                (packet @ 1.., 1) => Some((PacketId(packet), Qos::AtLeastOnce)),
                (packet @ 1.., 2) => Some((PacketId(packet), Qos::ExactlyOnce)),
                _ => return None,
            },
        })
    }

    /// The message as it was on its queue, and that queue.
    pub(super) fn restore(&self, wrapped: &Message) -> (Message, Destination) {
        let properties = wrapped.properties.without_forwarding_headers();
        let message = Message {
            address: self.address.clone(),
            priority: self.priority,
            expiration: self.expiration,
            properties: properties.without(&[PROPERTY]).finish(),
            ..wrapped.clone()
        };
        let destination = Destination {
            address: self.queue.0.clone(),
            queue: self.queue.1.clone(),
            routing: RoutingType::Multicast,
            filter: Arc::default(),
            is_volatile: false,
        };
        (message, destination)
    }
}

/// The message of a session's queue that a message on a store-and-forward queue carries, if any.
pub(crate) fn unwrap_message(wrapped: &Message) -> Option<(Message, Destination)> {
    match Envelope::of(wrapped)
        .filter(|_| *wrapped.address == *ADDRESS)?
        .control
    {
        Control::Queued(queued) => Some(queued.restore(wrapped)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use hind_model::id::QueueId;
    use hind_model::random::Random;

    use super::*;

    const HEAD: &[u8] = b"\x01\0\0\0a\x01\0\0\0b\x01\0\0\0c\x07\0\0\0\0\0\0\0";

    /// Each kind with its bytes at format level 3 or 5, which later releases must read.
    fn golden() -> Vec<(Envelope, Vec<u8>)> {
        let queued = Queued {
            queue: ("t".into(), "q".into()),
            address: "u".into(),
            priority: 4,
            expiration: 9,
            packet: Some((PacketId(258), Qos::ExactlyOnce)),
        };
        let removed = Record::QueueRemoved(QueueId(5));
        let offer = [
            b"\x04\x01\0\0\0",
            &[removed.kind()][..],
            b"\x08\0\0\0\x05\0\0\0\0\0\0\0",
        ]
        .concat();
        let all: [(Control, &[u8]); 15] = [
            (Control::Lookup, b"\x01"),
            (Control::Found { is_present: true }, b"\x02\x01"),
            (Control::Discard { queue: 5 }, b"\x03\x05\0\0\0\0\0\0\0"),
            (Control::Offer(vec![removed]), &offer),
            (Control::Accept, b"\x05"),
            (
                Control::Flush(vec![queued.queue.clone()]),
                b"\x06\x01\0\0\0\x01\0\0\0t\x01\0\0\0q",
            ),
            (Control::Fence { is_final: false }, b"\x07\0"),
            (
                Control::Queued(queued),
                b"\x08\x01\0\0\0t\x01\0\0\0q\x01\0\0\0u\x04\x09\0\0\0\0\0\0\0\x02\x01\0\0\x02",
            ),
            (Control::Ready, b"\x09"),
            (Control::End { is_discarded: true }, b"\x0a\x01"),
            (Control::Done, b"\x0b"),
            (Control::Unclaimed, b"\x0c"),
            (Control::Unsubscribed("s".into()), b"\x0f\x01\0\0\0s"),
            (Control::Check, b"\x0d"),
            (Control::Checked(Access::Denied), b"\x0e\x01"),
        ];
        let envelope = |control| Envelope {
            from: "a".into(),
            to: "b".into(),
            client_id: "c".into(),
            time: 7,
            control,
            user: None,
        };
        all.map(|(control, bytes)| (envelope(control), [HEAD, bytes].concat()))
            .into()
    }

    #[test]
    fn every_kind_has_its_golden_bytes() {
        for (envelope, bytes) in golden() {
            assert_eq!(envelope.encode(), bytes, "{envelope:?}");
            assert_eq!(Envelope::of(&envelope.to_message()), Some(envelope));
        }
    }

    #[test]
    fn the_user_has_its_golden_bytes_beside_an_unchanged_body() {
        const BYTES: &[u8] = b"\0\x02\0\0\0d1\x01\0\0\0\x01\0\0\0r";
        let (mut envelope, body) = golden().swap_remove(0);
        envelope.user = Some(Identity {
            user: "d1".into(),
            roles: Arc::new(["r".to_owned()].into()),
            ..Identity::default()
        });
        let message = envelope.to_message();
        assert_eq!(
            message.properties.get("_HIND_User"),
            Some(Value::Bytes(BYTES))
        );
        assert_eq!(message.body.inline(), Some(&body.into()));
        assert_eq!(Envelope::of(&message), Some(envelope));
        assert!((0..BYTES.len()).all(|at| decode_identity(&mut Reader(&BYTES[..at])).is_none()));
    }

    #[test]
    fn a_cut_envelope_is_refused_and_a_changed_one_is_refused_or_read_exactly() {
        let mut random = Random::new(1);
        for (_, bytes) in golden() {
            for at in 0..bytes.len() {
                assert_eq!(Envelope::decode(&bytes[..at]), None);
                for _ in 0..16 {
                    let mut changed = bytes.clone();
                    changed[at] = random.number().to_le_bytes()[0];
                    assert!(Envelope::decode(&changed).is_none_or(|it| it.encode() == changed));
                }
            }
        }
    }
}
