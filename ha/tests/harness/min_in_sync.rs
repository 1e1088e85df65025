// SPDX-License-Identifier: Apache-2.0
//! Pairs with `min-in-sync` 2.

use hind_ha::ClusteredSettings;
use hind_ha::pair::HaEvent;

use crate::harness::pairs::Pair;
use crate::harness::resources::queue;

pub(crate) const PRODUCER: u64 = 2;

/// A pair in sync whose primary has the queue `q`, and a connection of [`PRODUCER`].
pub(crate) fn in_sync<S: Into<ClusteredSettings>>(settings: impl Fn(bool) -> S) -> Pair {
    let mut pair = Pair::with(settings);
    for broker in &mut pair.brokers {
        broker.options.min_in_sync = 2;
        broker.crash_and_come_up();
    }
    pair.connect();
    pair.pass(500);
    pair.brokers[0].connect(PRODUCER, "a");
    pair.brokers[0].create(PRODUCER, queue("q"));
    pair.exchange();
    assert_eq!(pair.brokers[0].told(PRODUCER), ["done 1"]);
    pair
}

/// The same after the death of the backup.
pub(crate) fn alone<S: Into<ClusteredSettings>>(settings: impl Fn(bool) -> S) -> Pair {
    let mut pair = in_sync(settings);
    pair.kill(1);
    pair.pass(500);
    let is_sole = |event: &HaEvent| matches!(event, HaEvent::ServesAlone { .. });
    assert!(pair.brokers[0].ha_events.iter().any(is_sole));
    pair
}
