// SPDX-License-Identifier: Apache-2.0
//! A bounds-checked reader of big-endian numbers and length-prefixed bytes.

/// Why bytes are not a Core value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DecodeError {
    /// The input ends inside the value.
    Truncated,
    /// A length or count is negative or exceeds the remaining input, or the length of UTF-16 text is odd.
    Length(i32),
    /// A string is not valid in its encoding.
    Text,
    /// A type tag is unknown.
    Tag(u8),
}

/// The unread part of a byte slice. A read past its end fails with [`DecodeError::Truncated`].
#[derive(Clone, Copy, Debug)]
pub struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    /// A cursor at the start of `bytes`.
    #[inline]
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self(bytes)
    }

    /// The unread bytes.
    #[inline]
    pub const fn rest(&self) -> &'a [u8] {
        self.0
    }

    /// Whether all bytes have been read.
    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of unread bytes.
    #[inline]
    pub const fn left(&self) -> usize {
        self.0.len()
    }

    /// The next `length` bytes.
    #[inline]
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeError> {
        let (bytes, rest) = self
            .0
            .split_at_checked(length)
            .ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(bytes)
    }

    /// The next `N` bytes.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (bytes, rest) = self.0.split_first_chunk().ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(*bytes)
    }

    #[inline]
    pub fn u8(&mut self) -> Result<u8, DecodeError> {
        self.array().map(u8::from_be_bytes)
    }

    #[inline]
    pub fn i8(&mut self) -> Result<i8, DecodeError> {
        self.array().map(i8::from_be_bytes)
    }

    #[inline]
    pub fn u16(&mut self) -> Result<u16, DecodeError> {
        self.array().map(u16::from_be_bytes)
    }

    #[inline]
    pub fn i16(&mut self) -> Result<i16, DecodeError> {
        self.array().map(i16::from_be_bytes)
    }

    #[inline]
    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        self.array().map(i32::from_be_bytes)
    }

    #[inline]
    pub fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_be_bytes)
    }

    #[inline]
    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        self.array().map(i64::from_be_bytes)
    }

    #[inline]
    pub fn f32(&mut self) -> Result<f32, DecodeError> {
        self.array().map(f32::from_be_bytes)
    }

    #[inline]
    pub fn f64(&mut self) -> Result<f64, DecodeError> {
        self.array().map(f64::from_be_bytes)
    }

    /// Any byte but 0 is true: old clients write 0xFF, new ones 1.
    #[inline]
    pub fn bool(&mut self) -> Result<bool, DecodeError> {
        self.u8().map(|byte| byte != 0)
    }

    /// A length in bytes that does not exceed the remaining input.
    #[inline]
    pub fn length(&mut self) -> Result<usize, DecodeError> {
        self.count(1)
    }

    /// A count of elements that take at least `least` bytes each. The remaining input can hold that many, so the caller
    /// may reserve capacity for them.
    #[inline]
    pub fn count(&mut self, least: usize) -> Result<usize, DecodeError> {
        let number = self.i32()?;
        let count = usize::try_from(number).map_err(|_| DecodeError::Length(number))?;
        if count > self.left() / least.max(1) {
            return Err(DecodeError::Length(number));
        }
        Ok(count)
    }

    /// Length-prefixed bytes.
    #[inline]
    pub fn block(&mut self) -> Result<&'a [u8], DecodeError> {
        let length = self.length()?;
        self.take(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_beyond_the_input_is_refused_before_anything_is_reserved() {
        for bytes in [[0x7f, 0xff, 0xff, 0xff, 0], [0xff, 0xff, 0xff, 0xff, 0]] {
            assert!(matches!(
                Cursor::new(&bytes).block(),
                Err(DecodeError::Length(_))
            ));
            assert!(matches!(
                Cursor::new(&bytes).count(4),
                Err(DecodeError::Length(_))
            ));
        }
        assert_eq!(Cursor::new(&[0, 0, 0, 1, 9]).block(), Ok(&[9][..]));
        assert_eq!(
            Cursor::new(&[0, 0, 0, 1, 9]).count(2),
            Err(DecodeError::Length(1))
        );
        assert_eq!(Cursor::new(&[0, 0]).i32(), Err(DecodeError::Truncated));
    }
}
