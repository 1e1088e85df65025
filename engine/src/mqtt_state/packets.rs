// SPDX-License-Identifier: Apache-2.0
//! The packet ids of a client session that are in use, in both directions (MQTT 5.0, 4.3 and 4.9).

use hind_model::id::PacketId;
use hind_model::ordered::OrderedMap;
use rustc_hash::FxHashMap;

use crate::id_map::IdMap;
use crate::journal::record::Flight;

/// Packet ids in use.
///
/// *Invariants*: an outbound id is in `sent` or in `received`, not in both; `open` counts those that were sent on the
/// current connection, which is what its Receive Maximum limits.
#[derive(Debug, Default)]
pub struct Packets {
    /// Ids are assigned and acknowledged in order, which a hash table would turn into a cache miss each.
    sent: IdMap<PacketId, Sent>,
    received: FxHashMap<PacketId, Received>,
    /// Each with whether its message has come since the ids were restored, as they are for each connection.
    inbound: OrderedMap<PacketId, bool>,
    /// In a cluster, the checksums of the inbound messages that this broker has taken since its start.
    checksums: OrderedMap<PacketId, u32>,
    /// The last id assigned.
    last: u16,
    /// The number of PUBRECs so far, which orders `received`.
    receipts: u64,
    open: u32,
    /// The client's Receive Maximum.
    window: u16,
}

/// An outbound message that waits for PUBACK or PUBREC.
#[derive(Clone, Copy, Debug)]
struct Sent {
    flight: Flight,
    /// Whether it was sent on the current connection.
    now: bool,
}

/// An outbound QoS 2 message that waits for PUBCOMP.
#[derive(Clone, Copy, Debug)]
struct Received {
    /// The sequence number of its PUBREC.
    order: u64,
    now: bool,
}

impl Packets {
    /// Restores the ids from a record. None counts as sent on the current connection.
    pub fn restore(
        &mut self,
        sent: &[(PacketId, Flight)],
        received: &[PacketId],
        inbound: &[PacketId],
    ) {
        let window = self.window;
        *self = Self {
            window,
            last: self.last,
            checksums: std::mem::take(&mut self.checksums),
            ..Self::default()
        };
        for (packet, flight) in sent {
            self.put(*packet, *flight);
        }
        received
            .iter()
            .for_each(|packet| self.put_received(*packet));
        self.inbound.extend(inbound.iter().map(|it| (*it, false)));
    }

    /// Starts a connection whose Receive Maximum is `window`.
    pub fn resume(&mut self, window: u16) {
        debug_assert_eq!(self.open, 0, "the previous connection was suspended");
        self.window = window;
    }

    /// Ends the connection. The ids stay in use, but no longer count against a Receive Maximum.
    pub fn suspend(&mut self) {
        self.open = 0;
        self.sent.values_mut().for_each(|sent| sent.now = false);
        let received = self.received.values_mut();
        received.for_each(|received| received.now = false);
        self.sent.shrink_to_fit();
        self.received.shrink_to_fit();
    }

    /// Whether a message may be sent under a new packet id.
    pub fn has_room(&self) -> bool {
        self.has_open_room() && self.sent.len() + self.received.len() < 0xffff
    }

    /// Whether the Receive Maximum allows another message that already has an id.
    pub fn has_open_room(&self) -> bool {
        self.open < u32::from(self.window)
    }

    /// Assigns a free packet id to an outbound message. Panics unless [`Self::has_room`].
    pub fn assign(&mut self, flight: Flight) -> PacketId {
        assert!(self.has_room(), "no packet id is available");
        loop {
            self.last = self.last.checked_add(1).unwrap_or(1);
            let packet = PacketId(self.last);
            if !self.sent.contains_key(packet) && !self.received.contains_key(&packet) {
                self.sent.insert(packet, Sent { flight, now: true });
                self.open += 1;
                return packet;
            }
        }
    }

    /// Assigns the next ids from behind this one.
    pub(crate) fn continue_after(&mut self, last: u16) {
        self.last = last;
    }

    /// Counts a message as sent again on the current connection.
    pub fn resend(&mut self, packet: PacketId) {
        if let Some(sent) = self.sent.get_mut(packet).filter(|sent| !sent.now) {
            sent.now = true;
            self.open += 1;
        }
    }

    /// Records an in-flight message under its id, unless it is known already.
    pub fn put(&mut self, packet: PacketId, flight: Flight) {
        let sent = self.sent.get(packet);
        if sent.is_none_or(|sent| sent.flight != flight) {
            self.completed(packet);
            self.sent.insert(packet, Sent { flight, now: false });
            self.last = packet.0;
        }
    }

    /// The in-flight message with this packet id.
    pub fn flight(&self, packet: PacketId) -> Option<Flight> {
        self.sent.get(packet).map(|sent| sent.flight)
    }

    /// Whether the id is between PUBREC and PUBCOMP.
    pub fn is_received(&self, packet: PacketId) -> bool {
        self.received.contains_key(&packet)
    }

    /// Records a PUBREC. The id stays in use.
    pub fn received(&mut self, packet: PacketId) {
        let now = self.sent.remove(packet).is_some_and(|sent| sent.now);
        self.put_received(packet);
        if let Some(received) = self.received.get_mut(&packet) {
            received.now = now;
        }
    }

    fn put_received(&mut self, packet: PacketId) {
        self.receipts += 1;
        let order = self.receipts;
        self.received
            .entry(packet)
            .or_insert(Received { order, now: false });
    }

