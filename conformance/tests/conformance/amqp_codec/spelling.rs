// SPDX-License-Identifier: Apache-2.0
//! A third encoder, independent of both codecs, that picks at random among the encodings that the specification allows.
//!
//! Numbers, lengths and counts in more bytes than they need [AMQP 1.6]; types by name instead of number [AMQP 1.2]; fields
//! that have their default or no value spelled out, and one value of several without an array [AMQP 1.4].

use hind_conformance::simulator::random::Random;
use serde_amqp::Value;
use serde_amqp::descriptor::Descriptor;
use serde_amqp::primitives::Array;

/// The default value of a field.
#[derive(Clone, Copy)]
enum FieldDefault {
    False,
    Ubyte(u8),
    Ushort(u16),
    Uint(u32),
    Symbol(&'static str),
    /// No symbols.
    Empty,
}
use FieldDefault::{Empty, False, Symbol, Ubyte, Uint, Ushort};

/// Code and name of a type; how many fields it has; and which of them have a default.
type Composite = (u64, &'static str, usize, &'static [(usize, FieldDefault)]);

/// As the specification lists them.
#[rustfmt::skip] // A row for each type.
const COMPOSITES: [Composite; 29] = [
    (0x10, "amqp:open:list", 10, &[(2, Uint(u32::MAX)), (3, Ushort(u16::MAX)), (5, Empty), (6, Empty), (7, Empty), (8, Empty)]),
    (0x11, "amqp:begin:list", 8, &[(4, Uint(u32::MAX)), (5, Empty), (6, Empty)]),
    (0x12, "amqp:attach:list", 14, &[(3, Ubyte(2)), (4, Ubyte(0)), (8, False), (11, Empty), (12, Empty)]),
    (0x13, "amqp:flow:list", 11, &[(8, False), (9, False)]),
    (0x14, "amqp:transfer:list", 11, &[(5, False), (8, False), (9, False), (10, False)]),
    (0x15, "amqp:disposition:list", 6, &[(3, False), (5, False)]),
    (0x16, "amqp:detach:list", 3, &[(1, False)]),
    (0x17, "amqp:end:list", 1, &[]),
    (0x18, "amqp:close:list", 1, &[]),
    (0x1d, "amqp:error:list", 3, &[]),
    (0x23, "amqp:received:list", 2, &[]),
    (0x24, "amqp:accepted:list", 0, &[]),
    (0x25, "amqp:rejected:list", 1, &[]),
    (0x26, "amqp:released:list", 0, &[]),
    (0x27, "amqp:modified:list", 3, &[]),
    (0x28, "amqp:source:list", 11, &[(1, Uint(0)), (2, Symbol("session-end")), (3, Uint(0)), (4, False), (9, Empty), (10, Empty)]),
    (0x29, "amqp:target:list", 7, &[(1, Uint(0)), (2, Symbol("session-end")), (3, Uint(0)), (4, False), (6, Empty)]),
    (0x30, "amqp:coordinator:list", 1, &[(0, Empty)]),
    (0x31, "amqp:declare:list", 1, &[]),
    (0x32, "amqp:discharge:list", 2, &[]),
    (0x33, "amqp:declared:list", 1, &[]),
    (0x34, "amqp:transactional-state:list", 2, &[]),
    (0x40, "amqp:sasl-mechanisms:list", 1, &[]),
    (0x41, "amqp:sasl-init:list", 3, &[]),
    (0x42, "amqp:sasl-challenge:list", 1, &[]),
    (0x43, "amqp:sasl-response:list", 1, &[]),
    (0x44, "amqp:sasl-outcome:list", 2, &[]),
    (0x70, "amqp:header:list", 5, &[(0, False), (1, Ubyte(4)), (3, False), (4, Uint(0))]),
    (0x73, "amqp:properties:list", 13, &[]),
];

/// Sections that are no lists of fields.
const SECTIONS: [(u64, &str); 7] = [
    (0x71, "amqp:delivery-annotations:map"),
    (0x72, "amqp:message-annotations:map"),
    (0x74, "amqp:application-properties:map"),
    (0x75, "amqp:data:binary"),
    (0x76, "amqp:amqp-sequence:list"),
    (0x77, "amqp:amqp-value:*"),
    (0x78, "amqp:footer:map"),
];

/// Encodes each value in a random valid way.
pub struct Speller {
    random: Random,
    /// Nothing that the other implementation cannot read (`differences`).
    is_plain: bool,
}

/// What stands in front of data, and the data of one value or several.
type Spelled = (Vec<u8>, Vec<u8>);

impl Speller {
    pub fn new(random: Random, is_plain: bool) -> Self {
        Self { random, is_plain }
    }

