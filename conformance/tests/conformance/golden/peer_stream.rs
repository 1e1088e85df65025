// SPDX-License-Identifier: Apache-2.0
//! This build reads and writes the bytes that brokers of earlier levels exchange.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_engine::journal::file::File;
use hind_engine::journal::index_set::IndexSet;
use hind_engine::journal::record::{DrainedRecord, PagePlace, Record};
use hind_engine::journal::{Branch, Level, Position};
use hind_engine::management::drift::{FileError, SharedFiles};
use hind_engine::merge::{Item, Progress, Tail};
use hind_ha::arbiter::identity::{Identity, IdentityQuestion, PairKey};
use hind_ha::identity::{BrokerId, HistoryEntry, Mark, NodeId, VoterSet};
use hind_ha::peer::codec::{self, Greeting};
use hind_ha::peer::transport::{Receiver, Sender};
use hind_ha::peer::{DiskWait, FileMessage, Hello, Message, PeerRole, Rank};
use hind_ha::policy::IsolationPolicy;
use hind_ha::quorum::pair_records::{self, Records};
use hind_model::id::{LargeId, MessageId, PageId, PreparedId, QueueId, SettingId};
use hind_model::time::Instant;

/// The lines of a level's `peer-stream.txt`: a name, and bytes in hexadecimal.
fn golden(level: usize) -> BTreeMap<String, Vec<u8>> {
    let file = super::level(level).join("peer-stream.txt");
    let text = std::fs::read_to_string(file).expect("the golden stream");
    let entry = |line: &str| {
        let (name, digits) = line.split_once(' ').expect("a name and bytes");
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal");
        let bytes = (0..digits.len()).step_by(2).map(byte);
        (name.to_owned(), bytes.collect())
    };
    text.lines().map(entry).collect()
}

fn hello() -> Hello {
    Hello {
        broker: BrokerId([1; 16]),
        node: Some(NodeId([2; 16])),
        group: "pair".into(),
        primary: true,
        isolation: Some(IsolationPolicy::SafeStandby),
        role: PeerRole::Active,
        epoch: 7,
        mark: Mark::In,
        history: vec![HistoryEntry {
            branch: Branch {
                epoch: 6,
                holder: 1,
            },
            first: Position(3),
            forced: true,
            in_sync: vec![BrokerId([3; 16])],
            highest_id: 5,
        }],
        end: Position(9),
        address: "a.example:61616".into(),
        electorate: VoterSet {
            version: 2,
            seats: vec!["w.example:7000".into()],
        },
    }
}

fn of_the_pair() -> Vec<(&'static str, Message)> {
    let rank = Rank {
        mark: 1,
        epoch: 2,
        end: Position(3),
        primary: false,
        broker: BrokerId([4; 16]),
    };
    let beat = Message::Beat {
        nonce: 5,
        lease: true,
    };
    let echo = Message::Echo {
        nonce: 6,
        lease: false,
    };
    vec![
        ("hello", Message::Hello(hello())),
        ("join", Message::Join { from: Position(1) }),
        ("join-at", Message::JoinAt { first: Position(2) }),
        ("records", Message::Records(vec!["records".into()])),
        ("durable", Message::Durable(Position(3))),
        ("counted-in", Message::CountedIn { epoch: 4 }),
        ("counted", Message::Counted),
        ("beat", beat),
        ("echo", echo),
        ("leave", Message::Leave),
        ("hand-over", Message::HandOver { epoch: 7 }),
        ("ask", Message::Ask(rank)),
        ("consent", Message::Consent { epoch: 8 }),
        ("step-out", Message::StepOut),
    ]
}

fn of_files() -> Vec<(&'static str, Message)> {
    let page = |message| Message::File(File::Page(PageId(5)), message);
    let body = |message| Message::File(File::Body(LargeId(6)), message);
    let bytes = Bytes::from("part");
    let append = FileMessage::Append {
        offset: 7,
        pieces: vec![bytes.clone()],
    };
    vec![
        ("file-append", page(append)),
        ("file-seal", body(FileMessage::Seal)),
        ("file-delete", page(FileMessage::Delete)),
        ("file-want", body(FileMessage::Want { offset: 8 })),
        ("file-piece", body(FileMessage::Piece { offset: 9, bytes })),
        ("file-gone", page(FileMessage::Gone)),
        ("taken", Message::Taken(9)),
    ]
}

