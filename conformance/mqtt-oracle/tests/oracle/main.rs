// SPDX-License-Identifier: Apache-2.0
//! Hind's MQTT codec against the independent one of rumqttd, for MQTT 3.1.1 and 5.0. rumqttd has neither MQTT 3.1 nor AUTH.
//!
//! Both are a server's codecs, but rumqttd's also writes a client's packets and reads most of a server's. [`decoding`] gives
//! Hind what rumqttd writes, [`encoding`] gives rumqttd what Hind writes, and [`faults`] lists what they must leave out.
//! A failure prints its seed, and `SEED=N` replays it.

mod decoding;
mod encoding;
mod faults;
mod generator;
mod reasons;

use bytes::BytesMut;
use hind_mqtt::codec::Version;
use rumqttd::protocol::{Error, Packet, Protocol, v4::V4, v5::V5};

/// The bytes that rumqttd writes for a packet.
fn written(packet: Packet, version: Version) -> BytesMut {
    let mut bytes = BytesMut::new();
    let result = match version {
        Version::V5 => V5.write(packet, &mut bytes),
        _ => V4.write(packet, &mut bytes),
    };
    result.expect("rumqttd writes the packet");
    bytes
}

/// The packet that rumqttd reads. It must be all of `bytes`.
fn read(bytes: &[u8], version: Version) -> Result<Packet, Error> {
    let mut rest = BytesMut::from(bytes);
    let packet = match version {
        Version::V5 => V5.read_mut(&mut rest, usize::MAX),
        _ => V4.read_mut(&mut rest, usize::MAX),
    }?;
    assert!(rest.is_empty(), "{} bytes after the packet", rest.len());
    Ok(packet)
}
