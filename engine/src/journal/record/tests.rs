// SPDX-License-Identifier: Apache-2.0
//! Every kind of payload: there and back, and no shorter one taken for it.

mod golden_rows;

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::client_session::{ClientSubscription, Will};
use hind_model::id::{LargeId, PageId, Xid};
use hind_model::message::{
    Body, Kind, LargeBody, Message, Original, PropertiesBuilder, Published, Qos, Value,
};
use hind_model::security::user::Identity;
use smallvec::smallvec;

use super::merged::Progress;
use super::*;
use crate::journal::file::FIRST_HISTORY_PAGE;
use crate::journal::{Branch, Position};

fn messages() -> Vec<Record> {
    let plain = Message::new("".into(), Kind::Default, Bytes::new());
    let mut properties = PropertiesBuilder::default();
    properties.push("colour", Value::Text("red"));
    let mut full = Message::new("größe".into(), Kind::Text, Bytes::from_static(b"body"));
    full.id = MessageId(u64::MAX);
    full.durable = false;
    full.priority = 9;
    full.timestamp = 1;
    full.expiration = 2;
    full.user_id = Some("ID:1".into());
    full.published = Some(Published {
        client_id: "c".into(),
        qos: Qos::ExactlyOnce,
        retain: true,
        stored: false,
    });
    full.properties = properties.finish();
    let mut large = full.clone();
    large.body = Body::Large(LargeBody {
        id: LargeId(6),
        size: 1 << 40,
    });
    let mut foreign = full.clone();
    foreign.original =
        Some(Original::whole(b"annotations", b"head").with_properties_in_place(true));
    let mut sewn = large.clone();
    sewn.original = Some(Original::in_parts(
        b"annotations",
        b"head",
        b"tail",
        b"seams",
    ));
    let route = Route {
        queue: QueueId(3),
        count: 4,
        scheduled: 5,
    };
    let record = |message, routes| {
        Record::Message(MessageRecord {
            message: Arc::new(message),
            routes,
        })
    };
    vec![
        record(plain, smallvec![]),
        record(full, smallvec![route, Route { count: 0, ..route }]),
        record(large, smallvec![route]),
        record(foreign, smallvec![route]),
        record(sewn, smallvec![route]),
    ]
}

fn bindings() -> Vec<Record> {
    let mut records = vec![];
    for bits in 0..16_u8 {
        let bit = |n: u8| bits & (1 << n) != 0;
        records.push(Record::Address(AddressRecord {
            id: AddressId(1),
            name: "orders".into(),
            anycast: bit(0),
            multicast: bit(1),
            auto_created: bit(2),
            paused: bit(3),
            temporary: bit(0) && bit(3),
        }));
        records.push(Record::Queue(QueueRecord {
            id: QueueId(2),
            name: "orders".into(),
            address: AddressId(1),
            routing: match bit(0) {
                true => RoutingType::Anycast,
                false => RoutingType::Multicast,
            },
            filter: if bit(1) { "a = 1" } else { "" }.into(),
            user: if bit(1) { "" } else { "guest" }.into(),
            options: vec![("max-consumers".into(), "1".into()); usize::from(bits) % 3],
            auto_created: bit(2),
            paused: bit(3),
        }));
    }
    records
}

