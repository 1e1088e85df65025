// SPDX-License-Identifier: Apache-2.0
//! Generates random values of every AMQP type [AMQP 1.3], with lengths at the boundaries between encodings.

use hind_conformance::simulator::random::Random;
use serde_amqp::Value;
use serde_amqp::described::Described;
use serde_amqp::descriptor::Descriptor;
use serde_amqp::primitives::{
    Array, Binary, Dec32, Dec64, Dec128, OrderedMap, Symbol, Timestamp, Uuid,
};

/// A seeded generator of values and frames.
pub struct Generator {
    pub random: Random,
    /// Generate only what the other implementation can write (`differences`).
    pub is_plain: bool,
    /// The percentage of optional fields that are set.
    pub optional_percent: u64,
}

const DEPTH_MAX: usize = 3;
/// Types whose values hold no others.
const SIMPLE: u64 = 20;

impl Generator {
    pub fn new(mut random: Random) -> Self {
        Self {
            is_plain: !random.chance(20),
            optional_percent: random.pick(&[0, 10, 50, 90, 100]),
            random,
        }
    }

    pub fn maybe<T>(&mut self, make: impl FnOnce(&mut Self) -> T) -> Option<T> {
        self.random
            .chance(self.optional_percent)
            .then(|| make(self))
    }

    pub fn boolean(&mut self) -> bool {
        self.random.chance(50)
    }

    /// So many bits, often all of them or none, or as many as a shorter encoding has.
    fn bits(&mut self) -> u64 {
        let any = self.random.number();
        let edges = [0, 1, 127, 128, 255, 256, u64::MAX, u64::MAX - 127, 1 << 63];
        match self.random.chance(50) {
            true => self.random.pick(&edges),
            false => any >> self.random.below(64),
        }
    }

    pub fn uint(&mut self) -> u32 {
        self.bits() as u32
    }

    pub fn ulong(&mut self) -> u64 {
        self.bits()
    }

    pub fn ushort(&mut self) -> u16 {
        self.bits() as u16
    }

    pub fn ubyte(&mut self) -> u8 {
        self.bits() as u8
    }

    pub fn timestamp(&mut self) -> Timestamp {
        Timestamp::from(self.bits().cast_signed())
    }

    pub fn uuid(&mut self) -> Uuid {
        Uuid::from(self.bytes())
    }

    fn bytes<const N: usize>(&mut self) -> [u8; N] {
        std::array::from_fn(|_| self.ubyte())
    }

    fn length(&mut self) -> usize {
        match self.random.below(100) {
            0..3 => self.random.pick(&[253, 254, 255, 256, 257, 1000]),
            3..60 => self.random.index(6),
            _ => self.random.index(30),
        }
    }

    pub fn binary(&mut self) -> Binary {
        let length = self.length();
        (0..length).map(|_| self.ubyte()).collect::<Vec<_>>().into()
    }

    pub fn text(&mut self) -> String {
        let letters = ['a', 'Z', ' ', '\0', 'é', '€', '𝄞', '\u{7f}'];
        let length = self.length();
        let letters = (0..length).map(|_| self.random.pick(&letters));
        letters.collect()
    }

    fn ascii(&mut self) -> String {
        let length = self.length();
        let letters = (0..length).map(|_| char::from(self.random.below(128) as u8));
        letters.collect()
    }

    pub fn symbol(&mut self) -> Symbol {
        Symbol::from(self.ascii())
    }

    /// A value for a `multiple` field [AMQP 1.4]; never empty, which would mean absent.
    pub fn symbols(&mut self) -> Array<Symbol> {
        let count = 1 + self.random.index(4);
        (0..count).map(|_| self.symbol()).collect()
    }

    pub fn map<K: std::hash::Hash + Eq, V>(
        &mut self,
        mut entry: impl FnMut(&mut Self) -> (K, V),
    ) -> OrderedMap<K, V> {
        let count = match self.random.below(200) {
            0 => self.random.pick(&[126, 127, 128]),
            _ => self.random.index(4),
        };
        (0..count).map(|_| entry(self)).collect()
    }

    pub fn fields(&mut self) -> OrderedMap<Symbol, Value> {
        self.map(|it| (it.symbol(), it.value(1)))
    }

