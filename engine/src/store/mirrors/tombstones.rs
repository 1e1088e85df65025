// SPDX-License-Identifier: Apache-2.0
//! Remembers deletions, so that another site cannot undo one that it has lost or missed.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::Part;
use hind_model::time::Now;

use super::{Source, highest_received, origin_hash};
use crate::journal::record::sites::{Deleted, Seen, SeenOf, Tombstone};
use crate::journal::record::{ClusterEntry, Record, Row, RowKey, Table};
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// How long a deletion is remembered, in ms: 30 days.
const LIFETIME: u64 = 30 * 24 * 3_600_000;
/// The most tombstones. A further one replaces the oldest.
const TOMBSTONES_MAX: usize = 100_000;

impl Store {
    /// What this site has received from other sites so far.
    pub(crate) fn seen(&self) -> Seen {
        let sources = self.mirrors_record().into_iter().flat_map(|it| &it.sources);
        let nodes = OrderedSet::from_iter(
            sources
                .map(|it| &it.0)
                .chain(self.peer_sites().map(|it| &it.node)),
        );
        Seen(
            nodes
                .into_iter()
                .map(|node| {
                    let received = highest_received(&self.state, node).unwrap_or(0);
                    SeenOf {
                        origin: origin_hash(node),
                        received,
                        existing: self
                            .peer_site(node)
                            .map_or(0, |it| it.their_last_id)
                            .max(received),
                    }
                })
                .collect(),
        )
    }

    /// Adds the records that remember a deletion to `unit`, if this broker has a peer.
    pub(crate) fn add_tombstone(
        &mut self,
        of: Deleted,
        name: Arc<str>,
        address: Arc<str>,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) {
        if self.peer_sites().next().is_none() {
            return;
        }
        let all = self.cluster_entries().of(Table::Tombstones);
        let oldest = all.after(0).take(2);
        unit.extend(
            oldest
                .filter(|it| {
                    all.len() >= TOMBSTONES_MAX || is_outdated(it, self.earliest_wall(turn.now))
                })
                .map(|it| Record::SettingRemoved(it.id)),
        );
        let mut seen = self.seen();
        // The other site's queue of that name may have nothing to do with this one.
        if self
            .mirrors
            .sources
            .iter()
            .any(|it| !it.settings.selects(&address))
        {
            seen.0.iter_mut().for_each(|it| it.received = 0);
        }
        let tombstone = Tombstone {
            of,
            name,
            address,
            seen,
        };
        unit.push(self.row_record(Row::Tombstone(tombstone), turn.wall().stamp(), turn));
    }

    /// Makes the repetitions of a queue's deletion take none of a peer's own messages, because its subscription has only moved. The other
    /// broker of the peer's split brain may have made the move, without those messages.
    pub(crate) fn spare_messages_of(&mut self, queue: &str, turn: &mut Turn<'_>) {
        let key = RowKey::Tombstone(Deleted::Queue, queue);
        if let Some(Row::Tombstone(mut tombstone)) = self.cluster_entries().row(key).cloned() {
            tombstone.seen.0.iter_mut().for_each(|it| it.received = 0);
            let record = self.row_record(Row::Tombstone(tombstone), turn.wall().stamp(), turn);
            self.write(None, &[record], true, turn);
        }
    }

    /// Forgets a deletion, so that it is not repeated at another site.
    pub(crate) fn remove_tombstone(&mut self, of: Deleted, name: &str, turn: &mut Turn<'_>) {
        let removal = self.cluster_entries().removal(RowKey::Tombstone(of, name));
        self.write(None, removal.as_slice(), true, turn);
    }

    /// A tombstone with its time, if it counts against a peer. One from before this site last caught up does not: the lost data may have
    /// renewed what it names.
    pub(crate) fn tombstone(
        &self,
        of: Deleted,
        name: &str,
        peer: &str,
        now: Now,
    ) -> Option<(&Tombstone, u64)> {
        let entry = self.cluster_entries().entry(RowKey::Tombstone(of, name))?;
        match &*entry.row {
            Row::Tombstone(it)
                if entry.id.0 >= self.peer_site(peer)?.trusted_from
                    && !is_outdated(entry, self.earliest_wall(now)) =>
            {
                Some((it, entry.time))
            }
            _ => None,
        }
    }
}

fn is_outdated(entry: &ClusterEntry, wall: u64) -> bool {
    wall.saturating_sub(entry.time) > LIFETIME
}

/// The addendum of an event that deletes something; empty for a mirror without addenda.
pub(crate) fn seen_addendum(source: &Source, seen: &Seen) -> BytesMut {
    let (mut content, mut addendum) = (Vec::new(), BytesMut::new());
    if source.has_addenda {
        seen.encode(&mut content);
        Part::Seen.write(&content, &mut addendum);
    }
    addendum
}