fn client_sessions() -> Vec<Record> {
    let session = ClientSessionId(31);
    let packet = PacketId(32);
    let mut will = Message::new("wills".into(), Kind::Bytes, Bytes::from_static(b"gone"));
    will.durable = false;
    let roles = ["one".to_owned(), "two".to_owned()];
    let flight = |qos| Flight {
        queue: QueueId(33),
        message: MessageId(34),
        qos,
        place: (qos == Qos::ExactlyOnce).then_some(PagePlace {
            page: PageId(35),
            index: 36,
        }),
    };
    let plain = ClientSessionRecord {
        id: session,
        client_id: "client".into(),
        expiry: SessionExpiry::NEVER,
        left: 35,
        will: None,
        sent: vec![],
        received: vec![],
        inbound: vec![],
    };
    let full = ClientSessionRecord {
        will: Some(Arc::new(SignedWill {
            will: Will {
                message: will.clone(),
                routing: Some(RoutingType::Multicast),
                retain: true,
                delay_s: 36,
            },
            identity: Identity {
                user: "u".into(),
                roles: Arc::new(roles.into()),
                is_member: false,
                seat: None,
            },
        })),
        sent: vec![
            (packet, flight(Qos::AtLeastOnce)),
            (PacketId(1), flight(Qos::ExactlyOnce)),
        ],
        received: vec![PacketId(65_535)],
        inbound: vec![PacketId(3), PacketId(2)],
        ..plain.clone()
    };
    let subscription = |identifier: Option<u32>| SubscriptionRecord {
        id: SubscriptionId(37),
        session,
        queue: "client.a".into(),
        shared: identifier.is_none(),
        subscription: ClientSubscription {
            filter: "a/+".into(),
            qos: Qos::ExactlyOnce,
            no_local: identifier.is_some(),
            retain_as_published: identifier.is_none(),
            retain_handling: 2,
            identifier,
        },
        owed: identifier.map(|_| vec!["a".into(), "".into()]),
    };
    vec![
        Record::Retained(MessageRecord {
            message: Arc::new(will),
            routes: smallvec![],
        }),
        Record::RetainedRemoved(MessageId(38)),
        Record::ClientSession(plain),
        Record::ClientSession(full),
        Record::ClientSessionRemoved(session),
        Record::ClientSessionLeft {
            session,
            at: 39,
            expiry: SessionExpiry(40),
            will: true,
        },
        Record::Subscription(subscription(None)),
        Record::Subscription(subscription(Some(41))),
        Record::SubscriptionRemoved(SubscriptionId(42)),
        Record::PacketSent {
            session,
            packet,
            flight: flight(Qos::AtLeastOnce),
        },
        Record::PacketAcknowledged {
            session,
            packet,
            flight: flight(Qos::ExactlyOnce),
            received: true,
        },
        Record::PacketCompleted { session, packet },
        Record::PacketTaken { session, packet },
        Record::PacketReleased { session, packet },
    ]
}

fn prepared() -> Vec<Record> {
    let xid = Xid {
        format: -7,
        global: Bytes::from_static(b"global"),
        branch: Bytes::new(),
    };
    let waiting = PreparedRecord {
        id: PreparedId(43),
        xid,
        at: 44,
        heuristic: None,
        acknowledged: vec![(QueueId(45), MessageId(46)), (QueueId(1), MessageId(2))],
    };
    let ended = |heuristic| {
        Record::Prepared(PreparedRecord {
            heuristic: Some(heuristic),
            acknowledged: vec![],
            ..waiting.clone()
        })
    };
    let routings = [
        None,
        Some(RoutingType::Anycast),
        Some(RoutingType::Multicast),
    ];
    let sends = messages().into_iter().zip(routings);
    let sends = sends.map(|(record, routing)| {
        let Record::Message(message) = record else {
            unreachable!("they are messages");
        };
        Record::PreparedSend(PreparedSendRecord {
            branch: PreparedId(43),
            routing,
            message: MessageRecord {
                routes: smallvec![],
                ..message
            },
        })
    });
    let mut records: Vec<Record> = sends.collect();
    records.extend([
        ended(Heuristic::Committed),
        ended(Heuristic::RolledBack),
        Record::Prepared(waiting),
        Record::PreparedEnded(PreparedId(47)),
    ]);
    records
}

