// SPDX-License-Identifier: Apache-2.0
//! The bytes of the rows that no golden journal has.

use super::*;

pub(super) fn of_mirror_copies() -> [Record; 4] {
    let stretch = Stretch {
        first: 1,
        end: 5,
        source: 2,
        source_end: 7,
        unmatched: 3,
    };
    let alignment = Alignment {
        next: 8,
        last_id: 9,
        deleted_end: 1,
        stretches: vec![stretch],
    };
    let rows = [
        CopyRow::Consumed(
            IdBlock {
                queue: 1,
                origin: 2,
                number: 3,
            },
            [4; 8],
        ),
        CopyRow::Alignment(HistoryId(1), 2, alignment),
        CopyRow::Revision(
            HistoryId(1),
            "billing".into(),
            Revision {
                time: 2,
                is_removed: true,
            },
        ),
        CopyRow::Unmet("dr".into()),
    ];
    rows.map(|it| Record::ClusterEntry(ClusterEntry::new(SettingId(81), 0, Row::MirrorCopy(it))))
}

#[test]
fn the_rows_of_a_mirrors_copy_keep_the_bytes_of_level_5() {
    let numbers = |all: &[u64]| Vec::from_iter(all.iter().flat_map(|it| it.to_le_bytes()));
    let golden = [
        [&b"\0"[..], &numbers(&[1, 2, 3]), &numbers(&[4; 8])].concat(),
        [
            &b"\x01"[..],
            &numbers(&[1, 2, 8, 9, 1]),
            b"\x01\0\0\0",
            &numbers(&[1, 5, 2, 7, 3]),
        ]
        .concat(),
        [
            &b"\x02"[..],
            &numbers(&[1]),
            b"\x07\0\0\0billing",
            &numbers(&[2]),
            b"\x01",
        ]
        .concat(),
        b"\x04\x02\0\0\0dr".to_vec(),
    ];
    for (record, golden) in of_mirror_copies().into_iter().zip(golden) {
        let golden = [numbers(&[81]), golden].concat();
        assert_eq!(encode(&record), golden);
        assert_eq!(decode(55, &golden), Some(record));
    }
}

pub(super) fn of_queues() -> [Record; 2] {
    let (queue, message) = (QueueId(2), MessageId(3));
    let send = received_send::ReceivedSend {
        digest: 5 << 64 | 4,
        copies: vec![received_send::ReceivedCopy {
            queue,
            message,
            node: 6,
        }],
    };
    [Row::ReplacedValue(queue, message), Row::ReceivedSend(send)]
        .map(|it| Record::ClusterEntry(ClusterEntry::new(SettingId(1), 0, it)))
}

#[test]
fn replaced_values_and_received_sends_keep_the_bytes_of_level_5() {
    let numbers = |all: [u64; 3]| all.map(u64::to_le_bytes).concat();
    let golden = [
        (58, numbers([1, 2, 3])),
        (
            59,
            [numbers([1, 4, 5]), vec![1, 0, 0, 0], numbers([2, 3, 6])].concat(),
        ),
    ];
    for (record, (kind, golden)) in of_queues().into_iter().zip(golden) {
        assert_eq!(encode(&record), golden);
        assert_eq!(decode(kind, &golden), Some(record));
    }
}
