// SPDX-License-Identifier: Apache-2.0
//! How two Hind brokers recognise each other.
//!
//! The broker that connects sends a metadata packet on channel 0, where Artemis and Hind 0.1.0 ignore it. Hind answers with
//! the same packet and its node id. No other client ever receives one.

use bytes::BytesMut;
use hind_model::site::SiteCommand;

use crate::codec::packet::connection::Ping;
use crate::codec::packet::session::{AddMetadata, AddMetadataConfirmed};
use crate::codec::{Dialect, Packet, Version, channel};

const KEY: &str = "hind-node-id";
/// Offers [named transfers](hind_model::site::TransferName). It is the data of the connecting broker's greeting, which Hind 0.4.0
/// ignores; the key of a second answer; and the key of the metadata by which a federation's session asks for them.
pub(crate) const TRANSFERS: &str = "hind-transfers";
/// The key of the session metadata that carries [receipts](hind_model::site::SiteOrder::Receipts), one byte in each character.
pub(crate) const RECEIPTS: &str = "hind-receipts";

/// The greeting; the connecting broker sends [`TRANSFERS`] for `node_id`.
pub(crate) fn packet(node_id: &str) -> Packet {
    metadata(KEY, node_id.to_owned())
}

pub(crate) fn metadata(key: &str, data: String) -> Packet {
    let key = key.to_owned();
    Packet::AddMetadata(AddMetadata { key, data })
}

/// Metadata for a session, which gets no reply.
pub(crate) fn session_metadata(key: &str, data: String) -> Packet {
    Packet::AddMetadataConfirmed(AddMetadataConfirmed {
        key: key.to_owned(),
        data,
        requires_confirmation: false,
    })
}

/// The command for session metadata that only a Hind's federation sends.
pub(crate) fn site_command(key: &str, data: &str) -> Option<SiteCommand> {
    match key {
        TRANSFERS => Some(SiteCommand::NamesTransfers(data.into())),
        RECEIPTS => {
            let bytes: Option<_> = data.chars().map(|it| u8::try_from(it).ok()).collect();
            bytes.map(SiteCommand::Receipts)
        }
        _ => None,
    }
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
