// SPDX-License-Identifier: Apache-2.0
//! The DISCONNECT packet, with the broker that the client should fail over to.

use std::sync::Arc;

use crate::cluster::{Reach, connector};
use crate::codec::Version;
use crate::codec::packet::Packet;
use crate::codec::packet::connection::{DisconnectNotice, DisconnectV2, reason};

/// The packet that precedes an orderly close. It redirects the client to `elsewhere` if its version supports that. Otherwise
/// the reason is "scale down", which Artemis gives whenever it stops, and which makes clients look for another broker.
pub(crate) fn disconnect_packet(
    node_id: &str,
    elsewhere: Option<&Arc<str>>,
    reach: Reach<'_>,
    version: Version,
) -> Packet {
    let target = elsewhere
        .filter(|_| version.disconnect_form() >= 3)
        .and_then(|address| connector(address, reach, version));
    let notice = DisconnectNotice {
        node_id: node_id.into(),
        reason: match target {
            Some(_) => reason::REDIRECT,
            None => reason::SCALE_DOWN,
        },
        target: target.map(|connector| (node_id.into(), connector)),
    };
    notice.packet(version)
}

/// The packet that tells a member of the cluster which node has taken over this one's messages.
pub(crate) fn scaled_down_packet(node_id: &str, target: &str) -> Packet {
    Packet::DisconnectV2(DisconnectV2 {
        node_id: Some(node_id.into()),
        scale_down_node_id: Some(target.into()),
    })
}
