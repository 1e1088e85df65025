// SPDX-License-Identifier: Apache-2.0
//! Whom clients are told to go to when they have to leave.

use std::sync::Arc;

use crate::cluster::{Reach, connector};
use crate::codec::Version;
use crate::codec::packet::Packet;
use crate::codec::packet::connection::{DisconnectNotice, reason};

/// What is said before an orderly end. Without anybody else to go to, Artemis gives the reason "scale down" whenever it is
/// stopped, and clients take it for the order to look for another broker. With somebody they go there at once, if they are
/// of a version that can be told so.
pub(crate) fn farewell(
    node_id: &str,
    elsewhere: Option<&Arc<str>>,
    reach: Reach<'_>,
    version: Version,
) -> Packet {
    let target = elsewhere
        .filter(|_| version.disconnect_form() >= 3)
        .and_then(|address| connector(address, reach, version));
    let farewell = DisconnectNotice {
        node_id: node_id.into(),
        reason: match target {
            Some(_) => reason::REDIRECT,
            None => reason::SCALE_DOWN,
        },
        target: target.map(|connector| (node_id.into(), connector)),
    };
    farewell.packet(version)
}
