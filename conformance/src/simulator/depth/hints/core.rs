// SPDX-License-Identifier: Apache-2.0
//! The hints of the Core protocol.

use bytes::BytesMut;
use hind_core::cluster::{connector_address, node_from_topology};
use hind_core::codec::packet::topology::SubscribeTopology;
use hind_core::codec::{Dialect, Form, Frame, Packet, Version, channel};

use super::{Codec, Hint, malformed};

/// Subscribes to the topology.
#[derive(Debug)]
pub(super) struct Core;

impl Codec for Core {
    fn open(&mut self, output: &mut BytesMut) {
        output.extend_from_slice(&Dialect::Artemis.handshake()[..]);
        let subscribe = Packet::SubscribeTopology(SubscribeTopology {
            cluster_connection: false,
            client_version: Form(Some(Version::NEWEST.number())),
        });
        subscribe.encode(channel::CONTROL, Version::NEWEST, output);
    }

    fn read(&mut self, input: &mut BytesMut, _: &mut BytesMut) -> Result<Vec<Hint>, String> {
        let mut hints = Vec::new();
        while let Some(frame) = Frame::take(input, usize::MAX).map_err(malformed)? {
            match Packet::decode(&frame, Version::NEWEST).map_err(malformed)? {
                Packet::ClusterTopology(update) => {
                    let is_last = update.member.as_ref().is_some_and(|it| it.last);
                    hints.push(Hint::Node(node_from_topology(*update)));
                    hints.extend(is_last.then_some(Hint::Accepted));
                }
                Packet::DisconnectV3(disconnect) => {
                    let target = disconnect.target_connector.as_ref();
                    let target = target.and_then(connector_address);
                    hints.push(Hint::Closed(target.map(Into::into)));
                }
                _ => {}
            }
        }
        Ok(hints)
    }
}