fn histories() -> Vec<HistoryRecord> {
    let (history, page) = (HistoryId(48), PageId(FIRST_HISTORY_PAGE.0 + 49));
    let at = HistoryPlace {
        history,
        place: PagePlace { page, index: 2 },
        offset: 50,
        time: 51,
    };
    let own = messages().into_iter().map(|record| match record {
        Record::Message(record) => EntryContent::Own(MessageRecord {
            routes: smallvec![],
            ..record
        }),
        _ => unreachable!("they are messages"),
    });
    let contents = own.chain([EntryContent::Next(MessageId(52))]);
    let mut records =
        Vec::from_iter(contents.map(|content| HistoryRecord::Entry(HistoryEntry { at, content })));
    let point = |index, byte| IndexPoint {
        index,
        byte,
        time: 53,
    };
    records.extend([
        HistoryRecord::Bounds(HistoryBounds {
            id: history,
            address: "orders".into(),
            first: 48,
            next: 54,
            time: 55,
        }),
        HistoryRecord::Page(HistoryPage {
            id: page,
            history,
            first: 48,
            messages: 6,
            size: 200_000,
            time: 56,
            index: vec![point(0, 72), point(4, 140_000)],
            large: [(1, LargeId(57)), (5, LargeId(58))].into(),
            large_bytes: 59,
        }),
        HistoryRecord::Offset(StoredOffset {
            id: HistoryId(60),
            history,
            name: "billing".into(),
            offset: 61,
        }),
        HistoryRecord::Owner(OffsetOwner::default()),
        HistoryRecord::Owner(OffsetOwner {
            offset: HistoryId(60),
            user: Some("ann".into()),
            is_of_session: true,
            idle_since: 1,
            not_before: 2,
        }),
        HistoryRecord::Removed(HistoryId(60)),
        HistoryRecord::Rewritten { page, entries: 62 },
    ]);
    records
}

fn all() -> Vec<Record> {
    let (queue, message) = (QueueId(7), MessageId(8));
    let mut records = vec![
        Record::Branch(BranchStart {
            branch: Branch {
                epoch: 1,
                holder: 2,
            },
            in_sync: vec![[3; 16], [4; 16]],
            forced: true,
        }),
        Record::Acknowledge { queue, message },
        Record::DeliveryCount {
            queue,
            message,
            count: 9,
        },
        Record::Scheduled {
            queue,
            message,
            at: 10,
        },
        Record::DuplicateId(DuplicateIdRecord {
            address: "orders".into(),
            id: Bytes::from_static(b"\x00once"),
            sequence: 11,
        }),
        Record::AddressRemoved(AddressId(12)),
        Record::QueueRemoved(queue),
        Record::IdCounter(13),
        Record::Synced(Note {
            synced: Position(14),
            whole_from: Position(3),
        }),
        Record::SettingRemoved(SettingId(15)),
        Record::DuplicateIdsCleared("orders".into()),
        Record::Merged(MergedRecord {
            branch: Branch {
                epoch: 16,
                holder: 17,
            },
            after: Position(18),
            progress: Progress {
                message: MessageId(19),
                place: Some(PagePlace {
                    page: PageId(20),
                    index: 21,
                }),
            },
        }),
    ];
    let kinds = [
        SettingKind::Address,
        SettingKind::Security,
        SettingKind::Divert,
    ];
    records.extend(kinds.map(|kind| {
        Record::Setting(SettingRecord {
            id: SettingId(16),
            kind,
            name: "orders.#".into(),
            text: r#"{"maxSizeBytes":1}"#.into(),
        })
    }));
    records.extend(messages());
    records.extend(client_sessions());
    records.extend(prepared());
    records.extend(bindings());
    records.extend(of_level_3());
    records.extend(histories().into_iter().map(Record::History));
    let standings = [Standing::Standby, Standing::Copy, Standing::TakenOver];
    records.push(Record::Mirrors(Box::new(MirrorsRecord {
        id: SettingId(63),
        runs: vec![(0, 64), (65, 66)],
        sources: standings.map(|it| ("source".into(), it)).into(),
        targets: vec![("dr".into(), "target".into())],
    })));
    records.push(Record::Drained(DrainedRecord {
        id: SettingId(68),
        queue: QueueId(67),
        name: "group.news".into(),
        address: "news".into(),
    }));
    records.push(Record::Owner(OwnerRecord {
        of: 69,
        user: "device".into(),
    }));
    records.extend([false, true].map(|is_on| {
        let pattern = "orders.#".into();
        let row = Row::PreservedCount { pattern, is_on };
        Record::ClusterEntry(ClusterEntry::new(SettingId(70), 0, row))
    }));
    records.extend(of_sites());
    records.extend(golden_rows::of_mirror_copies());
    records.extend(golden_rows::of_queues());
    records
}

