// SPDX-License-Identifier: Apache-2.0
//! An AMQP 1.0 receiver that reports the bytes of each message.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::Value;

use super::hex;

const OPEN: u8 = 0x10;
const BEGIN: u8 = 0x11;
const ATTACH: u8 = 0x12;
const FLOW: u8 = 0x13;
const TRANSFER: u8 = 0x14;
const SOURCE: u8 = 0x28;
const TARGET: u8 = 0x29;

const NULL: &[u8] = b"\x40";
const TRUE: &[u8] = b"\x41";
const ZERO: &[u8] = b"\x43";
const HUNDRED: &[u8] = b"\x52\x64";

fn string(text: &str) -> Vec<u8> {
    [&[0xa1, text.len() as u8], text.as_bytes()].concat()
}

/// A described list of fewer than 255 bytes.
fn described(code: u8, fields: &[&[u8]]) -> Vec<u8> {
    let (bytes, count) = (fields.concat(), fields.len() as u8);
    let head = [0, 0x53, code, 0xc0, bytes.len() as u8 + 1, count];
    [&head, bytes.as_slice()].concat()
}

fn frame(code: u8, fields: &[&[u8]]) -> Vec<u8> {
    let body = described(code, fields);
    let size = (body.len() as u32 + 8).to_be_bytes();
    [&size, &[2, 0, 0, 0], body.as_slice()].concat()
}

/// The next `count` messages of a queue, in hexadecimal.
pub fn consume(port: u16, queue: &str, count: usize) -> Value {
    let name = string("golden");
    let (source, target) = (described(SOURCE, &[&string(queue)]), described(TARGET, &[]));
    let opening = [
        b"AMQP\0\x01\0\0".to_vec(),
        frame(OPEN, &[&name]),
        frame(BEGIN, &[NULL, ZERO, HUNDRED, HUNDRED]),
        frame(ATTACH, &[&name, ZERO, TRUE, NULL, NULL, &source, &target]),
        frame(FLOW, &[NULL, HUNDRED, ZERO, HUNDRED, ZERO, NULL, HUNDRED]),
    ];
    let mut socket = super::connect(port);
    socket.write_all(&opening.concat()).expect("sent");
    let mut header = [0; 8];
    socket.read_exact(&mut header).expect("a protocol header");
    assert_eq!(header[..], opening[0]);
    (0..count).map(|_| hex(&message(&mut socket))).collect()
}

/// The payloads of the transfers of the next delivery.
fn message(socket: &mut TcpStream) -> Vec<u8> {
    let mut message = Vec::new();
    loop {
        let mut head = [0; 8];
        socket.read_exact(&mut head).expect("a frame");
        let size = u32::from_be_bytes([head[0], head[1], head[2], head[3]]);
        let mut body = vec![0; size as usize - head.len()];
        socket.read_exact(&mut body).expect("its body");
        if let Some(list) = body.strip_prefix(&[0, 0x53, TRANSFER]) {
            let (performative, payload) = list.split_at(length(list));
            message.extend(payload);
            if !has_more(performative) {
                return message;
            }
        }
    }
}

/// The length of the encoded value at the start of `bytes` (AMQP 1.0, 1.2).
fn length(bytes: &[u8]) -> usize {
    match bytes[0] >> 4 {
        4 => 1,
        fixed @ 5..=9 => 1 + (1 << (fixed - 5)),
        0xa | 0xc | 0xe => 2 + usize::from(bytes[1]),
        _ => 5 + u32::from_be_bytes([bytes[1], bytes[2], bytes[3], bytes[4]]) as usize,
    }
}

/// Whether `more`, the sixth field of a transfer, is set.
fn has_more(list: &[u8]) -> bool {
    let mut fields = &list[if list[0] == 0xc0 { 3 } else { 9 }..];
    for _ in 0..5 {
        if !fields.is_empty() {
            fields = &fields[length(fields)..];
        }
    }
    fields.starts_with(TRUE) || fields.starts_with(b"\x56\x01")
}
