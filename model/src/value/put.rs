// SPDX-License-Identifier: Apache-2.0
//! Appending numbers and bytes to a buffer on the message path.

use bytes::BytesMut;

macro_rules! numbers {
    ($($method:ident: $number:ty, $bytes:ident;)*) => {$(
        #[inline]
        fn $method(&mut self, number: $number) {
            self.put_slice(&number.$bytes());
        }
    )*};
}

/// The methods of the same names of [`bytes::BufMut`], which an encoder imports this trait in place of.
///
/// Those cannot be inlined for a [`BytesMut`] without link-time optimisation, so each number would cost two calls.
pub trait Put {
    fn put_slice(&mut self, bytes: &[u8]);

    numbers! {
        put_u8: u8, to_be_bytes;
        put_i8: i8, to_be_bytes;
        put_u16: u16, to_be_bytes;
        put_i16: i16, to_be_bytes;
        put_u32: u32, to_be_bytes;
        put_i32: i32, to_be_bytes;
        put_i64: i64, to_be_bytes;
        put_f32: f32, to_be_bytes;
        put_f64: f64, to_be_bytes;
        put_u16_le: u16, to_le_bytes;
    }
}

impl Put for BytesMut {
    #[inline]
    fn put_slice(&mut self, bytes: &[u8]) {
        self.extend_from_slice(bytes);
    }
}
