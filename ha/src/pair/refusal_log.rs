// SPDX-License-Identifier: Apache-2.0
//! Decides which refusals of other brokers are logged. Most are not: in a cluster of several pairs, every backup dials every
//! other broker, again and again.

use std::time::Duration;

use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, PairSettings};
use crate::peer::{Hello, PeerRole};

/// How long a broker may meet only brokers of other pairs before it logs their refusal. Its peer may start later than those.
const STRANGER_GRACE: Duration = Duration::from_secs(30);

/// The refusals by a broker that has no peer.
#[derive(Debug, Default)]
pub(super) struct RefusalLog {
    /// Each reason is logged once.
    logged: OrderedSet<&'static str>,
    /// When this broker first refused one that may belong to another pair.
    strangers_since: Option<Instant>,
}

impl RefusalLog {
    pub fn peer_accepted(&mut self) {
        self.strangers_since = None;
    }

    /// Logs a refusal if it points to a wrong configuration.
    pub fn report(
        &mut self,
        why: &'static str,
        hello: &Hello,
        settings: &PairSettings,
        serves: bool,
        view: &mut View<'_>,
    ) {
        let known = [&settings.peer_address, &view.state.peer];
        let is_expected = known.iter().any(|it| it.as_ref() == Some(&hello.address))
            || hello.broker == view.state.broker_id
            || hello.node == Some(view.state.node_id) && !view.is_blank()
            || hello.group == settings.group && !hello.group.is_empty();
        let lacks_peer = match hello.role {
            // A spare of another group has found its own set.
            PeerRole::Idle => hello.group == settings.group || hello.history.is_empty(),
            PeerRole::Active => !serves,
            _ => false,
        };
        let knows_own_group = view.state.peer.is_some() && hello.group != settings.group;
        let is_notable = is_expected || lacks_peer && !knows_own_group && self.is_overdue(view.now);
        if is_notable && self.logged.insert(why) {
            view.orders.push(Order::Tell(HaEvent::Refused(why)));
        }
    }

    fn is_overdue(&mut self, now: Instant) -> bool {
        self.strangers_since
            .get_or_insert(now)
            .after(STRANGER_GRACE)
            <= now
    }
}
