// SPDX-License-Identifier: Apache-2.0
//! The encoding of the records about one packet of an MQTT session.

use hind_model::id::ClientSessionId;

use super::client_session::{decode_packet_id, encode_packet_id};
use super::{Flight, Record, kind};
use crate::journal::layout::{Reader, Sink};

impl Record {
    pub(super) fn encode_packet(&self, out: &mut impl Sink) {
        match self {
            Self::PacketSent {
                session,
                packet,
                flight,
            } => {
                out.u64(session.0);
                encode_packet_id(*packet, out);
                flight.encode(out);
            }
            Self::PacketAcknowledged {
                session,
                packet,
                flight,
                received,
            } => {
                out.u64(session.0);
                encode_packet_id(*packet, out);
                flight.encode(out);
                out.u8(u8::from(*received));
            }
            Self::PacketCompleted { session, packet }
            | Self::PacketTaken { session, packet }
            | Self::PacketReleased { session, packet } => {
                out.u64(session.0);
                encode_packet_id(*packet, out);
            }
            _ => unreachable!("called for packets only"),
        }
    }

    pub(super) fn decode_packet(kind: u8, mut from: Reader<'_>) -> Option<Self> {
        let session = ClientSessionId(from.u64()?);
        let packet = decode_packet_id(&mut from)?;
        let record = match kind {
            kind::PACKET_SENT => Self::PacketSent {
                session,
                packet,
                flight: Flight::decode(&mut from)?,
            },
            kind::PACKET_ACKNOWLEDGED => Self::PacketAcknowledged {
                session,
                packet,
                flight: Flight::decode(&mut from)?,
                received: from.bits(1)? != 0,
            },
            kind::PACKET_COMPLETED => Self::PacketCompleted { session, packet },
            kind::PACKET_TAKEN => Self::PacketTaken { session, packet },
            kind::PACKET_RELEASED => Self::PacketReleased { session, packet },
            _ => return None,
        };
        from.end()?;
        Some(record)
    }
}
