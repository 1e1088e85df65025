// SPDX-License-Identifier: Apache-2.0
//! A session's channel: the packet counters and the resend cache that let the session be reattached over another connection
//! without losing or repeating a packet.
//!
//! Both ends number the packets that they receive from 0 on, and send PACKETS_CONFIRMED after each confirmation window of
//! bytes. Unconfirmed packets are kept for resending.

use std::collections::VecDeque;
use std::fmt;

use bytes::{Bytes, BytesMut};

use crate::codec::{Packet, Splice, Version, channel};

/// The last packet number before any packet has arrived.
const NONE: i32 = -1;

/// An encoded frame in up to three pieces, so that a large body is not copied.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SentFrame {
    /// The whole frame, or the part before the body.
    pub before: Bytes,
    /// A body that was not copied.
    pub body: Bytes,
    /// The part after the body.
    pub behind: Bytes,
}

impl SentFrame {
    /// Encodes a packet for a peer of that version. A body of at least `splice_from` bytes is not copied. The frame takes its
    /// memory from the spare capacity of `buffer`.
    pub fn of(
        packet: &Packet,
        channel: i64,
        version: Version,
        splice_from: usize,
        buffer: &mut BytesMut,
    ) -> Self {
        let start = buffer.len();
        let splice = packet.encode_around(channel, version, splice_from, buffer);
        let mut frame = buffer.split_off(start).freeze();
        match splice {
            Some(Splice { at, body }) => Self {
                before: frame.split_to(at - start),
                body,
                behind: frame,
            },
            None => Self {
                before: frame,
                ..Self::default()
            },
        }
    }

    /// The size of the frame, in bytes.
    pub fn size(&self) -> usize {
        self.before.len() + self.body.len() + self.behind.len()
    }

    /// Its pieces in order; none is empty.
    pub fn pieces(&self) -> impl Iterator<Item = &Bytes> {
        [&self.before, &self.body, &self.behind]
            .into_iter()
            .filter(|piece| !piece.is_empty())
    }
}

/// The peer has confirmed packets that were never sent, or needs packets that are no longer in the resend cache.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct OutOfStep {
    /// The packet number that the peer gave.
    pub command: i32,
    /// The number of the first packet in the resend cache.
    pub first_kept: i32,
    /// The number of packets in the resend cache.
    pub kept: usize,
}

impl fmt::Display for OutOfStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the peer confirmed packet {}, but the resend cache holds {} packets from number {} on",
            self.command, self.kept, self.first_kept
        )
    }
}

impl std::error::Error for OutOfStep {}

/// The packet counters and the resend cache of one session. It outlives the connection.
///
/// The owner calls [`Channel::received`] after processing a packet and before responding, and [`Channel::sent`] for every
/// packet that it sends. A session without a confirmation window counts and keeps nothing.
///
/// Artemis does not count a request that it answered with EXCEPTION. It is then one behind its client, which resends a packet
/// that was processed. Here every packet counts.
///
/// *Invariants*: numbers wrap around after 2³¹ packets, as Java's do; the kept frames have consecutive numbers and end with the
/// last one sent.
#[derive(Clone, Debug)]
pub struct Channel {
    id: i64,
    /// The confirmation window, in bytes; `None`: packets are never confirmed.
    window: Option<usize>,
    last_received: i32,
    /// The bytes received since the last confirmation. Reattachment does not reset it.
    received_bytes: usize,
    /// Something was received that is not confirmed.
    unconfirmed_received: bool,
    first_kept: i32,
    kept: VecDeque<SentFrame>,
    kept_bytes: usize,
    /// There is no connection, so packets are only added to the resend cache.
    is_detached: bool,
}

impl Channel {
    /// The channel that a client chose for a session, with its confirmation window in bytes (−1: none). `None`: the id is
    /// reserved.
    pub fn new(id: i64, confirmation_window: i32) -> Option<Self> {
        (id >= channel::FIRST_OF_SESSIONS).then(|| Self {
            id,
            window: usize::try_from(confirmation_window).ok(),
            last_received: NONE,
            received_bytes: 0,
            unconfirmed_received: false,
            first_kept: 0,
            kept: VecDeque::new(),
            kept_bytes: 0,
            is_detached: false,
        })
    }

    /// The channel id.
    pub const fn id(&self) -> i64 {
        self.id
    }

    /// Whether the session can be reattached over another connection.
    pub const fn is_resumable(&self) -> bool {
        self.window.is_some()
    }

