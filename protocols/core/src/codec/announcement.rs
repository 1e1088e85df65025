// SPDX-License-Identifier: Apache-2.0
//! The UDP datagram by which a broker announces itself to discovery groups.

use bytes::{Bytes, BytesMut};

use super::field::{Field, Reader, Writer, body};
use super::{Malformed, TransportConfiguration, Version};

body! {
    /// The datagram that a `<broadcast-group>` sends periodically.
    Announcement {
        /// The sender's node id. Receivers keep the latest announcement of each node.
        node_id: String,
        /// Unique to one run of the sender. Two values for one node id indicate a misconfiguration.
        run: String,
        /// The connectors by which the sender is reached.
        connectors: Vec<TransportConfiguration>,
    }
}

impl Announcement {
    /// Encodes the whole datagram.
    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        self.write(&mut Writer {
            out: &mut out,
            version: Version::NEWEST,
            splice_from: usize::MAX,
            splice: None,
        });
        out.freeze()
    }

    /// Decodes a datagram.
    ///
    /// # Errors
    /// The datagram is not an announcement.
    pub fn decode(datagram: &Bytes) -> Result<Self, Malformed> {
        Reader::new(datagram, Version::NEWEST, 1).read()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_has_the_layout_of_artemis_and_round_trips() {
        let announcement = Announcement {
            node_id: "n".to_owned(),
            run: "r".to_owned(),
            connectors: vec![TransportConfiguration::tcp("c", "h", 1)],
        };
        let datagram = announcement.encode();
        // Two short Java strings with two bytes per character, then the connector count.
        assert_eq!(datagram[..16], *b"\0\0\0\x01\0n\0\0\0\x01\0r\0\0\0\x01");
        assert_eq!(Announcement::decode(&datagram), Ok(announcement));
        for length in 0..datagram.len() {
            assert!(Announcement::decode(&datagram.slice(..length)).is_err());
        }
    }
}