fn of_a_merge() -> Vec<(&'static str, Message)> {
    let tail = Tail {
        branch: Branch {
            epoch: 9,
            holder: 10,
        },
        after: Position(11),
        highest_id: 12,
    };
    let progress = Progress {
        message: MessageId(13),
        place: Some(PagePlace {
            page: PageId(14),
            index: 15,
        }),
    };
    let (queue, message, branch) = (QueueId(1), MessageId(2), PreparedId(6));
    let record = Item::Record(Record::Acknowledge { queue, message });
    let left = Item::Left {
        queue,
        of: (message, MessageId(9)),
        messages: vec![MessageId(4)],
    };
    let mut indices = IndexSet::default();
    indices.insert(3);
    let pages = vec![(PageId(5), indices)];
    let in_pages = Item::LeftInPages { queue, pages };
    let of_branch = Item::OfBranch(Record::PreparedEnded(branch));
    let rescue = |item: Item| {
        assert_eq!(Item::decode(&item.encode()).as_ref(), Some(&item));
        Message::Rescue(item.encode())
    };
    vec![
        ("tail", Message::Tail(tail)),
        ("known", Message::Known(progress)),
        ("rescue-record", rescue(record)),
        ("rescue-left", rescue(left)),
        ("rescue-left-in-pages", rescue(in_pages)),
        ("rescue-branches", rescue(Item::Branches(vec![branch]))),
        ("rescue-of-branch", rescue(of_branch)),
        ("rescue-end", Message::Rescue(Bytes::new())),
        ("merged", Message::Merged(16)),
    ]
}

/// Checks each message against the golden frame of its name, in both directions. Returns the kinds of those frames.
fn check_frames(level: usize, messages: Vec<(&str, Message)>) -> BTreeSet<u8> {
    let golden = golden(level);
    let check = |(name, message): (&str, Message)| {
        let mut encoded = Vec::new();
        codec::encode(&message, &mut encoded);
        assert_eq!(encoded.concat(), golden[name], "{name}");
        let mut input = BytesMut::from(&golden[name][..]);
        assert_eq!(codec::decode(&mut input), Ok(Some(message)), "{name}");
        golden[name][4]
    };
    messages.into_iter().map(check).collect()
}

#[test]
fn every_frame_of_level_1_has_its_golden_bytes() {
    let messages = [of_the_pair(), of_files(), of_a_merge()].concat();
    assert_eq!(check_frames(1, messages), (1..=20).collect());
}

#[test]
fn every_frame_that_level_2_adds_has_its_golden_bytes() {
    let page = |message| Message::File(File::Page(PageId(5)), message);
    let (offset, length, bytes) = (7, 4, Bytes::from("part"));
    let messages = vec![
        ("level", Message::Level(Level(2))),
        ("file-fetch", page(FileMessage::Fetch { offset, length })),
        ("file-copy", page(FileMessage::Copy { offset, bytes })),
        ("recognized", Message::Recognized),
    ];
    assert_eq!(check_frames(2, messages), [14, 15, 21].into());
}

#[test]
fn the_announcements_of_the_later_levels_have_their_golden_bytes() {
    let announcement = |level| vec![("level", Message::Level(Level(level)))];
    assert_eq!(check_frames(3, announcement(3)), [15].into());
    assert_eq!(check_frames(4, announcement(4)), [15].into());
    assert_eq!(check_frames(5, announcement(5)), [15].into());
    assert_eq!(check_frames(6, announcement(6)), [15].into());
}

#[test]
fn every_frame_that_level_5_adds_has_its_golden_bytes() {
    let messages = vec![
        ("compact", Message::Compact(Position(7))),
        (
            "files",
            Message::Files(
                SharedFiles {
                    errors: vec![FileError {
                        position: "p".into(),
                        text: "t".into(),
                    }],
                    settings: Some([("n".into(), "v".into())].into()),
                    users: None,
                }
                .into(),
            ),
        ),
    ];
    assert_eq!(check_frames(5, messages), [37, 40].into());
}

#[test]
fn every_frame_that_level_6_adds_has_its_golden_bytes() {
    let wait = DiskWait {
        waited: Duration::from_millis(2_500),
        timeout: Duration::from_secs(10),
    };
    let messages = vec![
        ("disk-wait", Message::DiskWait(wait)),
        ("withdraw", Message::Withdraw),
    ];
    assert_eq!(check_frames(6, messages), [41, 42].into());
}

#[test]
fn a_merge_sends_a_drained_queue_only_from_level_6_and_with_its_golden_bytes() {
    let item = Item::Record(Record::Drained(DrainedRecord {
        id: SettingId(9),
        queue: QueueId(7),
        name: "g.t".into(),
        address: "t".into(),
    }));
    assert_eq!(item.level(), Level(6));
    let bytes = item.encode_at(Level(6));
    assert_eq!(Item::decode(&bytes), Some(item));
    check_frames(6, vec![("rescue-drained", Message::Rescue(bytes))]);
}

