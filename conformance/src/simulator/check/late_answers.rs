// SPDX-License-Identifier: Apache-2.0
//! Of two brokers one answers: as soon as another one serves, clients hear from the old one only that they are to go.

use super::Violation;
use crate::simulator::node::Speaks;
use crate::simulator::{amqp, core};

/// A node gives a message to a client of AMQP.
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

/// A broker that does not serve any more says something to a client.
///
/// # Errors
/// It is an answer, or a message.
pub fn on_bytes(speaks: Speaks, bytes: &[u8]) -> Result<(), Violation> {
    /// Types of packets by which a broker of Core answers or delivers: null response, message, large message. What was done
    /// before may be confirmed still.
    const CORE: [u8; 3] = [21, 75, 76];
    /// Behind this one stands what was said before: the client comes back over another link, and may have missed it.
    const REATTACHED: u8 = 33;
    let first = bytes.first().copied().unwrap_or_default();
    let is_answer = match speaks {
        Speaks::Stomp => {
            let commands: [&[u8]; 3] = [b"CONNECTED", b"MESSAGE", b"RECEIPT"];
            commands.iter().any(|command| bytes.starts_with(command))
        }
        // A CONNACK that refuses, DISCONNECT and PINGRESP are none.
        Speaks::Mqtt if first == 0x20 => bytes.get(3) == Some(&0),
        Speaks::Mqtt => first != 0 && !matches!(first >> 4, 13 | 14),
        Speaks::Core => core::frames(bytes)
            .map_while(|(kind, _)| (kind != REATTACHED).then_some(kind))
            .any(|kind| CORE.contains(&kind)),
        Speaks::Amqp => amqp::is_answer(bytes),
    };
    if !is_answer {
        return Ok(());
    }
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(40)]);
    let what = format!("another broker serves, and this one says {start:?}");
    Err(Violation::new("late_answers", what))
}
