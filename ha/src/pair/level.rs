// SPDX-License-Identifier: Apache-2.0
//! The format level at which the two brokers of a pair work. `docs/internals/ha-protocol.md`, §3.

use hind_engine::storage::Level;

use super::order::{Order, View};
use super::{HaEvent, Pair};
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

    pub(super) fn agree_on_level(&mut self, link: LinkId, theirs: Level, view: &mut View<'_>) {
        self.link_mut(link).level = theirs.clamp(Level::FIRST, Level::HIGHEST);
        self.offer_check(link, view);
    }

    /// Logs the pair's level if it is below this build's, or has risen.
    pub(super) fn report_level(&mut self, view: &mut View<'_>) {
        let level = self.level_of(self.partner.expect("a pair that is in sync has a link"));
        if std::mem::replace(&mut self.reported_level, level) != level {
            view.orders.push(Order::Tell(HaEvent::Level(level)));
        }
    }
}
