// SPDX-License-Identifier: Apache-2.0
//! The golden archive, and what a reader does with changed ones.

use hind_engine::journal::Level;
use hind_model::random::Random;

use super::format::{Name, Writer};
use super::*;

type Entries = Vec<(Name, Vec<u8>)>;

fn golden() -> Vec<u8> {
    std::fs::read(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/archive/version-1.hind"
    ))
    .expect("the golden archive")
}

fn check(bytes: &[u8]) -> io::Result<Contents> {
    verify(Reader::open(bytes)?)
}

fn refusal(bytes: &[u8]) -> String {
    check(bytes).expect_err("an invalid archive").to_string()
}

/// The golden archive after a change, with valid checksums.
fn changed(change: impl FnOnce(&mut Description, &mut Entries)) -> Vec<u8> {
    let rewrite = || {
        let (mut reader, mut entries) = (Reader::open(io::Cursor::new(golden()))?, Vec::new());
        while let Some((name, size)) = reader.next_entry()? {
            entries.push((name, reader.whole(size)?));
        }
        change(&mut reader.description, &mut entries);
        let mut writer = Writer::begin(Vec::new(), &reader.description)?;
        for (name, bytes) in entries {
            writer.entry(&name, bytes.len() as u64)?;
            writer.data(&bytes)?;
        }
        writer.end().map(|()| writer.out)
    };
    rewrite().expect("a valid archive")
}

fn below(random: &mut Random, limit: usize) -> usize {
    usize::try_from(random.number() % limit as u64).expect("below a usize")
}

fn flip(random: &mut Random, bytes: &mut [u8]) {
    bytes[below(random, bytes.len())] ^= 1 << below(random, 8);
}

#[test]
fn the_golden_archive_is_read_and_written_byte_for_byte() {
    let contents = check(&golden()).expect("a valid archive");
    let queues = Vec::from_iter(
        contents
            .queues
            .iter()
            .map(|it| (&*it.0, it.1))
            .filter(|it| it.1 > 0),
    );
    assert_eq!(queues, [("large", 1), ("paged", 20), ("plain", 3)]);
    assert_eq!(contents.histories, [("paged".to_owned(), 20)]);
    assert_eq!((contents.etc.count(), contents.damage.len()), (2, 0));
    assert!(changed(|_, _| {}) == golden());
}

#[test]
fn a_truncation_a_flipped_bit_or_an_addition_is_refused() {
    let (golden, mut random) = (golden(), Random::new(1));
    let inner = Vec::from_iter((0..200).map(|_| below(&mut random, golden.len())));
    for at in (0..300)
        .chain(inner)
        .chain(golden.len() - 100..golden.len())
    {
        assert!(refusal(&golden[..at]).contains("truncated"), "cut at {at}");
        let mut bytes = golden.clone();
        flip(&mut random, &mut bytes[at..=at]);
        assert!(check(&bytes).is_err(), "flip at {at}");
    }
    assert!(refusal(&golden.repeat(2)).contains("follows its end"));
}

#[test]
fn a_newer_version_or_level_is_not_called_damage() {
    let mut bytes = golden();
    bytes[8] = 2;
    assert!(refusal(&bytes).contains("has version 2"));
    assert!(refusal(&changed(|it, _| it.level = Level(99))).contains("has format level 99"));
}

#[test]
fn a_path_that_leaves_the_directory_is_refused() {
    let with = |path: &str| {
        changed(|_, entries| {
            entries.retain(|it| !matches!(it.0, Name::Etc(_)));
            entries.push((Name::Etc(path.to_owned()), vec![1]));
        })
    };
    for path in [
        "",
        "/x",
        "..",
        "../x",
        "a/../../x",
        "a//b",
        "./x",
        "a/",
        "a\0",
        "a\nb",
        &"x".repeat(1025),
    ] {
        assert!(refusal(&with(path)).contains("unsafe path"), "{path:?}");
    }
    assert!(check(&with("a/b..c")).is_ok());
}

#[test]
fn a_missing_or_repeated_file_is_noticed_despite_valid_checksums() {
    assert!(refusal(&changed(|_, it| drop(it.remove(0)))).contains("lacks hind-data-"));
    assert!(refusal(&changed(|_, it| it.insert(1, it[1].clone()))).contains("out of order"));
    let damage = |bytes: Vec<u8>| check(&bytes).expect("valid frames").damage.concat();
    assert!(
        damage(changed(
            |_, it| it.retain(|it| !matches!(it.0, Name::File(_)))
        ))
        .contains(".hlm is missing")
    );
    assert!(damage(changed(|it, _| it.end.0 += 1)).contains("the journal ends at"));
}

#[test]
fn damage_from_the_brokers_disk_is_reported_or_changes_nothing() {
    let (intact, mut reported) = (check(&golden()).expect("a valid archive"), 0);
    for seed in 0..300 {
        let mut random = Random::new(seed);
        let bytes = changed(|_, entries| {
            let at = below(&mut random, entries.len() - intact.etc.count());
            flip(&mut random, &mut entries[at].1);
        });
        let contents = check(&bytes).expect("valid frames");
        match contents.damage.is_empty() {
            true => assert_eq!(contents.queues, intact.queues, "seed {seed}"),
            false => reported += 1,
        }
    }
    // Only padding has no checksum.
    assert!(reported > 270, "{reported}");
}