    /// A value of any type, nested `deep` levels in others.
    pub fn value(&mut self, deep: usize) -> Value {
        let compound = if deep < DEPTH_MAX { 4 } else { 0 };
        match self.random.below(SIMPLE + compound) {
            20 => Value::List(self.list(deep + 1)),
            21 => Value::Map(self.map(|it| (it.key(), it.value(deep + 1)))),
            22 => Value::Array(self.array(deep + 1)),
            23 => {
                let value = self.value(deep + 1);
                described(self.descriptor(), value)
            }
            kind => self.simple(kind),
        }
    }

    /// Not a timestamp, nor one that holds others (`differences`).
    fn key(&mut self) -> Value {
        match self.any_simple() {
            Value::Timestamp(_) => Value::Null,
            key => key,
        }
    }

    pub fn any_simple(&mut self) -> Value {
        let kind = self.random.below(SIMPLE);
        self.simple(kind)
    }

    fn simple(&mut self, kind: u64) -> Value {
        match kind {
            0 => Value::Null,
            1 => self.boolean().into(),
            2 => self.ubyte().into(),
            3 => self.ushort().into(),
            4 => self.uint().into(),
            5 => self.ulong().into(),
            6 => self.ubyte().cast_signed().into(),
            7 => self.ushort().cast_signed().into(),
            8 => self.uint().cast_signed().into(),
            9 => self.ulong().cast_signed().into(),
            10 => f32::from_bits(self.uint()).into(),
            11 => f64::from_bits(self.ulong()).into(),
            12 => Dec32::from(self.bytes()).into(),
            13 => Dec64::from(self.bytes()).into(),
            14 => Dec128::from(self.bytes()).into(),
            15 => char::from_u32(self.uint()).unwrap_or('\u{10ffff}').into(),
            16 => self.timestamp().into(),
            17 => self.uuid().into(),
            18 => self.binary().into(),
            _ if self.boolean() => self.text().into(),
            _ => self.symbol().into(),
        }
    }

    pub fn list(&mut self, deep: usize) -> Vec<Value> {
        match self.random.below(200) {
            0 => vec![Value::Null; self.random.pick(&[253, 254, 255, 256, 257])],
            _ => (0..self.random.index(5))
                .map(|_| self.value(deep))
                .collect(),
        }
    }

    /// Of a name or number that the specification has not given away.
    fn descriptor(&mut self) -> Descriptor {
        match self.random.below(4) {
            0 => Descriptor::Name("example:type:*".into()),
            1 => Descriptor::Code(0x0000_468c_0000_0004),
            2 => Descriptor::Code(0),
            _ => Descriptor::Code(200),
        }
    }

    fn array(&mut self, deep: usize) -> Array<Value> {
        let count = match self.random.below(100) {
            0 => self.random.pick(&[253, 254, 255, 256, 257]),
            _ => 1 + self.random.index(4),
        };
        if self.is_plain {
            // Of numbers, bytes and symbols.
            let kind = 1 + self.random.below(SIMPLE - 2);
            return (0..count).map(|_| self.simple(kind)).collect();
        }
        match self.random.below(8) {
            0 => Array(Vec::new()),
            1 => Array(vec![Value::Null; count]),
            2 => (0..count).map(|_| self.text().into()).collect(),
            3 => (0..count).map(|_| self.symbol().into()).collect(),
            4 => (0..count % 5)
                .map(|_| Value::List(self.list(deep)))
                .collect(),
            5 => (0..count % 5)
                .map(|_| Value::Map(self.map(|it| (it.key(), it.value(deep)))))
                .collect(),
            6 if deep < DEPTH_MAX => (0..count % 5)
                .map(|_| Value::Array(self.array(deep + 1)))
                .collect(),
            _ => {
                let (descriptor, kind) = (self.descriptor(), self.random.below(SIMPLE - 1));
                let one = |_| described(descriptor.clone(), self.simple(kind));
                (0..count).map(one).collect()
            }
        }
    }
}

pub fn described(descriptor: Descriptor, value: Value) -> Value {
    Value::Described(Box::new(Described { descriptor, value }))
}
