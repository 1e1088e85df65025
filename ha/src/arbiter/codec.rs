// SPDX-License-Identifier: Apache-2.0
//! The encoding of a [`Register`]: u64 epoch, the holder's broker id, a list of broker ids.
//!
//! Numbers and lists are those of the durable formats (little-endian; a u32 count before a list).

use bytes::{Bytes, BytesMut};
use hind_engine::journal::layout::{Reader, Sink};

use super::Register;
use crate::identity::{BrokerId, list};

#[doc(hidden)]
pub use crate::compat::arbiter_codec::*;

/// The bytes of a register, as a lock manager stores them.
pub fn register_to_bytes(register: &Register) -> Bytes {
    let mut out = BytesMut::new();
    encode_register(register, &mut out);
    out.freeze()
}

/// Reads what [`register_to_bytes`] wrote; `None` if the bytes are malformed.
pub fn register_from_bytes(bytes: &[u8]) -> Option<Register> {
    let mut from = Reader(bytes);
    let register = decode_register(&mut from)?;
    from.end()?;
    Some(register)
}

pub(crate) fn encode_register(register: &Register, out: &mut BytesMut) {
    out.u64(register.epoch);
    out.put(&register.holder.0);
    out.count(register.in_sync.len());
    register.in_sync.iter().for_each(|it| out.put(&it.0));
}

pub(crate) fn decode_register(from: &mut Reader<'_>) -> Option<Register> {
    Some(Register {
        epoch: from.u64()?,
        holder: BrokerId(from.id()?),
        in_sync: list(from, 16, |from| from.id().map(BrokerId))?,
    })
}
