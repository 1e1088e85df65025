// SPDX-License-Identifier: Apache-2.0
//! The DER form of Kerberos's structures: sequences whose fields have explicit, numbered tags [RFC 4120 5].

use der::asn1::{AnyRef, GeneralizedTime};
use der::{Decode, Encode, Reader, SliceReader, Tag, TagNumber, Tagged};

/// The fields of one structure, by their numbers. A getter gives `None` for a missing or malformed field.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fields<'a>([Option<AnyRef<'a>>; 11]);

impl<'a> Fields<'a> {
    /// The structure with this application tag at the start of `bytes`. Padding may follow a decrypted one.
    pub fn of_message(bytes: &'a [u8], application: u32) -> Option<Self> {
        let outer = AnyRef::decode(&mut SliceReader::new(bytes).ok()?).ok()?;
        Self::of_tagged(outer, application)
    }

    fn of_tagged(outer: AnyRef<'a>, application: u32) -> Option<Self> {
        let inner = content(outer, TagNumber(application).application(true))?;
        Self::of_sequence(AnyRef::from_der(inner).ok()?)
    }

    fn of_sequence(sequence: AnyRef<'a>) -> Option<Self> {
        let mut fields = Self([None; 11]);
        for element in elements(sequence)? {
            let number = element.tag().number();
            let value = AnyRef::from_der(content(element, number.context_specific(true))?).ok()?;
            // Later versions may add fields.
            if let Some(field) = fields.0.get_mut(number.value() as usize)
                && field.replace(value).is_some()
            {
                return None;
            }
        }
        Some(fields)
    }

    /// An optional field: the outer `None` is for a malformed one.
    pub fn optional<T>(
        &self,
        number: usize,
        read: impl FnOnce(&Self, usize) -> Option<T>,
    ) -> Option<Option<T>> {
        match self.0[number] {
            None => Some(None),
            Some(_) => read(self, number).map(Some),
        }
    }

    pub fn sequence(&self, number: usize) -> Option<Self> {
        Self::of_sequence(self.0[number]?)
    }

    pub fn message(&self, number: usize, application: u32) -> Option<Self> {
        Self::of_tagged(self.0[number]?, application)
    }

    /// Some clients pad an integer, or write an unsigned one as negative.
    pub fn integer(&self, number: usize) -> Option<i64> {
        let bytes = content(self.0[number]?, Tag::Integer).filter(|it| it.len() <= 8)?;
        let (first, rest) = bytes.split_first()?;
        let first = i64::from(first.cast_signed());
        Some(rest.iter().fold(first, |all, it| all << 8 | i64::from(*it)))
    }

    pub fn octets(&self, number: usize) -> Option<&'a [u8]> {
        content(self.0[number]?, Tag::OctetString)
    }

    pub fn string(&self, number: usize) -> Option<&'a [u8]> {
        content(self.0[number]?, Tag::GeneralString)
    }

    pub fn strings(&self, number: usize) -> Option<Vec<&'a [u8]>> {
        let all = elements(self.0[number]?)?.into_iter();
        all.map(|it| content(it, Tag::GeneralString)).collect()
    }

    pub fn time(&self, number: usize) -> Option<GeneralizedTime> {
        self.0[number]?.decode_as().ok()
    }

    /// The first 32 flags. Flag 0 is the highest bit.
    pub fn flags(&self, number: usize) -> Option<u32> {
        let bits = content(self.0[number]?, Tag::BitString)?.get(1..)?;
        let byte = |index| bits.get(index).copied().unwrap_or(0);
        Some(u32::from_be_bytes([0, 1, 2, 3].map(byte)))
    }
}

pub(super) fn content(value: AnyRef<'_>, tag: Tag) -> Option<&[u8]> {
    (value.tag() == tag).then(|| value.value())
}

/// `None` also for more than any structure or name has.
fn elements(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    const ELEMENTS_MAX: usize = 32;
    let mut reader = SliceReader::new(content(sequence, Tag::Sequence)?).ok()?;
    let mut elements = Vec::new();
    while !reader.is_finished() && elements.len() < ELEMENTS_MAX {
        elements.push(AnyRef::decode(&mut reader).ok()?);
    }
    reader.is_finished().then_some(elements)
}

pub(super) fn encoded(value: &impl Encode) -> Vec<u8> {
    let mut bytes = Vec::new();
    let done = value.encode_to_vec(&mut bytes);
    done.expect("DER holds any value that fits a frame");
    bytes
}

pub(super) fn tagged(tag: Tag, content: &[u8]) -> Vec<u8> {
    encoded(&AnyRef::new(tag, content).expect("DER holds any value that fits a frame"))
}

/// A structure of encoded fields with their numbers.
pub(super) fn sequence(fields: &[(u32, Vec<u8>)]) -> Vec<u8> {
    let field =
        |(number, value): &(u32, Vec<u8>)| tagged(TagNumber(*number).context_specific(true), value);
    tagged(
        Tag::Sequence,
        &Vec::from_iter(fields.iter().flat_map(field)),
    )
}

/// The same with an application tag.
pub(super) fn message(application: u32, fields: &[(u32, Vec<u8>)]) -> Vec<u8> {
    tagged(TagNumber(application).application(true), &sequence(fields))
}
