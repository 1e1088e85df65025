// SPDX-License-Identifier: Apache-2.0
//! How two Hind brokers recognise each other.
//!
//! The broker that connects sends a metadata packet on channel 0, where Artemis and Hind 0.1.0 ignore it. Hind answers with
//! the same packet and its node id. No other client ever receives one.

use bytes::BytesMut;

use crate::codec::packet::connection::Ping;
use crate::codec::packet::session::AddMetadata;
use crate::codec::{Dialect, Packet, Version, channel};

const KEY: &str = "hind-node-id";

/// The greeting; the connecting broker leaves `node_id` empty.
pub(crate) fn packet(node_id: &str) -> Packet {
    Packet::AddMetadata(AddMetadata {
        key: KEY.to_owned(),
        data: node_id.to_owned(),
    })
}

pub(crate) fn is_greeting(metadata: &AddMetadata) -> bool {
    metadata.key == KEY
}

/// The first bytes of a Core connection on which a Hind broker offers to prove the cluster password. Artemis and earlier
/// releases answer only the ping.
pub fn proof_opening() -> BytesMut {
    let offer = Packet::AddMetadata(AddMetadata {
        key: "hind-proof".to_owned(),
        data: "1".to_owned(),
    });
    let ping = Packet::Ping(Ping {
        connection_ttl: 60_000,
    });
    let mut bytes = BytesMut::from(&Dialect::Artemis.handshake()[..]);
    for packet in [offer, ping] {
        packet.encode(channel::CONTROL, Version::NEWEST, &mut bytes);
    }
    bytes
}
