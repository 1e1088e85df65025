// SPDX-License-Identifier: Apache-2.0
//! The format level at which the two brokers of a pair work. `ha/PROTOCOL.md`, §3.

use hind_engine::journal::Level;

use super::order::{Order, View};
use super::{HaEvent, Pair, Progress, Role};
use crate::event::Integrity;
use crate::peer::LinkId;

impl Pair {
    /// The highest level that this broker and the one at the other end of `link` both support. No message of a higher
    /// level may be sent there.
    pub fn level_of(&self, link: LinkId) -> Level {
        self.links
            .get(&link)
            .map_or(Level::FIRST, |peer| peer.level)
    }

    /// The level at which the pair was last in sync; this build's until then.
    pub fn level(&self) -> Level {
        self.reported_level
    }

    /// The level to which the store may rise: that of a replica which is in sync now. An absent peer may return with an
    /// older program than it left with, so nothing that it has said before counts.
    pub(crate) fn replica_level(&self) -> Level {
        match (&self.role, self.partner) {
            (Role::Active(active) | Role::Frozen { active, .. }, Some(link))
                if active.progress == Progress::In =>
            {
                self.level_of(link)
            }
            _ => Level::FIRST,
        }
    }

    /// Sets the level that a replica must support.
    pub(crate) fn know_store_level(&mut self, level: Level) {
        self.store_level = level;
    }

    /// Whether the broker at the other end of `link` can read this store's records. Level 2 has no kinds of its own, so
    /// level 1 reads such a store too.
    pub(super) fn reads_store(&self, link: LinkId) -> bool {
        self.level_of(link).max(Level::INITIAL) >= self.store_level
    }

    /// Leaves the `Join` of a peer that cannot read this store unanswered. The link stays open: the peer then waits, and
    /// neither dials again nor gives up any of its files.
    pub(super) fn refuse_join(&self, link: LinkId, view: &mut View<'_>) {
        let refusal = Integrity::PeerTooOld {
            peer: self.paired_hello().address.clone(),
            supported: self.level_of(link),
            needed: self.store_level,
        };
        view.orders.push(Order::Tell(HaEvent::Integrity(refusal)));
    }

    pub(super) fn agree_on_level(&mut self, link: LinkId, theirs: Level, view: &mut View<'_>) {
        self.link_mut(link).level = theirs.clamp(Level::FIRST, Level::HIGHEST);
        self.state_run(link, view);
        self.offer_check(link, view);
        self.announce_port(link, view);
    }

    /// Logs the pair's level if it is below this build's, or has risen.
    pub(super) fn report_level(&mut self, view: &mut View<'_>) {
        let level = self.level_of(self.partner.expect("a pair that is in sync has a link"));
        self.was_in_sync = true;
        if std::mem::replace(&mut self.reported_level, level) != level {
            view.orders.push(Order::Tell(HaEvent::Level(level)));
        }
    }
}
