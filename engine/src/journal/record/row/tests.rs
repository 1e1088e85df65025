// SPDX-License-Identifier: Apache-2.0
//! The stored texts of every table.

use hind_model::id::SettingId;
use hind_model::random::Random;

use super::Table::*;
use super::*;
use crate::journal::record::tests::{decode, encode};
use crate::journal::record::{ClusterEntry, Record};

/// Rows as the releases have written them.
const GOLDEN: &[(Table, &str, &str)] = &[
    (Groups, "g 1.q", "q node"),
    (Deletions, "a/b", ""),
    (Deletions, "a/b", "elsewhere"),
    (ScaleDowns, "node", "h:1 target"),
    (ScaleDowns, "node", " target"),
    (Connectors, "c", "tcp://h:1?a=b"),
    (Bridges, "b", r#"{"a": 1}"#),
    (SessionMoves, "7 node a client", "offered 8"),
    (SessionMoves, "7 node a client", "sending 8 9 10"),
    (SessionMoves, "7 node ", "ended 8"),
    (SessionMoves, "7 node c", "discarded 8"),
    (SessionMoves, "7 node c", "creating 8"),
    (SessionMoves, "7 node c", "arriving 8"),
    (SessionMoves, "7 node c", "merging 8"),
    (Mirrors, "target", ""),
    (Mirrors, "to far away", "3 4"),
    (Mirrors, "to target", ""),
    (Mirrors, "to m", "for a, !b"),
    (Mirrors, "to m", "without queues"),
    (MirrorAcknowledgements, "1 2 a node", "6 0 0 0 "),
    (MirrorAcknowledgements, "1 2 node", "8 3 4 5 a site"),
    (MirrorSpans, "1 a node", "2 3"),
    (RouterTargets, "r\0k\0", "node"),
    (Stamps, "a.#", r#"{"stampNodeId":true,"historyMaxAge":-1}"#),
];

#[test]
fn every_row_keeps_its_texts() {
    for &(table, key, value) in GOLDEN {
        let row = Row::parse(table, key, value).expect(key);
        let found = (row.key().table(), row.key().text(), row.value());
        assert_eq!(found, (table, key.into(), value.into()));
    }
}

#[test]
fn a_move_is_read_with_its_stage_and_its_retired_queues() {
    let state = Move {
        time: 7,
        node: "node".into(),
        stage: MoveStage::Sending,
        session: ClientSessionId(8),
    };
    let expected = Row::SessionMove {
        client_id: "a client".into(),
        state,
        retired: vec![QueueId(9), QueueId(10)],
    };
    let row = Row::parse(SessionMoves, "7 node a client", "sending 8 9 10");
    assert_eq!(row, Some(expected));
}

#[test]
fn a_malformed_row_is_refused() {
    for (table, key, value) in [
        (Deletions, "a", "here"),
        (ScaleDowns, "node", "target"),
        (Connectors, "c", "udp://h"),
        (Bridges, "b", "[]"),
        (SessionMoves, "7 node", "offered 8"),
        (SessionMoves, "7 node c", "lost 8"),
        (SessionMoves, "7 node c", "sending 8 x"),
        (Mirrors, "from m", ""),
        (Mirrors, "target", "3 4"),
        (Mirrors, "to m", "3 x"),
        (MirrorAcknowledgements, "1 2 node", "0 0 0 0 site"),
        (MirrorAcknowledgements, "1 x node", "6 0 0 0 site"),
        (MirrorSpans, "1 node", "2"),
        (RouterTargets, "r", "node"),
        (PreservedCounts, "a", "true"),
        (Stamps, "a", r#"{"stampNodeId":1}"#),
    ] {
        assert_eq!(Row::parse(table, key, value), None, "{key:?} {value:?}");
    }
}

#[test]
fn a_mutated_row_is_refused_or_is_written_as_it_was_read() {
    let mut random = Random::new(37);
    let mut mutate = |text: &str| {
        let mut bytes = text.as_bytes().to_vec();
        let at = random.number() as usize % (bytes.len() + 1);
        let letter = b" 0-9x\0\"{"[random.number() as usize % 8];
        bytes.splice(
            at..bytes.len().min(at + random.number() as usize % 3),
            [letter],
        );
        String::from_utf8(bytes).expect("ASCII")
    };
    let mut accepted = 0;
    for &(table, key, value) in GOLDEN.iter().cycle().take(5_000) {
        for (key, value) in [(&*mutate(key), value), (key, &mutate(value))] {
            if let Some(row) = Row::parse(table, key, value) {
                let again = Row::parse(table, &row.key().text(), &row.value());
                assert_eq!(again, Some(row), "{key:?} {value:?}");
                accepted += 1;
            }
        }
    }
    assert!((1_000..9_000).contains(&accepted), "{accepted}");
}

#[test]
fn the_rows_of_named_transfers_keep_the_bytes_of_level_5() {
    for (kind, row, numbers) in [
        (
            60,
            Row::Incarnation {
                first: 2,
                random: 3,
            },
            &[1_u64, 2, 3][..],
        ),
        (61, Row::LinkedQueue(QueueId(2)), &[1, 2]),
    ] {
        let record = Record::ClusterEntry(ClusterEntry::new(SettingId(1), 0, row));
        let golden = Vec::from_iter(numbers.iter().flat_map(|it| it.to_le_bytes()));
        assert_eq!(encode(&record), golden);
        assert_eq!(decode(kind, &golden), Some(record));
    }
}
