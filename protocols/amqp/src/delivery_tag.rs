// SPDX-License-Identifier: Apache-2.0
//! The tag of an incoming delivery, kept without an allocation for the error that may have to name it.

/// A `delivery-tag` [AMQP 2.8.7].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DeliveryTag {
    bytes: [u8; Self::LENGTH_MAX],
    length: u8,
}

impl DeliveryTag {
    /// The longest tag that the specification allows, in bytes.
    pub const LENGTH_MAX: usize = 32;

    /// Copies `tag`; `None` if it is too long.
    pub fn new(tag: &[u8]) -> Option<Self> {
        let mut bytes = [0; Self::LENGTH_MAX];
        bytes.get_mut(..tag.len())?.copy_from_slice(tag);
        let length = u8::try_from(tag.len()).ok()?;
        Some(Self { bytes, length })
    }

    /// The tag as the sender wrote it.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.length)]
    }
}
