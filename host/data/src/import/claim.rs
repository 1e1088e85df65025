// SPDX-License-Identifier: Apache-2.0
//! What one copy of a replicated Artemis pair shows about its last run, and which of two copies is imported.
//!
//! One copy alone cannot show that it is the later one: its peer may have taken over afterwards.

use std::cmp::Ordering;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use hind_disk::foreign::{self, named};
use hind_disk::lock_file::LockFile;
use hind_ha::identity::NodeId;
use hind_migration::Activity;
use hind_model::uuid::Uuid;
use hind_startup::options::Directories;
use serde_json::{Value, json};

/// By how much the clocks of two hosts may differ before their times contradict the id counters, in ms.
const SKEW_MAX: u64 = 5_000;

/// The traces in one broker's files.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Traces {
    /// The node id in `server.lock`. A replica moves the file away when it starts, and writes it when it takes over or stops.
    pub node: Option<NodeId>,
    /// `server.activation.sequence`, which only a pair with a lock manager has; otherwise 0.
    pub sequence: u64,
    pub activity: Activity,
    /// The highest [`Activity::last`] of the copies in `oldreplica.N`.
    pub moved_away: u64,
    /// The files prove that the last run was that of an active broker.
    pub was_active: bool,
    /// The last change of a journal file, ms since 1970.
    pub written: u64,
}

impl Traces {
    pub fn read(directories: &Directories) -> io::Result<Self> {
        let locks = directories.lock.as_ref().unwrap_or(&directories.journal);
        let lock = locks.join(LockFile::NAME);
        let content = LockFile::artemis_content(&lock)?;
        let sequence = fs::read(locks.join("server.activation.sequence")).unwrap_or_default();
        let sequence = sequence.try_into().map_or(0, i64::from_be_bytes);
        let bindings = foreign::bindings(&directories.bindings)?;
        let mut claim = Self {
            node: content.map(|(_, id)| NodeId(id)),
            sequence: sequence.try_into().unwrap_or(0),
            activity: activity(&bindings)?,
            ..Self::default()
        };
        // Otherwise a replica can have a `server.lock` that is older than its data.
        if let Some((state, _)) = content.filter(|_| *locks == directories.journal) {
            let is_older = claim.sequence == 0 && is_written_after(&bindings, &lock);
            claim.was_active = matches!(state, b'P' | b'L') || is_older;
        }
        let files = foreign::journal(&directories.journal)?
            .into_iter()
            .chain(bindings);
        let written =
            files.filter_map(|it| modified(&it)?.duration_since(SystemTime::UNIX_EPOCH).ok());
        claim.written = written.max().map_or(0, |it| it.as_millis() as u64);
        for folder in moved_copies(&directories.bindings)? {
            let last = activity(&foreign::bindings(&folder)?)?.last;
            claim.moved_away = claim.moved_away.max(last);
        }
        Ok(claim)
    }

    /// Whether this copy is the one to import. The peer gets the opposite answer, or the same error.
    ///
    /// # Errors
    /// Why that cannot be told.
    pub fn is_later_than(&self, peer: &Self, is_primary: bool) -> Result<bool, &'static str> {
        let is_tie_safe = self.sequence > 0 && self.sequence == peer.sequence;
        let rank = |it: &Self| {
            (
                it.node.is_some(),
                it.sequence,
                it.activity.last,
                it.was_active,
            )
        };
        let is_later = match rank(self).cmp(&rank(peer)) {
            _ if self.node.is_none() && peer.node.is_none() => return Err("both were replicas"),
            Ordering::Equal if is_tie_safe => is_primary,
            Ordering::Equal => return Err("their files show the same last activation"),
            order => order == Ordering::Greater,
        };
        let (later, earlier) = if is_later { (self, peer) } else { (peer, self) };
        if later.activity.last < self.moved_away.max(peer.moved_away) {
            return Err(
                "Artemis has moved a later copy to an oldreplica folder, from where it must be moved back to be imported",
            );
        }
        let has_run_apart = earlier.activity.last > later.activity.last
            || earlier.was_active && earlier.written > later.written.saturating_add(SKEW_MAX)
            || earlier.activity.activated == later.activity.activated
                && earlier.activity.last < later.activity.last
                && (earlier.was_active || earlier.activity.is_stopped());
        match has_run_apart {
            true => Err("each has been active without the other's data"),
            false => Ok(is_later),
        }
    }

    pub fn to_json(&self) -> Value {
        json!({
            "node": self.node.map(|it| it.to_string()),
            "hasMembers": self.activity.has_members,
            "sequence": self.sequence,
            "activated": self.activity.activated,
            "last": self.activity.last,
            "movedAway": self.moved_away,
            "wasActive": self.was_active,
            "written": self.written,
        })
    }

    pub fn from_json(json: &Value) -> Option<Self> {
        Some(Self {
            node: json["node"]
                .as_str()
                .and_then(Uuid::parse)
                .map(|it| NodeId(it.0)),
            sequence: json["sequence"].as_u64()?,
            activity: Activity {
                activated: json["activated"].as_u64()?,
                last: json["last"].as_u64()?,
                has_members: json["hasMembers"].as_bool()?,
            },
            moved_away: json["movedAway"].as_u64()?,
            was_active: json["wasActive"].as_bool()?,
            written: json["written"].as_u64()?,
        })
    }
}

/// The folders to which a starting Artemis replica has moved the content of this directory.
pub(super) fn moved_copies(directory: &Path) -> io::Result<Vec<PathBuf>> {
    foreign::find(directory, |it| it.starts_with("oldreplica."))
}

fn activity(bindings: &[PathBuf]) -> io::Result<Activity> {
    let mut activity = Activity::default();
    for path in bindings {
        activity.read(&fs::read(path).map_err(named("read", path))?);
    }
    Ok(activity)
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|it| it.modified()).ok()
}

/// Whether Artemis has written one of the files after `lock`. The time of a file that was last changed as it was created may
/// be that of a copy, and does not count.
fn is_written_after(files: &[PathBuf], lock: &Path) -> bool {
    const COPYING: Duration = Duration::from_millis(200);
    let is_later = |path: &PathBuf| {
        let meta = fs::metadata(path).ok()?;
        let (created, changed) = (meta.created().ok()?, meta.modified().ok()?);
        Some(changed > modified(lock)? && (changed < created || changed > created + COPYING))
    };
    files.iter().any(|it| is_later(it) == Some(true))
}
