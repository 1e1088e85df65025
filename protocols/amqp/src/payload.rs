// SPDX-License-Identifier: Apache-2.0
//! The bytes of a frame, borrowed from the input buffer.

use std::ops::Deref;

use bytes::Bytes;

/// Bytes of the frame that is being handled. [`Payload::keep`] makes a part of them outlive the frame.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Payload<'a> {
    bytes: &'a [u8],
    /// The buffer that holds them, if it can be shared.
    buffer: Option<&'a Bytes>,
}

impl<'a> Payload<'a> {
    /// The length from which a part is kept as a slice of the input buffer. A shorter one is copied, so that a small
    /// queued message does not keep a buffer of 64 KiB in memory.
    pub const SHARED: usize = 64 * 1024;

    /// Bytes whose buffer cannot be shared.
    pub const fn unshared(bytes: &'a [u8]) -> Self {
        Self {
            bytes,
            buffer: None,
        }
    }

    /// The bytes, with the lifetime of the frame.
    pub const fn bytes(self) -> &'a [u8] {
        self.bytes
    }

    /// A sub-slice of the same buffer.
    pub const fn part(self, bytes: &'a [u8]) -> Self {
        Self { bytes, ..self }
    }

    /// An owned handle to `part`, which must lie within these bytes.
    pub fn keep(self, part: &[u8]) -> Bytes {
        match self.buffer {
            Some(buffer) if part.len() >= Self::SHARED => buffer.slice_ref(part),
            _ => Bytes::copy_from_slice(part),
        }
    }
}

impl<'a> From<&'a Bytes> for Payload<'a> {
    fn from(buffer: &'a Bytes) -> Self {
        Self {
            bytes: buffer,
            buffer: Some(buffer),
        }
    }
}

impl Deref for Payload<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_part_shares_the_input_buffer() {
        let buffer = Bytes::from(vec![7; 2 * Payload::SHARED]);
        let payload = Payload::from(&buffer);
        let (long, short) = (&buffer[1..], &buffer[..100]);
        assert_eq!(payload.keep(long).as_ptr(), long.as_ptr());
        assert_ne!(payload.keep(short).as_ptr(), short.as_ptr());
        let unshared = Payload::unshared(&buffer);
        assert_ne!(unshared.keep(long).as_ptr(), long.as_ptr());
        assert_eq!(unshared.keep(long), long);
    }
}
