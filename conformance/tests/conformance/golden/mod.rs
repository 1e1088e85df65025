// SPDX-License-Identifier: Apache-2.0
//! The golden data in `conformance/golden` is complete. `cli/tests/hind/golden` opens it with the program.

mod peer_stream;

use std::collections::BTreeSet;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use hind_engine::journal::Level;

/// The highest record kind of each level, from level 1 on.
const LAST_KINDS: [u8; 6] = [36, 36, 45, 49, 57, 63];
/// Level 5 also has these kinds. Their golden bytes are in the unit tests of `engine/src/journal/record`.
const UNRECORDED_KINDS: RangeInclusive<u8> = 58..=62;

/// The brokers whose stores have a level. From level 4 on, they have only what the level adds.
fn brokers(level: usize) -> &'static [&'static str] {
    match level {
        ..=3 => &["single", "primary", "backup"],
        4 => &["quiet", "source", "standby", "owner", "drained"],
        5 => &["owners", "counts", "stand-in", "site-main", "site-spare"],
        _ => &["set"],
    }
}

fn level(number: usize) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("golden/level-{number}"))
}

/// The kinds of the records in a segment file. It follows `FORMAT.md` and shares no code with the broker's reader.
fn kinds_in(segment: &[u8]) -> Vec<u8> {
    let number = |bytes: &[u8]| u32::from_le_bytes(bytes[..4].try_into().expect("four bytes"));
    assert!(segment.starts_with(b"HINDJRNL"));
    let generation = number(&segment[16..]);
    let (mut rest, mut kinds) = (&segment[64..], Vec::new());
    while rest.len() >= 40 && number(&rest[4..]) == generation {
        let end = 40 + number(&rest[8..]) as usize;
        assert_eq!(crc32c::crc32c(&rest[8..end]), number(rest));
        kinds.push(rest[12]);
        rest = &rest[end.next_multiple_of(8)..];
    }
    kinds
}

#[test]
fn every_level_up_to_the_highest_of_this_build_has_golden_data() {
    let highest = Level::HIGHEST.0 as usize;
    for number in 1..=highest {
        for name in brokers(number).iter().chain(&["peer-stream.txt"]) {
            let path = level(number).join(name);
            let advice = "see conformance/golden/README.md";
            assert!(path.exists(), "{} is missing; {advice}", path.display());
        }
    }
    assert_eq!(LAST_KINDS.len(), highest);
}

#[test]
fn the_manifests_state_the_level_of_their_folder() {
    for number in 1..=Level::HIGHEST.0 {
        for broker in brokers(number as usize) {
            let journal = level(number as usize).join(broker).join("journal");
            let manifest = fs::read(journal.join("journal.manifest")).ok();
            let stated = manifest.map(|bytes| bytes[8..12].to_vec());
            let expected = (number > 1).then(|| number.to_le_bytes().to_vec());
            assert_eq!(stated, expected, "{}", journal.display());
        }
    }
}

#[test]
fn the_journals_of_every_level_hold_every_record_kind_of_that_level() {
    let mut kinds = BTreeSet::new();
    for (number, last) in (1..).zip(LAST_KINDS) {
        let mut added: &[&str] = &[];
        if number <= 3 {
            kinds.clear();
            added = &["node", "history"][..number - 1];
        }
        for broker in brokers(number).iter().chain(added) {
            let journal = level(number).join(broker).join("journal");
            for entry in fs::read_dir(journal).expect("a journal") {
                let path = entry.expect("an entry").path();
                if path.extension().is_some_and(|it| it == "hjn") {
                    kinds.extend(kinds_in(&fs::read(path).expect("a segment")));
                }
            }
        }
        kinds.retain(|it| !UNRECORDED_KINDS.contains(it));
        let expected = (1..=last).filter(|it| !UNRECORDED_KINDS.contains(it));
        assert_eq!(kinds, expected.collect(), "level {number}");
    }
}