    /// Counts a processed packet whose frame had `size` bytes. Returns the number to confirm if the window is full. That
    /// confirmation is sent before the response.
    pub fn received(&mut self, packet: &Packet, size: usize) -> Option<i32> {
        is_confirmable(packet).then(|| self.processed(size))?
    }

    /// Like [`Channel::received`], for a packet that is known to be [confirmable](is_confirmable).
    pub fn processed(&mut self, size: usize) -> Option<i32> {
        let window = self.window?;
        self.last_received = self.last_received.wrapping_add(1);
        self.received_bytes = self.received_bytes.saturating_add(size);
        self.unconfirmed_received = true;
        if self.received_bytes < window {
            return None;
        }
        self.confirm()
    }

    /// The number to confirm regardless of the window, if any packet is unconfirmed. For use after a PING and before closing.
    pub fn flush(&mut self) -> Option<i32> {
        if self.unconfirmed_received {
            self.confirm()
        } else {
            None
        }
    }

    fn confirm(&mut self) -> Option<i32> {
        self.received_bytes = 0;
        self.unconfirmed_received = false;
        Some(self.last_received)
    }

    /// The number of the last packet received; −1: none.
    pub const fn last_received(&self) -> i32 {
        self.last_received
    }

    /// Adds a sent packet to the resend cache, if it is confirmable.
    pub fn sent(&mut self, packet: &Packet, frame: SentFrame) {
        if self.is_resumable() && is_confirmable(packet) {
            self.kept_bytes += frame.size();
            self.kept.push_back(frame);
        }
    }

    /// The connection is lost, and the session waits to be reattached.
    pub const fn detach(&mut self) {
        self.is_detached = true;
    }

    /// Whether the session waits to be reattached.
    pub const fn is_detached(&self) -> bool {
        self.is_detached
    }

    /// The size of the resend cache, in bytes. The caller enforces a limit.
    pub const fn kept_bytes(&self) -> usize {
        self.kept_bytes
    }

    /// Drops the packets up to number `command`, which the peer has received, from the resend cache.
    ///
    /// # Errors
    /// That packet was never sent. The channel is unchanged.
    pub fn confirmed(&mut self, command: i32) -> Result<(), OutOfStep> {
        if !self.is_resumable() {
            return Ok(());
        }
        let count = command.wrapping_sub(self.first_kept).wrapping_add(1);
        // That number was confirmed before.
        if count <= 0 {
            return Ok(());
        }
        let count = usize::try_from(count).unwrap_or(usize::MAX);
        if count > self.kept.len() {
            return Err(self.out_of_step(command));
        }
        let gone: usize = self.kept.drain(..count).map(|frame| frame.size()).sum();
        self.kept_bytes -= gone;
        self.first_kept = command.wrapping_add(1);
        Ok(())
    }

    /// Reattaches the channel to a peer that has received the packets up to number `command`. Returns the frames to resend, in
    /// order.
    ///
    /// # Errors
    /// The peer needs a packet that is no longer kept, or names one that was never sent. The session cannot be reattached.
    pub fn resume(&mut self, command: i32) -> Result<impl Iterator<Item = &SentFrame>, OutOfStep> {
        let missing = self.first_kept.wrapping_sub(command.wrapping_add(1));
        if !self.is_resumable() || missing > 0 {
            return Err(self.out_of_step(command));
        }
        self.confirmed(command)?;
        self.is_detached = false;
        Ok(self.kept.iter())
    }

    fn out_of_step(&self, command: i32) -> OutOfStep {
        OutOfStep {
            command,
            first_kept: self.first_kept,
            kept: self.kept.len(),
        }
    }
}

