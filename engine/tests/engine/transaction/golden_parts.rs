// SPDX-License-Identifier: Apache-2.0
//! Recovery of the golden journal with large commits and XA branches, whole and cut short as by a crash.
//! `conformance/golden/README.md` describes it.

use bytes::Bytes;
use hind_ha::Settings;
use hind_model::command::{Command, XaCommand};

use crate::harness::broker::*;
use crate::harness::xa::xid;
use crate::work_budget::ANSWER;

use Found::{Committed, InDoubt, RolledBack};

const JOURNAL: &[u8] =
    include_bytes!("../../../../conformance/golden/level-2/parts/hind-data-1.hjn");
const NODE_STATE: &[u8] = include_bytes!("../../../../conformance/golden/level-2/parts/node.state");

#[derive(Clone, Copy, PartialEq, Debug)]
enum Found {
    Committed,
    RolledBack,
    InDoubt,
}

/// A broker that starts from the first `length` bytes of the journal.
fn recovered(length: usize) -> Broker {
    let mut broker = Broker::start(Settings::default());
    let mut file = JOURNAL.to_vec();
    file[length..].fill(0);
    broker.files = [(hind_engine::journal::request::Segment(1), file)].into();
    broker.state = Some(Bytes::from_static(NODE_STATE));
    broker.manifest = None;
    broker.crash_and_restart();
    broker.finish_work();
    broker
}

/// Checks that a transaction has moved all its messages or none. A branch in doubt is committed to show that it is whole.
fn check(length: usize, name: &'static str, expected: Found) {
    let mut broker = recovered(length);
    let (from, to) = (format!("{name}.in"), format!("{name}.out"));
    let state = broker.node.engine().state();
    let listed = state.prepared.of_clients().map(|(it, _)| it.xid.clone());
    let in_doubt = (expected == InDoubt).then(|| xid(name));
    assert_eq!(
        Vec::from_iter(listed),
        Vec::from_iter(in_doubt.clone()),
        "{length}"
    );
    let deliverable = state.queues.named(&from).map_or(0, |it| it.ready_len());
    assert_eq!(
        deliverable,
        if expected == RolledBack { 10 } else { 0 },
        "{length}"
    );
    if let Some(xid) = in_doubt {
        let one_phase = false;
        broker.connect(1, "a");
        broker.ask(
            1,
            Command::Xa(SESSION, XaCommand::Commit { xid, one_phase }, ANSWER),
        );
    }
    let (all, none) = (Vec::from_iter(0..10), Vec::new());
    let bodies = if expected == RolledBack {
        (all, none)
    } else {
        (none, all)
    };
    assert_eq!(
        (broker.bodies(&from), broker.bodies(&to)),
        bodies,
        "{length}"
    );
    assert!(broker.node.engine().state().prepared.is_empty(), "{length}");
}

#[test]
fn a_golden_large_commit_counts_from_its_last_part_on() {
    check(3_672, "local", RolledBack); // two of three parts
    check(4_112, "local", Committed); // the last part
    check(4_920, "local", Committed); // the first part is applied
    check(JOURNAL.len(), "local", Committed);
}

#[test]
fn a_golden_large_branch_is_in_doubt_from_its_link_to_its_decision() {
    check(10_200, "committed", RolledBack); // all parts, no link
    check(10_432, "committed", InDoubt); // the link and the branch
    check(10_728, "committed", Committed); // the decision
    check(11_480, "committed", Committed); // the first part is applied
    check(12_744, "committed", Committed); // only the empty last part is left
    check(JOURNAL.len(), "committed", Committed);
    check(16_992, "undone", InDoubt); // the link and the branch
    check(17_144, "undone", RolledBack); // the decision
    check(17_448, "undone", RolledBack); // the first part is discarded
    check(JOURNAL.len(), "undone", RolledBack);
}
