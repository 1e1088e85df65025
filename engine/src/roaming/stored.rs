// SPDX-License-Identifier: Apache-2.0
//! The journal's entry for an unfinished move, on either of its nodes. FORMAT.md, "Cluster entries".

use std::sync::Arc;

use hind_model::id::{ClientSessionId, QueueId, SettingId};

use super::exchange::Exchange;
use crate::storage::record::{ClusterEntry, Record, Table};

/// What a move waits for. The first four are the source's.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    /// The target to accept the session.
    Offered,
    /// The session's queues to be empty, and the members' fences.
    Sending,
    /// The remaining fences, and the target's reply to the end.
    Ended,
    /// The same, after the session has ended here in the middle of the move.
    Discarded,
    /// The offer to be stored completely.
    Creating,
    /// The messages of a session that is new here.
    Arriving,
    /// The messages for a session that was here already.
    Merging,
}

const WORDS: [(Stage, &str); 7] = [
    (Stage::Offered, "offered"),
    (Stage::Sending, "sending"),
    (Stage::Ended, "ended"),
    (Stage::Discarded, "discarded"),
    (Stage::Creating, "creating"),
    (Stage::Arriving, "arriving"),
    (Stage::Merging, "merging"),
];

/// The durable state of a move.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Move {
    pub time: u64,
    /// The other node.
    pub node: Arc<str>,
    pub stage: Stage,
    /// The session on this node.
    pub session: ClientSessionId,
}

impl Move {
    /// Returns the client id, the move, and the queues that its source has retired.
    pub fn read(entry: &ClusterEntry) -> Option<(Arc<str>, Self, Vec<QueueId>)> {
        let (node, client_id) = entry.key.split_once(' ')?.1.split_once(' ')?;
        let mut words = entry.value.split(' ');
        let stage = words.next()?;
        let stored = Self {
            time: entry.time,
            node: node.into(),
            stage: WORDS.iter().find(|it| it.1 == stage)?.0,
            session: ClientSessionId(words.next()?.parse().ok()?),
        };
        let queues = words.map(|it| it.parse().ok().map(QueueId));
        Some((client_id.into(), stored, queues.collect::<Option<_>>()?))
    }

    pub fn is(&self, node: &str, time: u64) -> bool {
        self.time == time && *self.node == *node
    }

    fn key(&self, client_id: &str) -> String {
        format!("{} {} {client_id}", self.time, self.node)
    }

    fn entry(&self, id: SettingId, client_id: &str, queues: &[QueueId]) -> ClusterEntry {
        let ids = [self.session.0]
            .into_iter()
            .chain(queues.iter().map(|it| it.0));
        let ids = Vec::from_iter(ids.map(|id| id.to_string())).join(" ");
        ClusterEntry {
            id,
            table: Table::SessionMoves,
            key: self.key(client_id).into(),
            time: self.time,
            value: format!("{} {ids}", WORDS[self.stage as usize].1).into(),
        }
    }

    /// Stores it, atomically with another record.
    pub fn store(&self, queues: &[QueueId], with: Option<Record>, exchange: &mut Exchange<'_, '_>) {
        let id = SettingId(exchange.router.cx.new_id(exchange.turn));
        let entry = Record::ClusterEntry(self.entry(id, &exchange.client_id, queues));
        let unit = Vec::from_iter([entry].into_iter().chain(with));
        exchange.router.cx.commit(None, &unit, true, exchange.turn);
    }

    pub fn remove(&self, exchange: &mut Exchange<'_, '_>) {
        let entries = exchange
            .router
            .cx
            .state
            .cluster_entries()
            .of(Table::SessionMoves);
        let removal = entries
            .get(&self.key(&exchange.client_id))
            .map(|it| Record::SettingRemoved(it.id));
        exchange
            .router
            .cx
            .commit(None, removal.as_slice(), true, exchange.turn);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_stage_has_its_golden_entry() {
        let words = "offered sending ended discarded creating arriving merging";
        for ((stage, _), word) in WORDS.into_iter().zip(words.split(' ')) {
            let stored = Move {
                time: 7,
                node: "node".into(),
                stage,
                session: ClientSessionId(8),
            };
            let queues = vec![QueueId(9), QueueId(10)];
            let entry = stored.entry(SettingId(1), "a client", &queues);
            assert_eq!(
                (entry.table as u8, &*entry.key, &*entry.value),
                (5, "7 node a client", &*format!("{word} 8 9 10"))
            );
            assert_eq!(
                Move::read(&entry),
                Some(("a client".into(), stored, queues))
            );
        }
    }
}
