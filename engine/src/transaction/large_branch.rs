// SPDX-License-Identifier: Apache-2.0
//! Prepared XA branches that are too large for one turn. FORMAT.md, "Large XA branches".
//!
//! Their operations are stored as the parts of a [large commit](super::large_commit) that lacks its last part. One small
//! unit then prepares the branch, and another decides it, so a crash never leaves it partly prepared or partly decided.

use std::sync::Arc;

use hind_model::id::{ConnectionId, MessageId, PreparedId, Xid};

use super::large_commit::{LargeCommits, Requester};
use crate::clients::Clients;
use crate::journal::record::{CommitPart, PartKind, PreparedRecord, Record};
use crate::state::commit_part::BranchName;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The commit or rollback of a branch that is stored in parts.
pub(super) struct Decision {
    pub branch: PreparedId,
    pub commits: bool,
    /// It is written atomically with the decision.
    pub last: Record,
}

impl LargeCommits {
    /// Decides a branch that is stored in parts, and starts to apply or discard the parts.
    pub(super) fn decide(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        requester: Option<Requester>,
        decision: Decision,
        turn: &mut Turn<'_>,
    ) {
        let Decision {
            branch,
            commits,
            last,
        } = decision;
        let link = store.prepared().link_of(branch);
        let (link, name) = link.expect("the branch is stored in parts");
        let parts = store.prepared().inner_parts(name.commit);
        let mut parts: Vec<PreparedId> = parts.map(|(record, _)| record.id).collect();
        let mut unit = Unit::from_iter([last, Record::PreparedEnded(link)]);
        if commits {
            let (id, kind) = (PreparedId(store.new_id(turn)), PartKind::Last);
            let last_part = BranchName::Part(CommitPart { kind, ..name });
            unit.push(last_part.record(id, turn.wall().stamp(), Vec::new()));
            parts.push(id);
        }
        let sync = store.settings().sync_transactional;
        store.write(requester.and_then(Requester::owner), &unit, sync, turn);
        self.begin_ending(store, clients, name.commit, requester, parts, commits);
    }
}

/// Prepares the branch `xid`, whose parts up to `stored` hold all its operations.
pub(super) fn write_link(
    store: &mut Store,
    from: ConnectionId,
    stored: CommitPart,
    xid: &Xid,
    owner: Option<Arc<str>>,
    turn: &mut Turn<'_>,
) {
    let name = CommitPart {
        index: stored.index + 1,
        kind: PartKind::Link,
        ..stored
    };
    let (link, branch) = (
        PreparedId(store.new_id(turn)),
        PreparedId(store.new_id(turn)),
    );
    assert_eq!(link.0 + 1, branch.0, "a link precedes its branch");
    store.set_owner(branch.0, owner, turn);
    let unit = [
        BranchName::Part(name).record(link, turn.wall().stamp(), Vec::new()),
        BranchName::Client(xid).record(branch, turn.wall().stamp(), Vec::new()),
    ];
    let sync = store.settings().sync_transactional;
    store.write(Some(from), &unit, sync, turn);
}

/// Rewrites each branch that is stored in parts as an ordinary one. A backup of level 1 would commit it without its parts.
pub(super) fn join_all(store: &mut Store, turn: &mut Turn<'_>) {
    let prepared = store.prepared();
    let branches = prepared.of_clients();
    let linked = branches.filter_map(|(it, _)| Some((it.clone(), prepared.link_of(it.id)?.0)));
    for (record, link) in Vec::from_iter(linked) {
        join(store, record, link, turn);
    }
}

fn join(store: &mut Store, mut record: PreparedRecord, link: PreparedId, turn: &mut Turn<'_>) {
    let mut unit = Unit::from_iter([Record::PreparedEnded(link)]);
    let (mut sends, mut volatile) = (Vec::new(), Vec::new());
    for (part, content) in store.prepared().contents(record.id) {
        unit.push(Record::PreparedEnded(part.id));
        record.acknowledged.extend(&part.acknowledged);
        sends.extend(content.sends().cloned());
        volatile.extend_from_slice(content.volatile());
    }
    let id = PreparedId(store.new_id(turn));
    store.set_owner(id.0, store.owner(record.id.0).cloned(), turn);
    for mut send in sends {
        send.branch = id;
        Arc::make_mut(&mut send.message.message).id = MessageId(store.new_id(turn));
        unit.push(Record::PreparedSend(send));
    }
    unit.push(Record::Prepared(PreparedRecord { id, ..record }));
    store.write(None, &unit, true, turn);
    store.state_mut().keep_volatile_operations(id, volatile);
}
