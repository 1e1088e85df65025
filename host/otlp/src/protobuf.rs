// SPDX-License-Identifier: Apache-2.0
//! The wire format of Protocol Buffers. Only field numbers below 16 are written.

const VARINT: u8 = 0;
const FIXED_64: u8 = 1;
const DELIMITED: u8 = 2;
const FIXED_32: u8 = 5;

/// Appends fields to a buffer.
#[derive(Debug)]
pub(crate) struct Writer<'a>(pub &'a mut Vec<u8>);

impl Writer<'_> {
    pub fn integer(&mut self, field: u8, value: u64) {
        self.0.push(field << 3 | VARINT);
        self.varint(value);
    }

    pub fn fixed_64(&mut self, field: u8, value: u64) {
        self.0.push(field << 3 | FIXED_64);
        self.0.extend_from_slice(&value.to_le_bytes());
    }

    pub fn bytes(&mut self, field: u8, value: &[u8]) {
        self.0.push(field << 3 | DELIMITED);
        self.varint(value.len() as u64);
        self.0.extend_from_slice(value);
    }

    /// A nested message or a string, whose content `write` appends.
    pub fn nested(&mut self, field: u8, write: impl FnOnce(&mut Self)) {
        // Most lengths take one byte.
        self.0.extend_from_slice(&[field << 3 | DELIMITED, 0]);
        let start = self.0.len();
        write(self);
        let (end, length) = (self.0.len(), self.0.len() - start);
        self.0[start - 1] = length as u8;
        if length >= 0x80 {
            self.0[start - 1] |= 0x80;
            self.varint(length as u64 >> 7);
            let further = self.0.len() - end;
            self.0[start..].rotate_right(further);
        }
    }

    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }
}

/// The value of a field that has been read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Field<'a> {
    Integer(u64),
    Bytes(&'a [u8]),
}

/// The first field with this number; `None` if the message has none, or is malformed before it.
pub(crate) fn field(mut message: &[u8], number: u64) -> Option<Field<'_>> {
    loop {
        let key = take_varint(&mut message)?;
        let value = match (key & 7) as u8 {
            VARINT => Field::Integer(take_varint(&mut message)?),
            FIXED_64 => Field::Bytes(message.split_off(..8)?),
            FIXED_32 => Field::Bytes(message.split_off(..4)?),
            DELIMITED => {
                let length = usize::try_from(take_varint(&mut message)?).ok()?;
                Field::Bytes(message.split_off(..length)?)
            }
            _ => return None,
        };
        if key >> 3 == number {
            return Some(value);
        }
    }
}

fn take_varint(bytes: &mut &[u8]) -> Option<u64> {
    let last = bytes.iter().take(10).position(|it| *it < 0x80)?;
    let groups = bytes.split_off(..=last)?.iter().rev();
    Some(groups.fold(0, |value, it| value << 7 | u64::from(it & 0x7F)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_content_has_the_encoding_of_the_same_bytes_at_every_width_of_its_length() {
        for length in [0, 1, 127, 128, 255, 256, 16_383, 16_384, 3_000_000] {
            let content = Vec::from_iter((0..length).map(|it| it as u8));
            let (mut nested, mut plain) = (vec![7], vec![7]);
            Writer(&mut nested).nested(3, |it| it.0.extend_from_slice(&content));
            Writer(&mut plain).bytes(3, &content);
            assert!(nested == plain, "{length}");
        }
    }

    #[test]
    fn a_field_is_read_after_others_but_not_from_a_cut_or_changed_message() {
        let mut message = Vec::new();
        let mut writer = Writer(&mut message);
        writer.fixed_64(3, 1);
        writer.integer(1, u64::MAX);
        writer.bytes(2, &[7; 200]);
        assert_eq!(field(&message, 1), Some(Field::Integer(u64::MAX)));
        assert_eq!(field(&message, 2), Some(Field::Bytes(&[7; 200])));
        for at in 0..message.len() {
            assert_eq!(field(&message[..at], 2), None, "cut at {at}");
            let mut changed = message.clone();
            changed[at] ^= 0x80;
            assert_eq!(field(&changed, 4), None, "changed at {at}");
        }
    }

    #[test]
    fn an_integer_has_the_encoding_of_the_specification() {
        let mut out = Vec::new();
        Writer(&mut out).integer(1, 150);
        assert_eq!(out, [0x08, 0x96, 0x01]);
    }
}
