// SPDX-License-Identifier: Apache-2.0
//! The table of guarantees. The oracle judges by it, and docs/reference/guarantees.md prints it.

/// How a message travels. A message that travels in several ways has the weakest of their guarantees.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Way {
    Queue,
    NonDurable,
    Stream,
    Cluster,
    Session,
    Link,
    /// A link's message whose confirmation is lost returns to its queue, and can then leave it in another way.
    SecondExit,
    Mirror,
    SyncMirror,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// A connection between two nodes has ended.
    LinkLoss,
    /// A node's active broker has ended, or its backup has taken over.
    Restart,
    /// Two brokers of a node, or two mirrored sites, have served without each other.
    SplitBrain,
    ScaleDown,
    ForgottenNode,
    /// A mirror's source was down, and has returned with its data.
    SiteOutage,
    /// A mirror's source has lost its data, or has not returned.
    SiteLoss,
    /// A site that sends a mirror has started from an earlier copy.
    Restore,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Guarantee {
    Once,
    AtLeastOnce,
    CanBeLost,
}

impl Failure {
    pub const OF_SITES: [Self; 3] = [Self::SiteOutage, Self::SiteLoss, Self::Restore];
}

/// The heading of each [`Failure`], and its counters for excused repetitions and losses.
pub const COLUMNS: [(&str, &str, &str); 8] = [
    (
        "Lost link",
        "excuse.repeated.lost_link",
        "excuse.lost.lost_link",
    ),
    ("Restart", "excuse.repeated.restart", "excuse.lost.restart"),
    (
        "Split brain",
        "excuse.repeated.split_brain",
        "excuse.lost.split_brain",
    ),
    (
        "Scale-down",
        "excuse.repeated.scale_down",
        "excuse.lost.scale_down",
    ),
    (
        "Forgotten node",
        "excuse.repeated.forgotten_node",
        "excuse.lost.forgotten_node",
    ),
    (
        "Site outage",
        "excuse.repeated.site_outage",
        "excuse.lost.site_outage",
    ),
    (
        "Site loss",
        "excuse.repeated.site_loss",
        "excuse.lost.site_loss",
    ),
    ("Restore", "excuse.repeated.restore", "excuse.lost.restore"),
];

/// The heading of each [`Way`], and its guarantee under each [`Failure`].
#[rustfmt::skip]
const ROWS: [(&str, [Guarantee; 8]); 9] = {
    use Guarantee::{AtLeastOnce as Many, CanBeLost as Lost, Once};
    [
        ("Durable queue",           [Once, Once, Many, Once, Once, Once, Once, Many]),
        ("Non-durable message",     [Once, Lost, Lost, Lost, Lost, Lost, Lost, Lost]),
        ("Stream",                  [Once, Once, Many, Once, Once, Many, Many, Many]),
        ("Cluster",                 [Once, Once, Many, Once, Many, Many, Many, Many]),
        ("Moving MQTT session",     [Once, Once, Many, Many, Many, Many, Many, Many]),
        ("Bridge or federation",    [Once, Once, Many, Once, Many, Many, Many, Many]),
        ("Link beside other consumers", [Many, Many, Many, Many, Many, Many, Many, Many]),
        ("Mirror",                  [Once, Once, Many, Once, Once, Many, Lost, Many]),
        ("Mirror with `sync`",      [Once, Once, Many, Once, Once, Once, Once, Many]),
    ]
};

impl Way {
    pub fn under(self, failure: Failure) -> Guarantee {
        ROWS[self as usize].1[failure as usize]
    }
}

/// The table in Markdown.
pub fn table() -> String {
    let line = |first: &str, cells: [&str; 8]| format!("| {first} | {} |\n", cells.join(" | "));
    let words = |it: Guarantee| ["Once", "At least once", "**Can be lost**"][it as usize];
    line("Way", COLUMNS.map(|it| it.0))
        + &line("---", ["---"; 8])
        + &ROWS
            .map(|(way, cells)| line(way, cells.map(words)))
            .concat()
}