    pub fn all(&mut self, values: &[Value]) -> Vec<u8> {
        values.iter().flat_map(|value| self.value(value)).collect()
    }

    pub fn value(&mut self, value: &Value) -> Vec<u8> {
        let (mut constructor, data) = self.spelled(std::slice::from_ref(value));
        constructor.extend(data);
        constructor
    }

    /// Values of one type behind one constructor, as an array has them.
    fn spelled(&mut self, values: &[Value]) -> Spelled {
        macro_rules! data {
            ($variant:ident, $it:ident => $bytes:expr) => {
                values.iter().flat_map(|value| match value {
                    Value::$variant($it) => $bytes.to_vec(),
                    other => unreachable!("{other:?} among values of another type"),
                })
            };
        }
        macro_rules! fixed {
            ($constructor:literal, $variant:ident, $it:ident => $bytes:expr) => {
                (vec![$constructor], data!($variant, $it => $bytes).collect())
            };
        }
        let single = values.len() == 1;
        match &values[0] {
            Value::Null => (vec![0x40], Vec::new()),
            Value::Bool(boolean) if self.may_be_empty(values) => {
                (vec![if *boolean { 0x41 } else { 0x42 }], Vec::new())
            }
            Value::Bool(_) => fixed!(0x56, Bool, it => [u8::from(*it)]),
            Value::Uint(0) if self.may_be_empty(values) => (vec![0x43], Vec::new()),
            Value::Uint(_) => {
                let data = data!(Uint, it => it.to_be_bytes()).collect();
                self.number([0x52, 0x70], data, 4, |_| 0)
            }
            Value::Ulong(0) if self.may_be_empty(values) => (vec![0x44], Vec::new()),
            Value::Ulong(_) => {
                let data = data!(Ulong, it => it.to_be_bytes()).collect();
                self.number([0x53, 0x80], data, 8, |_| 0)
            }
            Value::Int(_) => {
                let data = data!(Int, it => it.to_be_bytes()).collect();
                self.number([0x54, 0x71], data, 4, sign)
            }
            Value::Long(_) => {
                let data = data!(Long, it => it.to_be_bytes()).collect();
                self.number([0x55, 0x81], data, 8, sign)
            }
            Value::Ubyte(_) => fixed!(0x50, Ubyte, it => [*it]),
            Value::Byte(_) => fixed!(0x51, Byte, it => it.to_be_bytes()),
            Value::Ushort(_) => fixed!(0x60, Ushort, it => it.to_be_bytes()),
            Value::Short(_) => fixed!(0x61, Short, it => it.to_be_bytes()),
            Value::Float(_) => fixed!(0x72, Float, it => it.to_be_bytes()),
            Value::Double(_) => fixed!(0x82, Double, it => it.to_be_bytes()),
            Value::Char(_) => fixed!(0x73, Char, it => u32::from(*it).to_be_bytes()),
            Value::Decimal32(_) => fixed!(0x74, Decimal32, it => it.as_inner()),
            Value::Decimal64(_) => fixed!(0x84, Decimal64, it => it.as_inner()),
            Value::Decimal128(_) => fixed!(0x94, Decimal128, it => it.as_inner()),
            Value::Timestamp(_) => {
                fixed!(0x83, Timestamp, it => it.milliseconds().to_be_bytes())
            }
            Value::Uuid(_) => fixed!(0x98, Uuid, it => it.as_inner()),
            Value::List(items) if items.is_empty() && self.may_be_empty(values) => {
                (vec![0x45], Vec::new())
            }
            Value::Described(first) => self.described(&first.descriptor, values, single),
            _ => self.sized(values),
        }
    }

    /// Whether the constructor can say it all, and does: of one value, or of several that are the same.
    fn may_be_empty(&mut self, values: &[Value]) -> bool {
        let same = values.iter().all(|value| *value == values[0]);
        same && (values.len() == 1 || !self.is_plain) && self.random.chance(70)
    }

    /// Numbers in one byte each if they fit and chance has it; `above`: what the bytes in front of such a one are.
    fn number(
        &mut self,
        [small, wide]: [u8; 2],
        data: Vec<u8>,
        width: usize,
        above: impl Fn(u8) -> u8,
    ) -> Spelled {
        let fits = |number: &[u8]| match number {
            [front @ .., last] => front.iter().all(|byte| *byte == above(*last)),
            [] => false,
        };
        if data.chunks(width).all(fits) && self.random.chance(60) {
            let last = data.chunks(width).map(|number| number[width - 1]);
            return (vec![small], last.collect());
        }
        (vec![wide], data)
    }

