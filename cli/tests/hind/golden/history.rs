// SPDX-License-Identifier: Apache-2.0
//! The golden histories: as a broker reads them, and in the hands of the data tools.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::data_tools::data;
use super::stomp::Stomp;
use super::{check, files, golden, instance, level_4, list, read, text};
use crate::program::Place;
use crate::run::Running;

/// The messages of `history.kept`.
const KEPT: u64 = 24;

pub(super) fn keep_histories(place: &Place) {
    let settings = format!("<address-settings>{}", read(&golden().join("history.xml")));
    let xml = read(&place.path("i/etc/broker.xml")).replace("<address-settings>", &settings);
    place.write("i/etc/broker.xml", &xml);
}

fn with_histories() -> Place {
    let place = instance(&golden().join("level-3/history"), "", 0);
    keep_histories(&place);
    place
}

fn assert_whole(place: &Place) {
    let broker = Running::start(place, &[]);
    check(&golden().join("level-3/history.json"), place, broker.port);
}

/// The lines of `data print` about histories.
fn listing(place: &Place, options: &[&str]) -> Vec<String> {
    let out = data(place, &[&["print"], options].concat()).out;
    let lines = out
        .lines()
        .filter(|it| it.starts_with("history ") || it.starts_with("  stored-offset"));
    lines.map(String::from).collect()
}

/// The records of the journal, each with its file, its kind and its bytes there. This follows `FORMAT.md`.
fn records(place: &Place) -> Vec<(PathBuf, u8, Range<usize>)> {
    let (mut all, journal) = (Vec::new(), place.path("i/data/journal"));
    for number in 1.. {
        let path = journal.join(format!("hind-data-{number}.hjn"));
        let Ok(file) = fs::read(&path) else { break };
        let mut at = 64;
        while at + 40 <= file.len() && file[at + 4..at + 8] == file[16..20] {
            let length = u32::from_le_bytes(*file[at + 8..].first_chunk().expect("a head"));
            let end = at + 40 + length as usize;
            all.push((path.clone(), file[at + 12], at..end));
            at = end.next_multiple_of(8);
        }
    }
    all
}

fn flip(path: &Path, at: usize) {
    let mut file = fs::read(path).expect("read");
    file[at] ^= 1;
    fs::write(path, file).expect("written");
}

#[test]
fn the_histories_of_a_killed_broker_have_their_messages_and_offsets() {
    assert_whole(&with_histories());
}

#[test]
fn the_histories_of_release_0_5_have_their_messages_and_offsets() {
    let release = golden().join("release-0.5.0");
    let place = instance(&release.join("history"), "", 0);
    keep_histories(&place);
    let broker = Running::start(&place, &[]);
    check(&release.join("history.json"), &place, broker.port);
}

#[test]
fn print_lists_histories_and_an_export_warns_that_it_lacks_them() {
    let place = with_histories();
    let all = listing(&place, &[]);
    let kept = format!("history \"history.kept\" first=0 next={KEPT} pages=");
    assert!(all[0].starts_with(&kept), "{all:?}");
    assert_eq!(all[1], "  stored-offset 5 consumer=\"billing\"");
    assert_eq!(listing(&place, &["--safe"])[1], "  stored-offset 5");
    let warnings = data(&place, &["exp"]).err;
    assert!(warnings.contains("Warning: 3 histories"), "{warnings}");
}

#[test]
fn compaction_keeps_histories_whole() {
    let place = with_histories();
    let before = listing(&place, &[]);
    for _ in 0..2 {
        data(&place, &["compact"]);
        assert!(!place.path("i/data/journal/hind-data-1.hjn").exists());
        assert_eq!(listing(&place, &[]), before);
    }
    assert_whole(&place);
}

#[test]
fn recovery_restores_a_history_and_its_page_from_the_files_when_their_records_are_lost() {
    let place = with_histories();
    // The first history's own record, and all records of its first page.
    let records = records(&place);
    let sealed = records
        .iter()
        .position(|(_, kind, _)| *kind == 43)
        .expect("a page");
    let page = |(path, _, bytes): &(PathBuf, u8, Range<usize>), at: usize| {
        fs::read(path).expect("read")[bytes.start + 40 + at..][..8].to_vec()
    };
    let first = page(&records[sealed], 8);
    for record @ (path, kind, bytes) in &records[..=sealed] {
        if [41, 43].contains(kind) || *kind == 42 && page(record, 24) == first {
            flip(path, bytes.start);
        }
    }
    let out = data(&place, &["recover"]).out;
    let kept = format!("Kept: {KEPT} messages of the history of history.kept");
    assert!(
        out.contains("Lost: journal record") && out.contains(&kept),
        "{out}"
    );
    assert_whole(&place);
}

#[test]
fn recovery_counts_what_a_damaged_file_has_lost_and_readers_get_the_rest() {
    let place = with_histories();
    let paging = place.path("i/data/paging");
    let has_message = |(name, file): (PathBuf, Vec<u8>)| {
        let at = file.windows(7).position(|it| it == b"kept 02")?;
        Some((name, at))
    };
    let (name, at) = files(&paging)
        .into_iter()
        .find_map(has_message)
        .expect("a sealed page");
    flip(&paging.join(&name), at);
    let out = data(&place, &["recover"]).out;
    for line in [
        format!("Lost: 1 messages in {}", name.display()),
        "Lost: 1 messages of the history of history.kept".to_owned(),
        format!("Kept: {} messages of the history of history.kept", KEPT - 1),
    ] {
        assert!(out.contains(&line), "{line}: {out}");
    }
    let broker = Running::start(&place, &[]);
    let found = Stomp::connect(broker.port)
        .consume("history.kept;x-stream-offset=first", KEPT as usize - 1);
    let offsets = Vec::from_iter(list(&found).iter().map(|it| text(&it["x-stream-offset"])));
    let expected = (0..KEPT).filter(|it| *it != 2).map(|it| it.to_string());
    assert_eq!(offsets, Vec::from_iter(expected));
}

#[test]
fn a_history_that_compaction_has_rewritten_has_its_messages_and_no_file() {
    for level in level_4() {
        let place = instance(&level.join("quiet"), "", 0);
        keep_histories(&place);
        let broker = Running::start(&place, &[]);
        check(&level.join("quiet.json"), &place, broker.port);
        let has_file = |name: &str| name.starts_with("hind-history-");
        assert_eq!(super::files_named(&place.path("i/data"), &has_file), []);
    }
}

#[test]
fn a_stored_offset_keeps_its_start_time() {
    for level in level_4() {
        let place = instance(&level.join("owner"), "", 0);
        keep_histories(&place);
        let broker = Running::start(&place, &[]);
        check(&level.join("owner.json"), &place, broker.port);
    }
}
