// SPDX-License-Identifier: Apache-2.0
//! Ports for brokers that must know their port before they start, or keep it across a restart.

use std::net::TcpStream;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering};

/// Below the ephemeral ports. The system would give one of those to any other socket while the broker does not listen.
const PORTS: Range<u32> = 20_000..32_000;
/// How far apart two test processes with consecutive ids begin.
const STRIDE: u32 = 200;

static TAKEN: AtomicU32 = AtomicU32::new(0);

/// Ports that are free, and that no other test of this process gets.
pub fn free_ports<const COUNT: usize>() -> [u16; COUNT] {
    let first = std::process::id().wrapping_mul(STRIDE);
    let count = PORTS.end - PORTS.start;
    let next = |_| {
        let number = first.wrapping_add(TAKEN.fetch_add(1, Ordering::Relaxed));
        u16::try_from(PORTS.start + number % count).expect("a port")
    };
    // A listener for a trial could live on in a child process that another test is starting.
    let is_free = |port: &u16| TcpStream::connect(("127.0.0.1", *port)).is_err();
    [(); COUNT].map(|()| (0..count).map(next).find(is_free).expect("a free port"))
}
