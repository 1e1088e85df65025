// SPDX-License-Identifier: Apache-2.0
//! The golden journals of cluster nodes hold the same state at every level. `conformance/golden/README.md` describes them.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use hind_engine::journal::record::{Heuristic, Record, Table};
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Content, Replay};
use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};

use crate::harness::broker::*;

/// The messages of each large XA branch, and of the large commit.
const IN_A_BRANCH: u64 = 33;
const IN_THE_COMMIT: u64 = 48;

/// The folders of the levels that store these things each in its own way.
fn levels() -> [&'static str; 2] {
    ["level-2", "level-3"]
}

fn journal(level: &str, node: &str) -> PathBuf {
    let folder = format!("../conformance/golden/{level}/{node}/journal");
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(folder)
}

fn segments(level: &str, node: &str) -> BTreeMap<Segment, Vec<u8>> {
    let read = |segment: Segment| {
        let bytes = fs::read(journal(level, node).join(segment.file_name()));
        Some((segment, bytes.ok()?))
    };
    (1..).map(Segment).map_while(read).collect()
}

fn records(level: &str, node: &str) -> Vec<Record> {
    let (files, mut records) = (segments(level, node), Vec::new());
    let mut replay = Replay::new(files.keys().copied().collect());
    for (segment, bytes) in files {
        let content = Content::of(segment, bytes.into());
        let read = replay.segment(segment, content, &mut |_, _, record| records.push(record));
        read.expect("an intact journal");
    }
    records
}