    /// Frees an outbound id in any state.
    pub fn completed(&mut self, packet: PacketId) {
        let sent = self.sent.remove(packet).is_some_and(|sent| sent.now);
        let received = self.received.remove(&packet);
        if sent || received.is_some_and(|received| received.now) {
            self.open -= 1;
        }
    }

    /// The in-flight messages, ordered by packet id.
    pub fn all_sent(&self) -> Vec<(PacketId, Flight)> {
        let sent = self.sent.iter();
        sent.map(|(packet, sent)| (packet, sent.flight)).collect()
    }

    /// The messages that were sent on the current connection, and wait for PUBACK or PUBREC.
    pub(crate) fn unacknowledged(&self) -> impl Iterator<Item = Flight> {
        self.sent.values().filter(|it| it.now).map(|it| it.flight)
    }

    /// The in-flight messages that have not been sent on the current connection.
    pub(crate) fn suspended(&self) -> impl Iterator<Item = (PacketId, Flight)> {
        let sent = self.sent.iter().filter(|(_, it)| !it.now);
        sent.map(|(packet, it)| (packet, it.flight))
    }

    /// The ids that wait for PUBCOMP, in the order of their PUBRECs.
    pub fn all_received(&self) -> Vec<PacketId> {
        let received = self.received.iter();
        let mut all: Vec<_> = received
            .map(|(packet, received)| (received.order, *packet))
            .collect();
        all.sort_unstable();
        all.into_iter().map(|(_, packet)| packet).collect()
    }

    /// Ids of QoS 2 messages from the client that it has not released.
    pub fn all_inbound(&self) -> Vec<PacketId> {
        self.inbound.keys().copied().collect()
    }

    /// Those of [`Self::all_inbound`] whose messages have come before the current connection.
    pub(crate) fn earlier_inbound(&self) -> Vec<PacketId> {
        let earlier = self.inbound.iter().filter(|(_, is_new)| !**is_new);
        earlier.map(|(packet, _)| *packet).collect()
    }

    /// Whether the client has sent a message under that id and not released it.
    pub fn is_inbound(&self, packet: PacketId) -> bool {
        self.inbound.contains_key(&packet)
    }

    /// Records an inbound QoS 2 message.
    pub fn taken(&mut self, packet: PacketId) {
        self.inbound.insert(packet, true);
    }

    /// Notes the checksum of an inbound message. Returns whether an earlier connection has sent another message under its id.
    pub(crate) fn replace_checksum(&mut self, packet: PacketId, checksum: u32) -> bool {
        self.checksums
            .insert(packet, checksum)
            .is_some_and(|it| it != checksum)
            && self.inbound.get(&packet) == Some(&false)
    }

    /// The inbound ids whose messages have no known checksum.
    pub(crate) fn without_checksum(&self) -> impl Iterator<Item = PacketId> {
        self.inbound
            .keys()
            .copied()
            .filter(|it| !self.checksums.contains_key(it))
    }

    /// Records the PUBREL of an inbound message.
    pub fn released(&mut self, packet: PacketId) {
        self.inbound.remove(&packet);
        self.checksums.remove(&packet);
    }

    /// Checks the invariants.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        let both = |packet: PacketId| self.received.contains_key(&packet);
        assert!(
            !self.sent.keys().any(both),
            "a packet id is both sent and received"
        );
        let sent = self.sent.values().filter(|sent| sent.now).count();
        let received = self.received.values().filter(|received| received.now);
        assert_eq!(self.open as usize, sent + received.count(), "open packets");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hind_model::id::{MessageId, QueueId};
    use hind_model::message::Qos;

    fn flight(message: u64) -> Flight {
        Flight {
            queue: QueueId(1),
            message: MessageId(message),
            qos: Qos::ExactlyOnce,
            place: None,
        }
    }

    #[test]
    fn ids_go_round_and_pass_over_those_in_use() {
        let mut packets = Packets::default();
        packets.resume(3);
        packets.last = 65_533;
        packets.put(PacketId(1), flight(9));
        packets.last = 65_533;
        let ids: Vec<u16> = (0..3).map(|n| packets.assign(flight(n)).0).collect();
        assert_eq!(ids, [65_534, 65_535, 2]);
        assert!(!packets.has_room());
        packets.completed(PacketId(2));
        assert_eq!(packets.assign(flight(4)), PacketId(3));
        packets.check();
    }

    #[test]
    fn a_received_message_is_open_until_it_is_completed_or_the_connection_goes() {
        let mut packets = Packets::default();
        packets.resume(1);
        let first = packets.assign(flight(1));
        packets.received(first);
        assert!(packets.is_received(first) && !packets.has_room());
        packets.suspend();
        packets.resume(1);
        assert_eq!(packets.all_received(), [first]);
        assert!(packets.has_room());
        let second = packets.assign(flight(2));
        assert_ne!(first, second);
        packets.completed(first);
        assert!(!packets.has_room());
        packets.completed(second);
        assert!(packets.has_room());
        packets.check();
    }

    #[test]
    fn what_is_sent_again_counts_once() {
        let mut packets = Packets::default();
        packets.restore(&[(PacketId(7), flight(1))], &[PacketId(3)], &[PacketId(5)]);
        packets.resume(1);
        packets.resend(PacketId(7));
        packets.resend(PacketId(7));
        packets.check();
        assert!(!packets.has_room());
        assert_eq!(packets.flight(PacketId(7)), Some(flight(1)));
        assert_eq!(packets.all_inbound(), [PacketId(5)]);
    }
}