fn of_sites() -> [Record; 11] {
    let former = |node: &str, is_complete| {
        vec![sites::FormerNode {
            node: node.into(),
            last_id: 73,
            is_complete,
        }]
    };
    let peer = sites::PeerSite {
        node: "there".into(),
        checkpoint: 74,
        their_checkpoint: 75,
        their_last_id: 76,
        trusted_from: 77,
        their_trusted_from: sites::BEHIND,
        restored_until: 78,
        term: sites::Term::default().next(sites::ActiveSite::There, true),
        is_dual: true,
        is_sync_suspended: true,
        is_replaced: false,
        formers: former("lost here", true),
        their_formers: former("lost there", false),
    };
    let tombstone = sites::Tombstone {
        of: sites::Deleted::Queue,
        name: "device.news".into(),
        address: "news".into(),
        seen: sites::Seen(vec![sites::SeenOf {
            origin: 79,
            received: 80,
            existing: 81,
        }]),
    };
    let claim = DuplicateClaim {
        time: 85,
        seen: 86,
        address: "orders".into(),
        checksum: 87,
        queues: vec![(QueueId(88), true)],
    };
    [
        (0, Row::StandIn(QueueId(72))),
        (
            0,
            Row::Subscription(SubscriptionMark::Shared {
                id: QueueId(72),
                is_durable: true,
            }),
        ),
        (
            0,
            Row::Subscription(SubscriptionMark::Merged("daily".into())),
        ),
        (0, Row::PeerSite(peer.into())),
        (82, Row::Tombstone(tombstone)),
        (0, Row::MirrorTransaction(QueueId(84))),
        (0, Row::SetSize(3)),
        (0, Row::MirrorCopy(CopyRow::Claim(89, 90, claim))),
        (
            0,
            Row::RankClock {
                millis: 91,
                lead: 92,
            },
        ),
        (
            0,
            Row::Incarnation {
                first: 93,
                random: 94,
            },
        ),
        (0, Row::LinkedQueue(QueueId(95))),
    ]
    .map(|(time, row)| Record::ClusterEntry(ClusterEntry::new(SettingId(71), time, row)))
}