/// Whether a packet is numbered and confirmed. Packets about the connection are not, and neither is unconfirmed metadata, which
/// a client resends by itself.
pub fn is_confirmable(packet: &Packet) -> bool {
    match packet {
        Packet::AddMetadataConfirmed(metadata) => metadata.requires_confirmation,
        Packet::Ping(_)
        | Packet::PacketsConfirmed(_)
        | Packet::Disconnect(_)
        | Packet::DisconnectV2(_)
        | Packet::DisconnectV3(_)
        | Packet::CreateSession(_)
        | Packet::CreateSessionResponse(_)
        | Packet::ReattachSession(_)
        | Packet::ReattachSessionResponse(_)
        | Packet::AddMetadata(_) => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::packet::connection::{NullResponse, Ping};
    use crate::codec::packet::consumer::ReceiveContinuation;

    fn answer() -> Packet {
        Packet::NullResponse(NullResponse::to(None))
    }

    fn frame(byte: u8) -> SentFrame {
        SentFrame {
            before: Bytes::from(vec![byte; 10]),
            ..SentFrame::default()
        }
    }

    fn first_bytes<'a>(frames: impl Iterator<Item = &'a SentFrame>) -> Vec<u8> {
        frames.map(|frame| frame.before[0]).collect()
    }

    #[test]
    fn a_frame_in_pieces_is_the_same_frame() {
        let part = Packet::ReceiveContinuation(ReceiveContinuation {
            body: Bytes::from(vec![7; 100]),
            continues: true,
            consumer_id: 3,
        });
        let mut buffer = BytesMut::with_capacity(1000);
        let version = Version::NEWEST;
        let whole = SentFrame::of(&part, 10, version, usize::MAX, &mut buffer);
        let pieces = SentFrame::of(&part, 10, version, 100, &mut buffer);
        assert_eq!((whole.pieces().count(), pieces.pieces().count()), (1, 3));
        assert_eq!(whole.size(), pieces.size());
        let joined: Vec<u8> = pieces.pieces().flatten().copied().collect();
        assert_eq!(joined, whole.before);
        assert!(buffer.is_empty());
    }

    #[test]
    fn channels_below_ten_are_not_for_sessions() {
        assert!(Channel::new(9, -1).is_none() && Channel::new(-1, -1).is_none());
        assert_eq!(Channel::new(10, -1).map(|channel| channel.id()), Some(10));
    }

    #[test]
    fn confirmed_packets_are_dropped_and_the_rest_are_resent() {
        let mut channel = Channel::new(10, 100).expect("a channel for sessions");
        (0..5).for_each(|n| channel.sent(&answer(), frame(n)));
        channel.sent(&Packet::Ping(Ping { connection_ttl: 1 }), frame(9));
        assert_eq!(channel.kept_bytes(), 50);
        assert_eq!(channel.confirmed(1), Ok(()));
        assert_eq!(channel.confirmed(0), Ok(()), "confirmed before");
        assert_eq!(channel.kept_bytes(), 30);
        let again = channel.resume(2).map(first_bytes);
        assert_eq!(again, Ok(vec![3, 4]));
        let again = channel.resume(4).map(first_bytes);
        assert_eq!(again, Ok(vec![]));
        assert_eq!(channel.kept_bytes(), 0);
    }

    #[test]
    fn confirming_an_unsent_packet_or_resuming_before_a_dropped_one_fails() {
        let mut channel = Channel::new(10, 100).expect("a channel for sessions");
        (0..3).for_each(|n| channel.sent(&answer(), frame(n)));
        assert!(channel.confirmed(3).is_err() && channel.resume(3).is_err());
        assert_eq!(channel.kept_bytes(), 30, "nothing has changed");
        channel.confirmed(1).expect("sent");
        assert!(channel.resume(0).is_err(), "packet 1 is gone");
        assert_eq!(channel.resume(1).map(first_bytes), Ok(vec![2]));
    }

    #[test]
    fn a_session_without_a_window_counts_nothing() {
        let mut channel = Channel::new(10, -1).expect("a channel for sessions");
        channel.sent(&answer(), frame(1));
        assert_eq!(channel.kept_bytes(), 0);
        assert_eq!(channel.received(&answer(), 1 << 30), None);
        assert_eq!((channel.flush(), channel.last_received()), (None, -1));
        assert!(channel.resume(-1).is_err());
        assert_eq!(channel.confirmed(7), Ok(()));
    }

    #[test]
    fn numbers_wrap_around() {
        let mut channel = Channel::new(10, 1000).expect("a channel for sessions");
        channel.last_received = i32::MAX - 1;
        channel.first_kept = i32::MAX;
        assert_eq!(channel.received(&answer(), 10), None);
        assert_eq!(channel.received(&answer(), 10), None);
        assert_eq!(channel.flush(), Some(i32::MIN));
        (0..3).for_each(|n| channel.sent(&answer(), frame(n)));
        assert_eq!(channel.confirmed(i32::MIN), Ok(()));
        assert_eq!(channel.resume(i32::MIN).map(first_bytes), Ok(vec![2]));
        assert!(channel.resume(i32::MIN + 2).is_err());
    }
}
