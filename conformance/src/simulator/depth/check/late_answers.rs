// SPDX-License-Identifier: Apache-2.0
//! Checks fencing: once another broker is active, the former one sends its clients no confirmation and no message.

use super::Violation;
use crate::simulator::depth::{amqp, core};
use crate::simulator::hosts::acceptors::Protocol;

/// Checks that a node which delivers to an AMQP client is still active.
///
/// # Errors
/// It does not serve any more.
pub fn on_delivery(is_late: bool) -> Result<(), Violation> {
    let what = "another broker serves, and this one delivers";
    match is_late {
        true => Err(Violation::new("late_answers", what.to_owned())),
        false => Ok(()),
    }
}

/// Checks the bytes that a superseded broker sends to a client.
///
/// # Errors
/// It is an answer, or a message.
pub fn on_bytes(protocol: Protocol, bytes: &[u8]) -> Result<(), Violation> {
    /// The Core packet types that confirm or deliver: null response, message, large message. Packet confirmations for
    /// earlier commands are still allowed.
    const CORE: [u8; 3] = [21, 75, 76];
    /// The reattach response. What follows it is a replay of earlier packets, which the client may have missed.
    const REATTACHED: u8 = 33;
    let first = bytes.first().copied().unwrap_or_default();
    let is_answer = match protocol {
        Protocol::Stomp => {
            let commands: [&[u8]; 3] = [b"CONNECTED", b"MESSAGE", b"RECEIPT"];
            commands.iter().any(|command| bytes.starts_with(command))
        }
        // A CONNACK that refuses, DISCONNECT and PINGRESP are none.
        Protocol::Mqtt if first == 0x20 => bytes.get(3) == Some(&0),
        Protocol::Mqtt => first != 0 && !matches!(first >> 4, 13 | 14),
        Protocol::Core => core::frames(bytes)
            .map_while(|(kind, _)| (kind != REATTACHED).then_some(kind))
            .any(|kind| CORE.contains(&kind)),
        Protocol::Amqp => amqp::is_answer(bytes),
        Protocol::OpenWire => unreachable!("no depth run has an OpenWire workload"),
    };
    if !is_answer {
        return Ok(());
    }
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(40)]);
    let what = format!("another broker serves, and this one says {start:?}");
    Err(Violation::new("late_answers", what))
}