#[test]
fn a_merge_sends_a_stand_in_only_from_level_6_and_with_its_golden_bytes() {
    // The item follows the frame's length and type.
    let content = Bytes::from(golden(6)["rescue-stand-in"][5..].to_vec());
    let item = Item::decode(&content).expect("an item");
    assert!(matches!(&item, Item::Record(Record::ClusterEntry(it)) if it.id == SettingId(9)));
    assert_eq!(item.level(), Level(6));
    let bytes = item.encode_at(Level(6));
    check_frames(6, vec![("rescue-stand-in", Message::Rescue(bytes))]);
}

#[test]
fn a_frame_in_parts_and_its_report_have_their_golden_bytes() {
    let golden = golden(6);
    let (mut sender, mut receiver) = (Sender::default(), Receiver::default());
    let frames = ["level", "first-part", "last-part"].map(|name| &golden[name][..]);
    let mut input = BytesMut::from(&frames.concat()[..]);
    let records = Message::Records(vec!["records".into()]);
    for message in [Message::Level(Level(6)), records] {
        assert_eq!(receiver.decode(&mut input), Ok(Some(message)));
    }
    let (now, mut sent) = (Instant::default(), Vec::new());
    sender.on_feedback(now, receiver.feedback());
    sender.push(&Message::Records(vec![vec![0; 10_000].into()]));
    while sender.pop(now, &mut |piece| sent.extend(piece)) {}
    let expected = [&golden["received"][..], &golden["part-of-10000-bytes"]].concat();
    assert_eq!(sent[..expected.len()], expected);
}

#[test]
fn the_members_that_a_passive_broker_is_sent_have_their_golden_bytes() {
    let member = hind_model::topology::Member {
        node_id: "n".into(),
        active: Some("a:1".into()),
        ..Default::default()
    };
    let messages = vec![("members", Message::Members([member].into()))];
    assert_eq!(check_frames(6, messages), [50].into());
}

#[test]
fn the_statements_of_a_run_have_their_golden_bytes() {
    let duplicate = Message::Duplicate { is_proved: true };
    let messages = vec![("run", Message::Run(7)), ("duplicate", duplicate)];
    assert_eq!(check_frames(6, messages), [60, 61].into());
    let run = hind_model::run::Run {
        node_id: "n".into(),
        number: 0xab,
        broker: 0x10,
        partners: vec![0x20, 0x30],
    };
    let text = str::from_utf8(&golden(6)["run-statement"])
        .expect("text")
        .to_owned();
    assert_eq!(run.to_string(), text);
    for text in [text.clone(), text + ";a later field"] {
        assert_eq!(hind_model::run::Run::parse(&text).as_ref(), Some(&run));
    }
}

#[test]
fn the_record_of_a_pair_has_its_golden_bytes_at_a_witness() {
    let (golden, key, node) = (golden(6), PairKey([1; 16]), NodeId([2; 16]));
    for (name, store) in [("pair-read", None), ("pair-store", Some(node))] {
        let (question, fields) = (IdentityQuestion { key, store }, &golden[name][4..]);
        assert_eq!(pair_records::encode_question(question), golden[name]);
        assert_eq!(pair_records::decode_question(fields), Some(question));
        assert!(
            (0..fields.len()).all(|end| pair_records::decode_question(&fields[..end]).is_none())
        );
    }
    for (name, answer) in [
        ("pair-new", Identity::New),
        ("pair-node", Identity::Node(node)),
        ("pair-unknown", Identity::Unknown),
    ] {
        assert_eq!(pair_records::encode_answer(answer), golden[name]);
        assert_eq!(pair_records::decode_answer(&golden[name][4..]), answer);
    }
    let (records, file) = (Records::from([(key, node)]), &golden["pair-file"]);
    assert_eq!(pair_records::encode_file(&records), file);
    assert_eq!(pair_records::decode_file(file), Ok(records));
    for bit in 0..file.len() * 8 {
        let mut damaged = file.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        assert!(pair_records::decode_file(&damaged).is_err(), "bit {bit}");
    }
}

#[test]
fn the_greeting_and_its_answers_have_their_golden_bytes() {
    let golden = golden(1);
    let greeting = Greeting {
        user: "pair".into(),
        password: "golden".into(),
    };
    assert_eq!(greeting.encode(), golden["greeting"]);
    let mut input = BytesMut::from(&golden["greeting"][..]);
    assert_eq!(Greeting::take(&mut input), Ok(Some(greeting)));
    for (name, is_welcome) in [("welcome", true), ("refusal", false)] {
        assert_eq!(codec::answer(is_welcome), golden[name]);
        assert_eq!(codec::is_welcome(&golden[name]), Ok(is_welcome));
    }
}
