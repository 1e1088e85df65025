// SPDX-License-Identifier: Apache-2.0
//! The Wrap tokens of an established context [RFC 4121 4.2.6.2]. SASL needs one in each direction.

use subtle::ConstantTimeEq;

use super::crypto::Key;

const HEADER: usize = 16;
const SENT_BY_ACCEPTOR: u8 = 1;
const SEALED: u8 = 2;
const ACCEPTOR_SUBKEY: u8 = 4;
/// Key usage numbers [RFC 4121 2].
const ACCEPTOR_USAGE: u32 = 22;
pub(super) const INITIATOR_USAGE: u32 = 24;

/// What protects the messages of a context.
#[derive(Debug)]
pub(super) struct Protection {
    pub key: Key,
    /// The service has chosen the key.
    pub is_acceptor_subkey: bool,
    /// The sequence number of the service's first message.
    pub own_sequence: u32,
    /// That of the client's.
    pub peer_sequence: u32,
}

impl Protection {
    /// The service's first message, with a checksum and without encryption.
    pub fn wrap(&self, data: &[u8]) -> Vec<u8> {
        let mut header = header(self.key_flag() | SENT_BY_ACCEPTOR, self.own_sequence.into());
        let checksum = self.key.checksum(ACCEPTOR_USAGE, &[data, &header]);
        header[5] = checksum.len() as u8;
        [&header, data, &checksum].concat()
    }

    /// The data of the client's first message; `None` if it is anything else.
    pub fn unwrap(&self, token: &[u8]) -> Option<Vec<u8>> {
        let (sent, body) = token.split_first_chunk::<HEADER>()?;
        let number = |at: usize| usize::from(u16::from_be_bytes([sent[at], sent[at + 1]]));
        let (flags, extra, rotation) = (sent[2], number(4), number(6));
        let sequence = u64::from_be_bytes(*sent.last_chunk()?);
        let mut header = header(flags, sequence);
        let is_expected = sent[..4] == header[..4]
            && flags & (SENT_BY_ACCEPTOR | ACCEPTOR_SUBKEY) == self.key_flag()
            // Some clients extend the sign of their 32 bits.
            && sequence as u32 == self.peer_sequence;
        if !is_expected {
            return None;
        }
        let mut body = body.to_vec();
        let rotation = rotation.checked_rem(body.len())?;
        body.rotate_left(rotation);
        if flags & SEALED != 0 {
            header[4..6].copy_from_slice(&sent[4..6]);
            let plain = self.key.decrypt(INITIATOR_USAGE, &body)?;
            let padded = plain.strip_suffix(&header)?;
            return Some(padded[..padded.len().checked_sub(extra)?].to_vec());
        }
        let (data, checksum) = body.split_at(body.len().checked_sub(extra)?);
        let expected = self.key.checksum(INITIATOR_USAGE, &[data, &header]);
        bool::from(expected.ct_eq(checksum)).then(|| data.to_vec())
    }

    fn key_flag(&self) -> u8 {
        match self.is_acceptor_subkey {
            true => ACCEPTOR_SUBKEY,
            false => 0,
        }
    }
}

/// A header as it is protected: without its two counts.
pub(super) fn header(flags: u8, sequence: u64) -> [u8; HEADER] {
    let mut header = [5, 4, flags, 0xFF, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    header[8..].copy_from_slice(&sequence.to_be_bytes());
    header
}
