// SPDX-License-Identifier: Apache-2.0
//! Seeded mutations of a data directory: each gives a named error or a consistent result.

use hind_migration::Directory;
use hind_model::random::Random;

use crate::files::Files;
use crate::writer::*;

fn everything() -> Files {
    let first = JournalFile::new(1)
        .send(10)
        .update(10, reference(R))
        .send(11);
    let first = first.insert(12, large_message(12)).update(12, reference(Q));
    let first = first
        .update(11, (34, [long(Q), int(2)].concat()))
        .insert(13, duplicate_id("a", b"d"));
    let first = first
        .within(90)
        .send(14)
        .insert(15, page_transaction(90, 1));
    let second = JournalFile::new(2)
        .padded(512, 0)
        .within(90)
        .delete(11)
        .commit(1);
    let second = second
        .within(91)
        .send(16)
        .update(10, acknowledge(Q))
        .insert(17, page_transaction(91, 1));
    let second = second.insert(18, page_acknowledge(Q, 1, 0)).prepare(5, "x");
    let second = second
        .insert(19, page_acknowledge(R, 1, 1))
        .insert(20, (38, [xid("y"), vec![1]].concat()));
    let entries = [(30, None), (31, Some(90)), (32, Some(91))];
    broker([first, second])
        .with_page(
            1,
            &entries.map(|(id, within)| paged(message(id), within, &[Q, R])),
        )
        .with(Directory::LargeMessages, "12.msg", b"12".into())
}

fn mutate(bytes: &mut Vec<u8>, random: &mut Random) {
    let mut below = |end: usize| random.number() as usize % end.max(1);
    let at = below(bytes.len());
    let end = bytes.len().min(at + 1 + below(8));
    match below(8) {
        0 => bytes.truncate(at),
        1 => drop(bytes.drain(at..end)),
        2 => bytes.extend_from_within(at..),
        3 => bytes[at..end].fill([0, 0x7f, 0xff][below(3)]),
        4 => bytes[at..end].fill_with(|| below(256) as u8),
        _ => bytes
            .iter_mut()
            .skip(at)
            .take(1)
            .for_each(|it| *it ^= 1 << below(8)),
    }
}

/// Imports mutations of `files`, and returns how many were refused. [`Files::try_import`] checks each result.
pub fn check_mutations(files: &Files, seeds: u64) -> u64 {
    let mut refused = 0;
    for seed in 0..seeds {
        let (mut files, mut random) = (files.clone(), Random::new(seed));
        for _ in 0..=seed % 3 {
            let index = random.number() as usize % files.files.len();
            let file = files.files.values_mut().nth(index).expect("it is in range");
            let mut bytes = file.to_vec();
            mutate(&mut bytes, &mut random);
            *file = bytes.into();
        }
        let outcome = std::panic::catch_unwind(move || {
            let is_refused = files.try_import(false).is_err();
            let skipped = files.try_import(true).expect("nothing stops it").summary;
            assert_eq!(is_refused, skipped.skipped_count > 0);
            assert!(files.longest_read <= 4 << 20);
            is_refused
        });
        refused += u64::from(outcome.unwrap_or_else(|_| panic!("seed {seed}")));
    }
    refused
}

#[test]
fn mutated_files_give_a_named_error_or_a_consistent_result() {
    assert_eq!(everything().import().bodies("q"), [10, 12, 14, 30, 31]);
    let refused = check_mutations(&everything(), 1_500);
    assert!((1..1_500).contains(&refused), "{refused} were refused");
}
