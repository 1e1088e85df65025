// SPDX-License-Identifier: Apache-2.0
//! A slow line with unlimited buffers, and the two ends of a link over it.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::BytesMut;
use hind_ha::peer::Message;
use hind_ha::peer::transport::{Receiver, Sender};
use hind_model::time::Instant;

/// The time that [`Line::step`] takes, in ms.
pub(crate) const STEP: u64 = 10;

#[derive(Default)]
struct End {
    sender: Sender,
    receiver: Receiver,
    /// The bytes on their way to this end: those that wait for the line, and those on it, by step.
    queued: BytesMut,
    travelling: VecDeque<BytesMut>,
    input: BytesMut,
}

pub(crate) struct Line {
    ends: [End; 2],
    now: Instant,
    pub(crate) bytes_per_second: u64,
    /// Of one direction, in ms.
    latency: u64,
    /// The bytes that have passed, in both directions.
    pub(crate) carried: u64,
}

impl Line {
    pub(crate) fn new(bytes_per_second: u64, latency: u64) -> Self {
        Self {
            ends: Default::default(),
            now: Instant::default(),
            bytes_per_second,
            latency,
            carried: 0,
        }
    }

    pub(crate) fn sender(&mut self, side: usize) -> &mut Sender {
        &mut self.ends[side].sender
    }

    /// Loses everything that is in flight, and begins a new link.
    pub(crate) fn cut(&mut self) {
        self.ends = Default::default();
    }

    /// Returns the messages that arrive at each end.
    pub(crate) fn step(&mut self) -> [Vec<Message>; 2] {
        self.now = self.now.after(Duration::from_millis(STEP));
        [0, 1].map(|side| {
            let [first, second] = &mut self.ends;
            let (to, from) = match side {
                0 => (first, second),
                _ => (second, first),
            };
            let mut send = |piece: bytes::Bytes| to.queued.extend_from_slice(&piece);
            while from.sender.pop(self.now, &mut send) {}
            let most = (self.bytes_per_second * STEP / 1_000).min(to.queued.len() as u64);
            self.carried += most;
            to.travelling.push_back(to.queued.split_to(most as usize));
            if to.travelling.len() as u64 > self.latency / STEP {
                let arrived = to.travelling.pop_front().expect("just added");
                to.input.extend_from_slice(&arrived);
            }
            let next = || to.receiver.decode(&mut to.input).expect("valid frames");
            let messages = std::iter::from_fn(next).collect();
            to.sender.on_feedback(self.now, to.receiver.feedback());
            messages
        })
    }
}
