// SPDX-License-Identifier: Apache-2.0
//! Descriptors, and the codes of the types that the specification defines [AMQP 1.5].

/// The `header` section of a message.
pub const HEADER: u64 = 0x70;
/// The `delivery-annotations` section of a message.
pub const DELIVERY_ANNOTATIONS: u64 = 0x71;
/// The `message-annotations` section of a message.
pub const MESSAGE_ANNOTATIONS: u64 = 0x72;
/// The `properties` section of a message.
pub const PROPERTIES: u64 = 0x73;
/// The `application-properties` section of a message.
pub const APPLICATION_PROPERTIES: u64 = 0x74;
/// The `data` section of a message.
pub const DATA: u64 = 0x75;
/// The `amqp-sequence` section of a message.
pub const AMQP_SEQUENCE: u64 = 0x76;
/// The `amqp-value` section of a message.
pub const AMQP_VALUE: u64 = 0x77;
/// The `footer` section of a message.
pub const FOOTER: u64 = 0x78;

const NAMES: [(&str, u64); 40] = [
    ("amqp:open:list", 0x10),
    ("amqp:begin:list", 0x11),
    ("amqp:attach:list", 0x12),
    ("amqp:flow:list", 0x13),
    ("amqp:transfer:list", 0x14),
    ("amqp:disposition:list", 0x15),
    ("amqp:detach:list", 0x16),
    ("amqp:end:list", 0x17),
    ("amqp:close:list", 0x18),
    ("amqp:error:list", 0x1d),
    ("amqp:received:list", 0x23),
    ("amqp:accepted:list", 0x24),
    ("amqp:rejected:list", 0x25),
    ("amqp:released:list", 0x26),
    ("amqp:modified:list", 0x27),
    ("amqp:source:list", 0x28),
    ("amqp:target:list", 0x29),
    ("amqp:delete-on-close:list", 0x2b),
    ("amqp:delete-on-no-links:list", 0x2c),
    ("amqp:delete-on-no-messages:list", 0x2d),
    ("amqp:delete-on-no-links-or-messages:list", 0x2e),
    ("amqp:coordinator:list", 0x30),
    ("amqp:declare:list", 0x31),
    ("amqp:discharge:list", 0x32),
    ("amqp:declared:list", 0x33),
    ("amqp:transactional-state:list", 0x34),
    ("amqp:sasl-mechanisms:list", 0x40),
    ("amqp:sasl-init:list", 0x41),
    ("amqp:sasl-challenge:list", 0x42),
    ("amqp:sasl-response:list", 0x43),
    ("amqp:sasl-outcome:list", 0x44),
    ("amqp:header:list", HEADER),
    ("amqp:delivery-annotations:map", DELIVERY_ANNOTATIONS),
    ("amqp:message-annotations:map", MESSAGE_ANNOTATIONS),
    ("amqp:properties:list", PROPERTIES),
    ("amqp:application-properties:map", APPLICATION_PROPERTIES),
    ("amqp:data:binary", DATA),
    ("amqp:amqp-sequence:list", AMQP_SEQUENCE),
    ("amqp:amqp-value:*", AMQP_VALUE),
    ("amqp:footer:map", FOOTER),
];

/// The tag that identifies the type of a described value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Descriptor<'a> {
    /// A numeric descriptor: a domain id in the upper half, and a number in that domain.
    Code(u64),
    /// A symbolic descriptor.
    Name(&'a str),
}

impl Descriptor<'_> {
    /// The numeric code; `None` for a name that the specification does not define.
    #[inline]
    pub fn code(&self) -> Option<u64> {
        match *self {
            Self::Code(code) => Some(code),
            Self::Name(name) => code_of(name.as_bytes()),
        }
    }
}

pub(super) fn code_of(name: &[u8]) -> Option<u64> {
    let mut all = NAMES.iter();
    all.find_map(|(known, code)| (known.as_bytes() == name).then_some(*code))
}