/// The records that have another form at level 2.
pub(super) fn of_level_3() -> Vec<Record> {
    let entry = |table| {
        let (time, value) = match table {
            Table::Deletions => (23, "elsewhere"),
            Table::Connectors => (0, r#"tcp://h?a="b" c"#),
            Table::Bridges => (0, r#"{"a": "b c"}"#),
            _ => (23, r#"a "b" c"#),
        };
        let row = Row::parse(table, "g 1.q", value).expect(value);
        ClusterEntry::new(SettingId(22), time, row)
    };
    let binding = |(routing, is_durable, filter): (_, _, &str)| RemoteBindingRecord {
        id: QueueId(24),
        remote_id: u64::MAX - 25,
        distance: 2,
        routing,
        is_durable,
        member: "$.artemis.internal.sf.c.n".into(),
        address: "news".into(),
        cluster_name: "reader-n".into(),
        routing_name: "reader".into(),
        filter: filter.into(),
        precedence: 0,
    };
    let part = |kind| CommitPartRecord {
        id: PreparedId(26),
        part: CommitPart {
            commit: u128::MAX - 27,
            index: 28,
            kind,
        },
        at: 29,
        acknowledged: vec![(QueueId(30), MessageId(31)), (QueueId(30), MessageId(32))],
    };
    let bindings = [
        (None, false, ""),
        (Some(RoutingType::Anycast), true, ""),
        (Some(RoutingType::Multicast), true, "a = 1"),
    ];
    let parts = [PartKind::Inner, PartKind::Last, PartKind::Link].map(part);
    let mut records = vec![Record::RemoteBindingRemoved(QueueId(24))];
    records.extend(Table::OF_LEVEL_2.map(entry).map(Record::ClusterEntry));
    records.extend(bindings.map(binding).map(Record::RemoteBinding));
    records.extend(parts.map(Box::new).map(Record::CommitPart));
    records
}

pub(super) fn encode(record: &Record) -> BytesMut {
    let mut payload = BytesMut::new();
    record.encode_envelope(&mut payload);
    payload.put_slice(record.body().map_or(&[], |body| body));
    payload
}

pub(super) fn decode(kind: u8, payload: &[u8]) -> Option<Record> {
    Record::decode_as_written(kind, payload, &mut LastAddress::default())
}

#[test]
fn every_kind_comes_back_as_it_was_written() {
    let records = all();
    for record in &records {
        assert_eq!(
            decode(record.kind(), &encode(record)).as_ref(),
            Some(record)
        );
    }
    let paged = kind::PAGED..=kind::PAGE_PURGED;
    for number in kind::BRANCH..=kind::LAST {
        assert!(paged.contains(&number) || records.iter().any(|record| record.kind() == number));
    }
}

#[test]
fn a_payload_cut_anywhere_or_lengthened_is_refused() {
    for record in all() {
        let mut payload = encode(&record);
        for cut in 0..payload.len() {
            assert_eq!(
                decode(record.kind(), &payload[..cut]),
                None,
                "{record:?} at {cut}"
            );
        }
        payload.put_u8(0);
        assert_eq!(
            decode(record.kind(), &payload),
            None,
            "{record:?} lengthened"
        );
    }
}

/// Golden bytes of level 3, which later releases must read.
#[test]
fn a_cached_target_of_a_connection_router_keeps_its_bytes() {
    let [router, key, node] = ["r", "k", "n"].map(Into::into);
    let row = Row::RouterTarget { router, key, node };
    let record = Record::ClusterEntry(ClusterEntry::new(SettingId(22), 0, row));
    let golden = b"\x16\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\0\x03\0\0\0r\0k\x01\0\0\0n";
    assert_eq!(&encode(&record)[..], golden);
    assert_eq!(decode(37, golden), Some(record));
    let mut without_router = *golden;
    without_router[22] = b' ';
    assert_eq!(decode(37, &without_router), None);
}

#[test]
fn an_unknown_record_kind_is_refused() {
    assert_eq!(decode(0, &[0; 8]), None);
    assert_eq!(decode(kind::LAST + 1, &[0; 8]), None);
}

/// Whatever is read is what would be written: there is one payload per record.
#[test]
fn every_changed_byte_is_refused_or_means_something_else() {
    for record in all() {
        let payload = encode(&record);
        for at in 0..payload.len() {
            for value in [0, 1, 2, 0x7f, 0x80, 0xff] {
                let mut changed = payload.clone();
                changed[at] = value;
                if let Some(read) = decode(record.kind(), &changed) {
                    assert_eq!(encode(&read), changed, "{record:?} at {at}");
                }
            }
        }
    }
}

#[test]
fn neighbours_share_the_text_of_their_address() {
    let mut addresses = LastAddress::default();
    let payload = encode(&messages()[1]);
    let mut read = || match Record::decode(kind::MESSAGE, &payload, &mut addresses) {
        Some(Record::Message(record)) => Arc::clone(&record.message.address),
        other => panic!("{other:?}"),
    };
    assert!(Arc::ptr_eq(&read(), &read()));
}
