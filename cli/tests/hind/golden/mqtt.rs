// SPDX-License-Identifier: Apache-2.0
//! An MQTT client that sends given packets and reports the answers.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

use super::{from_hex, hex, text};

const CONNACK: u8 = 2;
const PUBLISH: u8 = 3;
const PINGREQ: [u8; 2] = [0xc0, 0];
const PINGRESP: u8 = 13;

/// Sends `packets` (hexadecimal, CONNECT first). Returns the next `count` packets, and any that precede the answer to a ping.
pub fn exchange(port: u16, packets: &[Value], count: usize) -> Value {
    let bytes = from_hex(&packets.iter().map(text).collect::<String>());
    let is_version_5 = bytes[2..].starts_with(b"\0\x04MQTT\x05");
    let mut socket = super::connect(port);
    socket.write_all(&bytes).expect("sent");
    let mut answers: Vec<_> = (0..count)
        .map(|_| read(&mut socket, is_version_5))
        .collect();
    socket.write_all(&PINGREQ).expect("sent");
    let rest = std::iter::repeat_with(|| read(&mut socket, is_version_5));
    answers.extend(rest.take_while(|packet| packet["kind"] != PINGRESP));
    answers.into()
}

fn read(socket: &mut TcpStream, is_version_5: bool) -> Value {
    let mut head = [0; 2];
    socket.read_exact(&mut head).expect("a packet");
    let [first, length] = head;
    assert!(length < 128, "golden packets have a length of one byte");
    let mut body = vec![0; usize::from(length)];
    socket.read_exact(&mut body).expect("the rest of it");
    match first >> 4 {
        CONNACK => {
            assert_eq!(body[1], 0, "the connection was refused");
            json!({"kind": CONNACK, "present": body[0] == 1})
        }
        PUBLISH => publish(first, &body, is_version_5),
        kind => json!({"kind": kind, "id": body.first_chunk().map(|id| u16::from_be_bytes(*id))}),
    }
}

fn publish(first: u8, body: &[u8], is_version_5: bool) -> Value {
    let qos = first >> 1 & 3;
    let (topic, rest) = body[2..].split_at(usize::from(body[1]));
    let (id, rest) = rest.split_at(if qos > 0 { 2 } else { 0 });
    let (properties, payload) = match is_version_5 {
        true => rest[1..].split_at(usize::from(rest[0])),
        false => rest.split_at(0),
    };
    json!({
        "kind": PUBLISH,
        "qos": qos,
        "dup": first & 8 != 0,
        "retain": first & 1 != 0,
        "topic": String::from_utf8_lossy(topic),
        "id": id.first_chunk().map(|id| u16::from_be_bytes(*id)),
        "properties": hex(properties),
        "payload": String::from_utf8_lossy(payload),
    })
}
