// SPDX-License-Identifier: Apache-2.0
//! A read position in encoded AMQP values [AMQP 1.2].

use super::Malformed;

/// The bytes that have not been read yet. Every read fails with [`Malformed`] if too few are left.
#[derive(Clone, Copy, Debug)]
pub struct Cursor<'a>(&'a [u8]);

const TRUNCATED: Malformed = Malformed::encoding("AMQP 1.2", "an encoded value is truncated");

/// The limit for described values that are nested in one another.
const DEPTH_MAX: usize = 32;

impl<'a> Cursor<'a> {
    /// A cursor at the start of `bytes`.
    #[inline]
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// The unread bytes.
    #[inline]
    pub const fn rest(self) -> &'a [u8] {
        self.0
    }

    /// Whether all bytes have been read.
    #[inline]
    pub const fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// Reads the next `length` bytes.
    #[inline]
    pub fn bytes(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        let (bytes, rest) = self.0.split_at_checked(length).ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// Reads the next `N` bytes.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or(TRUNCATED)?;
        self.0 = rest;
        Ok(*bytes)
    }

    /// Reads the next byte.
    #[inline]
    pub fn byte(&mut self) -> Result<u8, Malformed> {
        self.array().map(u8::from_be_bytes)
    }

    /// Reads a size or count: one byte, or four if `wide`.
    #[inline]
    pub fn length(&mut self, wide: bool) -> Result<usize, Malformed> {
        match wide {
            true => self.array().map(|bytes| u32::from_be_bytes(bytes) as usize),
            false => self.byte().map(usize::from),
        }
    }

    /// Reads the next value without decoding it, and returns it with its constructor.
    #[inline]
    pub fn encoded(&mut self) -> Result<&'a [u8], Malformed> {
        self.encoded_within(DEPTH_MAX)
    }

    /// Like [`Cursor::encoded`], with another limit for nested described values.
    #[inline]
    pub(super) fn encoded_within(&mut self, depth_max: usize) -> Result<&'a [u8], Malformed> {
        let all = self.0;
        // Fast path for the most common constructors.
        match *all {
            [0xa0 | 0xa1 | 0xa3 | 0xc0 | 0xc1, length, ..] => {
                return self.bytes(2 + usize::from(length));
            }
            [0xb0 | 0xb1, a, b, c, d, ..] => {
                let length = u32::from_be_bytes([a, b, c, d]) as usize;
                return self.bytes(length.saturating_add(5));
            }
            _ => {}
        }
        let mut left = 1;
        let mut depth = 0;
        while left > 0 {
            left -= 1;
            match self.byte()? {
                // A descriptor, and the value that it describes.
                0 if depth < depth_max => {
                    depth += 1;
                    left += 2;
                }
                0 => {
                    return Err(Malformed::encoding(
                        "AMQP 1.2",
                        "described values are nested more than 32 deep",
                    ));
                }
                constructor => {
                    let length = self.data_length(constructor)?;
                    self.bytes(length)?;
                }
            }
        }
        Ok(&all[..all.len() - self.0.len()])
    }

    /// The length of the data that follows a constructor. Reads the size field if the type has one.
    #[inline]
    pub fn data_length(&mut self, constructor: u8) -> Result<usize, Malformed> {
        Ok(match constructor >> 4 {
            0x4 => 0,
            0x5 => 1,
            0x6 => 2,
            0x7 => 4,
            0x8 => 8,
            0x9 => 16,
            0xa | 0xc | 0xe => self.length(false)?,
            0xb | 0xd | 0xf => self.length(true)?,
            _ => {
                return Err(Malformed::encoding(
                    "AMQP 1.2",
                    "a value has an unknown format code",
                ));
            }
        })
    }
}
