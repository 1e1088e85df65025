// SPDX-License-Identifier: Apache-2.0
//! Writes the wire format of Protocol Buffers, for field numbers below 16.

const VARINT: u8 = 0;
const FIXED_64: u8 = 1;
const DELIMITED: u8 = 2;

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
    fn an_integer_has_the_encoding_of_the_specification() {
        let mut out = Vec::new();
        Writer(&mut out).integer(1, 150);
        assert_eq!(out, [0x08, 0x96, 0x01]);
    }
}