#[test]
fn every_table_of_cluster_entries_is_read() {
    for level in levels() {
        let records = [records(level, "node"), records(level, "departed")].concat();
        let texts = Vec::from_iter(records.iter().filter_map(|record| match record {
            Record::ClusterEntry(it) => Some((it.table(), it.texts())),
            _ => None,
        }));
        let entries = |table| {
            let of_table = texts.iter().filter(|it| it.0 == table);
            Vec::from_iter(of_table.map(|(_, (key, value))| (&**key, &**value)))
        };
        assert!(
            matches!(entries(Table::Groups)[..], [("g.grouped", queue)] if queue.starts_with("grouped"))
        );
        let deletions = entries(Table::Deletions);
        assert_eq!(deletions[..2], [("own", ""), ("foreign", "elsewhere")]);
        let [(member, redirect), (own, hand_over)] = entries(Table::ScaleDowns)[..] else {
            panic!("both nodes store the scale-down");
        };
        assert_eq!(member, own);
        assert!(hand_over.starts_with("127.0.0.1:") && hand_over.ends_with(redirect));
        assert_eq!(
            entries(Table::Connectors),
            [("bridge", "tcp://127.0.0.1:1")]
        );
        assert!(
            matches!(entries(Table::Bridges)[..], [("bridge", json)] if json.contains(r#""queue-name":"bridge""#))
        );
        assert!(!records.iter().any(|it| matches!(it, Record::Setting(_))));
    }
}

#[test]
fn remote_bindings_and_their_removals_are_read() {
    for level in levels() {
        let mut bindings = BTreeMap::new();
        let mut removed = Vec::new();
        for record in records(level, "node") {
            match record {
                Record::RemoteBinding(it) => drop(bindings.insert(it.id, it)),
                Record::RemoteBindingRemoved(id) => {
                    removed.push(bindings[&id].routing_name.clone())
                }
                _ => {}
            }
        }
        assert!(removed.contains(&"gone".into()));
        for (name, address, routing, filter) in [
            ("daily", "news", Multicast, ""),
            ("red", "news", Multicast, "colour = 'red'"),
            ("grouped", "grouped", Anycast, ""),
        ] {
            let found = bindings.values().find(|it| *it.routing_name == *name);
            let found = found.expect(name);
            let read = (
                &*found.address,
                found.routing,
                &*found.filter,
                found.is_durable,
            );
            assert_eq!(read, (address, Some(routing), filter, true));
            assert!(found.cluster_name.starts_with(name) && found.member.contains(".sf."));
            assert!(!removed.contains(&found.routing_name));
        }
    }
}

#[test]
fn large_transactions_have_their_outcomes() {
    for level in levels() {
        let records = records(level, "node").into_iter();
        let parts = records.filter(|it| matches!(it, Record::CommitPart(_)));
        // Three of the commit; three and a link of each branch; a last part of the two that were committed.
        assert_eq!(parts.count(), 3 + 4 * 4 + 2);
        let mut broker = Broker::start(Settings::default());
        let read = |name| fs::read(journal(level, "node").join(name)).expect("a file");
        broker.files = segments(level, "node");
        broker.state = Some(read("node.state").into());
        broker.manifest = Some(read("journal.manifest"));
        broker.crash_and_restart();
        broker.pass(100);
        let state = broker.node.engine().state();
        let branches = state.prepared.of_clients();
        let branches = branches.map(|(it, _)| (&it.xid.global[..], it.heuristic));
        let expected = [
            (&b"forced"[..], Some(Heuristic::Committed)),
            (b"undone", Some(Heuristic::RolledBack)),
            (b"in doubt", None),
        ];
        assert_eq!(Vec::from_iter(branches), expected);
        let sends = state.prepared.iter().flat_map(|(_, it)| it.messages());
        assert_eq!(sends.count() as u64, IN_A_BRANCH);
        let queue = |name| state.queues.named(name).expect(name);
        assert_eq!(
            state.message_count(queue("wide").id()),
            IN_THE_COMMIT + 2 * IN_A_BRANCH
        );
        assert_eq!((queue("taken").len(), queue("taken").ready_len()), (2, 1));
    }
}

#[test]
fn a_drained_queue_is_read_before_its_removal() {
    for level in ["level-4", "release-0.4.0"] {
        let records = records(level, "drained");
        let mut rest = records
            .iter()
            .skip_while(|it| !matches!(it, Record::Drained(_)));
        let Some(Record::Drained(drained)) = rest.next() else {
            panic!("no drained queue")
        };
        assert_eq!((&*drained.name, &*drained.address), ("group.news", "news"));
        assert!(rest.any(|it| *it == Record::QueueRemoved(drained.queue)));
    }
}

#[test]
fn an_owner_is_read_before_its_session_or_branch() {
    for level in ["level-5", "release-0.5.0"] {
        let records = records(level, "owners");
        let owned = records.iter().enumerate().filter_map(|(at, it)| {
            let Record::Owner(owner) = it else {
                return None;
            };
            records[at..].iter().find_map(|it| match it {
                Record::ClientSession(it) if it.id.0 == owner.of => Some(("session", &*owner.user)),
                Record::Prepared(it) if it.id.0 == owner.of => Some(("branch", &*owner.user)),
                _ => None,
            })
        });
        assert_eq!(
            Vec::from_iter(owned),
            [
                ("session", "a"),
                ("session", "second user"),
                ("branch", "a")
            ]
        );
    }
}

#[test]
fn a_stand_in_names_its_queue() {
    for level in ["level-5", "release-0.5.0"] {
        let records = records(level, "stand-in");
        let queue = records.iter().find_map(|it| match it {
            Record::Queue(it) if &*it.name == "away.news" => Some(it.id.to_string()),
            _ => None,
        });
        let marked = records.iter().filter_map(|it| match it {
            Record::ClusterEntry(it) if it.table() == Table::StandIns => Some(it.texts().0),
            _ => None,
        });
        assert_eq!(Vec::from_iter(marked), [queue.expect("the queue")]);
    }
}

#[test]
fn the_journal_of_a_set_has_its_size() {
    let records = records("level-6", "set");
    let sizes = records.iter().filter_map(|it| match it {
        Record::ClusterEntry(it) if it.table() == Table::SetSize => Some(it.texts().1),
        _ => None,
    });
    assert_eq!(Vec::from_iter(sizes), ["3"]);
}
