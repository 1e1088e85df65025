// SPDX-License-Identifier: Apache-2.0
//! Mutates frames, and decides which mutations are safe to give to the other implementation.

use hind_conformance::simulator::random::Random;

use crate::amqp_codec::theirs::Kind;

/// Bytes that often expose bugs: ends of ranges, and constructors.
const EDGE_BYTES: [u8; 20] = [
    0, 1, 2, 0x7f, 0x80, 0xfe, 0xff, 0x40, 0x41, 0x43, 0x45, 0x52, 0x53, 0xa1, 0xa3, 0xb0, 0xc0,
    0xc1, 0xd0, 0xe0,
];

/// Changes, takes away and puts in a few bytes, or cuts off the rest.
pub fn mutate(bytes: &mut Vec<u8>, random: &mut Random) {
    for _ in 0..=random.index(3) {
        if bytes.is_empty() {
            return;
        }
        let place = random.index(bytes.len());
        match random.below(10) {
            0..4 => bytes[place] ^= 1 << random.below(8),
            4..7 => bytes[place] = random.pick(&EDGE_BYTES),
            7 => bytes.insert(place, random.pick(&EDGE_BYTES)),
            8 => drop(bytes.remove(place)),
            _ => bytes.truncate(place),
        }
    }
}

/// Whether each length and count says what is there, every array is of numbers, bytes or text, and outcomes without fields
/// have none.
///
/// The other implementation does not look at the lengths of lists and maps, and goes astray, up to gigabytes of memory, where
/// they are wrong.
pub fn is_sound(kind: Kind, bytes: &[u8]) -> bool {
    let mut rest = bytes;
    while let Some(after) = sound(rest, 0) {
        if after.is_empty() || kind != Kind::Message {
            return true;
        }
        rest = after;
    }
    false
}

/// The bytes after the first value, if that value is well-formed.
fn sound(bytes: &[u8], depth: usize) -> Option<&[u8]> {
    const DEPTH_MAX: usize = 16;
    let (constructor, rest) = bytes.split_first()?;
    if depth > DEPTH_MAX {
        return None;
    }
    match constructor {
        0 => {
            let value = sound(rest, depth + 1)?;
            let descriptor = &rest[..rest.len() - value.len()];
            let has_fields = !matches!(descriptor.last(), Some(0x24 | 0x26));
            if !has_fields && value.first() != Some(&0x45) {
                return None;
            }
            sound(value, depth + 1)
        }
        _ => data(*constructor, rest, depth),
    }
}

fn data(constructor: u8, bytes: &[u8], depth: usize) -> Option<&[u8]> {
    let width = match constructor >> 4 {
        0x4 => 0,
        0x5 => 1,
        0x6 => 2,
        0x7 => 4,
        0x8 => 8,
        0x9 => 16,
        kind @ 0xa.. => {
            let is_wide = kind % 2 == 1;
            let (size, rest) = number(bytes, is_wide)?;
            let (inside, rest) = rest.split_at_checked(size)?;
            let left = match kind {
                0xa | 0xb => &[],
                _ => items(constructor, number(inside, is_wide)?, depth + 1)?,
            };
            return left.is_empty().then_some(rest);
        }
        _ => return None,
    };
    bytes.get(width..)
}

fn items(of: u8, (count, mut inside): (usize, &[u8]), depth: usize) -> Option<&[u8]> {
    if of < 0xe0 {
        // A key without a value makes theirs panic.
        if of % 2 == 1 && count % 2 == 1 {
            return None;
        }
        for _ in 0..count {
            inside = sound(inside, depth)?;
        }
        return Some(inside);
    }
    let (constructor, mut inside) = inside.split_first()?;
    if count == 0 || !(0x50..0xc0).contains(constructor) {
        return None;
    }
    for _ in 0..count {
        inside = data(*constructor, inside, depth)?;
    }
    Some(inside)
}

fn number(bytes: &[u8], is_wide: bool) -> Option<(usize, &[u8])> {
    if is_wide {
        let (number, rest) = bytes.split_first_chunk()?;
        return Some((u32::from_be_bytes(*number) as usize, rest));
    }
    let (number, rest) = bytes.split_first()?;
    Some((usize::from(*number), rest))
}
