// SPDX-License-Identifier: Apache-2.0
//! The queues of a cluster's workload. A *place* is a queue name, on however many nodes it exists, and gets a message once.

use std::sync::Arc;

use super::layout::Layout;
use crate::simulator::random::Random;

/// A queue that every node is configured with.
pub(super) const ORDERS: &str = "orders";
/// The same, with a small limit at which it may block or refuse.
pub(super) const TIGHT: &str = "tight";
/// That limit, in messages.
pub(super) const TIGHT_MAX: u64 = 12;
/// As [`ORDERS`], with consumers that have selectors.
pub(super) const SORTED: &str = "sorted";
/// The same, for messages of groups. It is not redistributed.
pub(super) const GROUPED: &str = "grouped";
/// A queue that is created on demand and deleted when it is unused.
pub(super) const AUTO: &str = "auto";
/// The source of the Core bridge, on the first node.
pub(super) const BRIDGE_OUT: &str = "bridge.out";
/// The target of the Core bridge, on the last node.
pub(super) const BRIDGE_IN: &str = "bridge.in";
pub(super) const TOPIC: &str = "prices.eu";
/// A subscription of the topic that every node is configured with.
pub(super) const SHARED: &str = "shared";

/// The life of a subscription that a client creates on one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    /// Its creation has not been confirmed.
    Planned,
    Created,
    /// Every node that reaches it has its binding. It is promised each later message.
    Known,
    /// Its deletion has been requested, so it is promised nothing.
    Deleting,
    Deleted,
}

/// A queue name, and what it is promised.
#[derive(Debug)]
pub(super) struct Place {
    pub queue: Arc<str>,
    /// The queue's address.
    pub address: &'static str,
    /// The address that producers send to.
    pub source: &'static str,
    /// The only node that creates the queue; `None`: any.
    pub node: Option<usize>,
    /// The only colour that the queue's filter accepts.
    pub colour: Option<&'static str>,
    pub stage: Stage,
    /// Each node delivers a producer's durable messages in order.
    pub is_ordered: bool,
}

impl Place {
    /// Whether a node has the queue, or can get it by a scale-down.
    pub fn may_be_on(&self, node: usize, layout: &Layout) -> bool {
        self.node.is_none_or(|it| it == node) || node == 0 && self.node == layout.leaver
    }

    /// Whether a client creates and deletes it.
    pub fn is_subscription(&self) -> bool {
        self.source == TOPIC && self.node.is_some()
    }
}

/// The values of the property `colour`.
pub(super) const COLOURS: [&str; 2] = ["red", "blue"];

/// The selector for a colour; empty for all.
pub(super) fn selector(colour: Option<&str>) -> String {
    colour.map_or_else(String::new, |it| format!("colour = '{it}'"))
}

/// The places of a run.
pub(super) fn drawn(layout: &Layout, random: &mut Random) -> Vec<Place> {
    let everywhere = |queue: &str, address, is_ordered: bool| Place {
        queue: queue.into(),
        address,
        source: address,
        node: None,
        colour: None,
        stage: Stage::Known,
        is_ordered: is_ordered && !layout.moves_messages(),
    };
    let mut places = vec![
        everywhere(ORDERS, ORDERS, true),
        everywhere(TIGHT, TIGHT, true),
        everywhere(SORTED, SORTED, false),
        everywhere(AUTO, AUTO, false),
        everywhere(SHARED, TOPIC, true),
    ];
    if layout.has_grouping {
        places.push(Place {
            is_ordered: true,
            ..everywhere(GROUPED, GROUPED, true)
        });
    }
    if layout.has_bridge {
        places.push(Place {
            source: BRIDGE_OUT,
            node: Some(layout.nodes() - 1),
            is_ordered: layout.sites.is_none(),
            ..everywhere(BRIDGE_IN, BRIDGE_IN, true)
        });
    }
    for number in 0..random.between(2, 5) {
        places.push(Place {
            queue: format!("subscription{number}").into(),
            address: random.pick(&[TOPIC, TOPIC, "prices.#"]),
            source: TOPIC,
            // The subscriptions of a forgotten node end.
            node: Some(random.index(layout.nodes()))
                .filter(|it| Some(*it) != layout.forgotten)
                .or(Some(0)),
            colour: random.chance(30).then(|| random.pick(&COLOURS)),
            stage: Stage::Planned,
            is_ordered: layout.leaver.is_none() && layout.sites.is_none(),
        });
    }
    places
}
