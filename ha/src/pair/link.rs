// SPDX-License-Identifier: Apache-2.0
//! What a broker knows about each of its links.

use std::sync::Arc;

use hind_engine::journal::Level;
use hind_engine::management::drift::SharedFiles;
use hind_model::time::Instant;
use hind_model::topology::Member;

use super::clones::Rival;
use super::heartbeat::Heartbeats;
use super::spares::Admission;
use super::stall::PeerWait;
use crate::peer::{Hello, PeerRole};

/// An open link, and the broker at its other end.
#[derive(Debug)]
pub(super) struct Peer {
    pub heartbeats: Heartbeats,
    pub hello: Option<Hello>,
    /// The highest format level that both ends support.
    pub level: Level,
    /// The number of its run, and another run that has come with its broker id.
    pub run: Option<u32>,
    pub rival: Option<Rival>,
    /// It has sent `ChecksNetwork`.
    pub offers_check: bool,
    /// A `Hello` that waits for `Run` or `Recognized`, and whether the latter has come.
    pub unrecognized: Option<Hello>,
    pub has_recognized: bool,
    /// It is a primary without a node id, and this broker accepted it while it had no data itself.
    pub is_provisional: bool,
    /// The role in the last `Hello` that it was sent.
    pub told_role: PeerRole,
    /// Its `Hello` is older than records that came from it, or a new one is about to come.
    pub is_hello_stale: bool,
    /// It has sent `ClosesPort`.
    pub closes_port: bool,
    /// It has sent `Spare`, and no `Vacancy` since.
    pub is_full: bool,
    /// Whether this broker, as the active one, lets it join.
    pub admission: Admission,
    /// It has sent `HasTail`, and has not joined since.
    pub has_tail: bool,
    /// It has become this broker's replica.
    pub has_joined: bool,
    /// The size that the set would have had with it, while it had no node id.
    pub set_size: u8,
    /// The last `Files` that it has sent, and the last that it was sent.
    pub files: Option<Arc<SharedFiles>>,
    pub sent_files: Option<Arc<SharedFiles>>,
    /// The last `Members` that it was sent.
    pub sent_members: Arc<[Member]>,
    /// Set while it reports a wait for its disk.
    pub disk_wait: Option<PeerWait>,
}

impl Peer {
    pub fn new(now: Instant) -> Self {
        Self {
            heartbeats: Heartbeats::new(now),
            hello: None,
            level: Level::FIRST,
            run: None,
            rival: None,
            offers_check: false,
            unrecognized: None,
            has_recognized: false,
            is_provisional: false,
            told_role: PeerRole::Busy,
            is_hello_stale: false,
            closes_port: false,
            is_full: false,
            admission: Admission::Open,
            has_tail: false,
            has_joined: false,
            set_size: 0,
            files: None,
            sent_files: None,
            sent_members: Arc::default(),
            disk_wait: None,
        }
    }

    /// Whether it reports that its disk has stalled.
    pub fn is_stalled(&self) -> bool {
        self.disk_wait.is_some_and(|it| it.is_stalled)
    }
}
