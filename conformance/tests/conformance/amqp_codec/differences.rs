// SPDX-License-Identifier: Apache-2.0
//! The known differences between the two codecs, each with the clause of the specification that decides it.
//!
//! What theirs cannot read or write is left out of the frames that it is asked about (`is_plain`). A row that is no difference
//! any more fails, and is to be taken out.

use hind_conformance::simulator::random::Random;
use serde_amqp::descriptor::Descriptor;
use serde_amqp::primitives::{Array, Timestamp};
use serde_amqp::{Value, to_vec};

use crate::amqp_codec::generator::described;
use crate::amqp_codec::spelling::Speller;
use crate::amqp_codec::theirs::Kind::{self, Message, Performative, Sasl, Value as Any};
use crate::amqp_codec::{ours, theirs};

/// Which codec is right, and what ours does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Right {
    OursReads,
    OursRefuses,
    /// Ours takes what it should refuse.
    Theirs,
}
use Right::{OursReads, OursRefuses, Theirs};

/// Clause and reason; which codec is right; the kind of frame; and the bytes.
type Row = (&'static str, Right, Kind, &'static str);

#[rustfmt::skip] // A row for each difference.
const READ: [Row; 11] = [
    ("1.2: \"Array data is encoded as a size and count followed by an array element constructor\", also if no element follows", OursReads, Any, "c0 07 02 e0 02 00 a3 52 07"),
    ("1.2: that constructor may be any: of lists", OursReads, Any, "e0 0a 02 c0 03 01 52 01 03 01 52 02"),
    ("1.2: … of described values, with one descriptor for all", OursReads, Any, "e0 07 02 00 53 c8 50 01 02"),
    ("1.2: … of values without data, so that the count is above the size", OursReads, Any, "e0 02 05 41"),
    ("1.2, 3.2.6: a section is the same by name and by number; theirs forgets the data in front of the change", OursReads, Message, "00 53 75 a0 01 01  00 a3 10 616d71703a646174613a62696e617279 a0 01 02"),
    ("1.6.21: a symbol is ASCII", OursRefuses, Any, "a3 02 c3 a9"),
    ("1.6.21: … as the key of a map, too", OursRefuses, Any, "c1 06 02 a3 02 c3 a9 40"),
    ("1.4: a list has no more fields than its type, and a close has one", OursRefuses, Performative, "00 53 18 c0 03 02 40 40"),
    ("3.2: a message has zero or one header", OursRefuses, Message, "00 53 70 45  00 53 70 45  00 53 77 40"),
    ("1.4: \"A field which is defined as both multiple and mandatory MUST contain at least one value\"", Theirs, Sasl, "00 53 40 c0 02 01 40"),
    ("2.8.2: a sender settles in mode 0, 1 or 2; ours leaves a 3 to whoever attaches the link", Theirs, Performative, "00 53 12 c0 08 04 a1 01 61 43 42 50 03"),
];

#[test]
fn what_is_read_differently_is_known() {
    for (clause, right, kind, text) in READ {
        let bytes = hex(text);
        let is_taken = ours::rewritten(kind, &bytes).is_ok();
        let ours = ours::read(kind, &bytes).ok();
        let theirs = theirs::read(kind, &bytes).map(|it| theirs::brief(kind, &it));
        let differs = match right {
            OursReads => ours.is_some() && ours != theirs,
            OursRefuses => ours.is_none() && theirs.is_some(),
            Theirs => is_taken && theirs.is_none(),
        };
        assert!(
            differs,
            "no such difference any more: {clause}\nours {ours:?}\ntheirs {theirs:?}"
        );
    }
}

/// Values that theirs writes wrongly, and clause and why.
fn written() -> [(&'static str, Value); 4] {
    let map = |key, value| Value::Map([(key, value)].into_iter().collect());
    let one = |value| Value::Array(Array(vec![value]));
    let number = |number| described(Descriptor::Code(200), Value::Uint(number));
    [
        (
            "1.6.20: the size of a text is in octets; in arrays theirs counts letters",
            one("é".into()),
        ),
        (
            "1.2: an array has one constructor; theirs says the descriptor again in front of each value",
            Value::Array(Array(vec![number(1), number(2)])),
        ),
        (
            "1.2: each value in a map has its own constructor; theirs gives one behind a timestamp that of the timestamp",
            map(Timestamp::from(1).into(), Value::Long(300)),
        ),
        (
            "1.2: … and writes a list behind an array as an array",
            map(one(Value::Uint(1)), Value::List(vec![Value::Uint(2)])),
        ),
    ]
}

#[test]
fn what_theirs_writes_wrongly_is_known() {
    for (clause, value) in written() {
        let values = vec![value];
        let right = Speller::new(Random::new(1), false).all(&values);
        assert_eq!(ours::read(Any, &right).ok().as_ref(), Some(&values));
        let wrong = to_vec(&values[0]).expect("bytes");
        let read = ours::read(Any, &wrong).ok();
        assert!(
            read.as_ref() != Some(&values),
            "no such difference any more: {clause}"
        );
    }
}

fn hex(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    let byte = |place: usize| u8::from_str_radix(&digits[place..place + 2], 16);
    let places = (0..digits.len()).step_by(2);
    places
        .map(|place| byte(place).expect("hexadecimal"))
        .collect()
}