    /// Values with a length: in one byte if all have room there and chance has it.
    fn sized(&mut self, values: &[Value]) -> Spelled {
        let mut kind = 0;
        let mut all = Vec::new();
        for value in values {
            let (of, count, inside) = match value {
                Value::Binary(it) => (0xa0, None, it.to_vec()),
                Value::String(it) => (0xa1, None, it.as_bytes().to_vec()),
                Value::Symbol(it) => (0xa3, None, it.as_bytes().to_vec()),
                Value::List(items) => (0xc0, Some(items.len()), self.all(items)),
                Value::Map(map) => {
                    let entries = map.iter().flat_map(|(key, value)| [key, value]);
                    let inside = entries.flat_map(|it| self.value(it)).collect();
                    (0xc1, Some(map.len() * 2), inside)
                }
                Value::Array(items) => (0xe0, Some(items.len()), self.items(items)),
                other => unreachable!("{other:?} has no length"),
            };
            kind = of;
            all.push((count, inside));
        }
        let fits = |(count, inside): &(Option<usize>, Vec<u8>)| {
            count.unwrap_or(0) < 256 && inside.len() + usize::from(count.is_some()) < 256
        };
        let narrow = all.iter().all(fits) && self.random.chance(70);
        let length = |length: usize| match narrow {
            true => vec![length as u8],
            false => (length as u32).to_be_bytes().to_vec(),
        };
        let mut data = Vec::new();
        for (count, inside) in all {
            let count = count.map(length).unwrap_or_default();
            data.extend(length(count.len() + inside.len()));
            data.extend(count);
            data.extend(inside);
        }
        (vec![if narrow { kind } else { kind | 0x10 }], data)
    }

    /// An empty array has a constructor, too [AMQP 1.6.24].
    fn items(&mut self, items: &[Value]) -> Vec<u8> {
        if items.is_empty() {
            return vec![0xa3];
        }
        let (mut constructor, data) = self.spelled(items);
        constructor.extend(data);
        constructor
    }

    fn described(&mut self, descriptor: &Descriptor, values: &[Value], single: bool) -> Spelled {
        let inner = values.iter().map(|value| match value {
            Value::Described(it) => it.value.clone(),
            other => unreachable!("{other:?} is not described"),
        });
        let mut inner: Vec<Value> = inner.collect();
        let mut name = None;
        if let (Descriptor::Code(code), true) = (descriptor, single) {
            let composite = COMPOSITES.iter().find(|it| it.0 == *code);
            let section = SECTIONS.iter().find(|it| it.0 == *code);
            name = composite.map(|it| it.1).or(section.map(|it| it.1));
            name = name.filter(|_| !self.is_plain || !matches!(code, 0x75 | 0x76));
            if let (Some(composite), Value::List(fields)) = (composite, &mut inner[0]) {
                self.write_defaults(composite, fields);
            }
        }
        let descriptor = match (name, descriptor) {
            (Some(name), _) if self.random.chance(20) => Value::Symbol(name.into()),
            (_, Descriptor::Code(code)) => Value::Ulong(*code),
            (_, Descriptor::Name(name)) => Value::Symbol(name.clone()),
        };
        let mut constructor = vec![0];
        constructor.extend(self.value(&descriptor));
        let (rest, data) = self.spelled(&inner);
        constructor.extend(rest);
        (constructor, data)
    }

    /// Writes some absent fields explicitly, as null or as their default.
    fn write_defaults(&mut self, (_, _, count, defaults): &Composite, fields: &mut Vec<Value>) {
        let present = fields.len();
        fields.resize(
            present + self.random.index(count - present + 1),
            Value::Null,
        );
        for (place, default) in *defaults {
            let Some(field @ Value::Null) = fields.get_mut(*place) else {
                continue;
            };
            *field = match default {
                _ if self.random.chance(60) => Value::Null,
                False => false.into(),
                Ubyte(it) => (*it).into(),
                Ushort(it) => (*it).into(),
                Uint(it) => (*it).into(),
                Symbol(it) => Value::Symbol((*it).into()),
                Empty if self.is_plain => Value::Null,
                Empty => Value::Array(Array(Vec::new())),
            };
        }
        // The only arrays that are fields of their own are those of several values.
        for field in fields {
            if let Value::Array(Array(items)) = field
                && let [one] = items.as_slice()
                && self.random.chance(50)
            {
                *field = one.clone();
            }
        }
    }
}

fn sign(last: u8) -> u8 {
    if last < 128 { 0 } else { 255 }
}
