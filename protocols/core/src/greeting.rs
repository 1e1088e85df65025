// SPDX-License-Identifier: Apache-2.0
//! How two Hind brokers recognise each other.
//!
//! The broker that connects sends a metadata packet on channel 0, where Artemis and Hind 0.1.0 ignore it. Hind answers with
//! the same packet and its node id. No other client ever receives one.

use crate::codec::Packet;
use crate::codec::packet::session::AddMetadata;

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
