// SPDX-License-Identifier: Apache-2.0
//! What the node and its host exchange for `hind backup`.

use std::sync::Arc;

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Level, Position};

use crate::identity::NodeState;

/// The files that hold a node's state at one position. None is changed or deleted before the host has read it.
#[derive(PartialEq, Eq, Debug)]
pub struct Snapshot {
    /// Counts the snapshots of this run.
    pub number: u64,
    /// The user who has asked for it.
    pub user: Arc<str>,
    pub identity: NodeState,
    pub level: Level,
    /// The last record. It ends a unit.
    pub end: Position,
    /// Ascending, each with the most bytes to read.
    pub segments: Vec<(Segment, u64)>,
    /// Ascending.
    pub files: Vec<File>,
}

/// What the host does for an archive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ArchiveCommand {
    /// Begin the archive of a snapshot. Its files may still be written.
    Begin(Arc<Snapshot>),
    /// Read the next [`ArchivePart`].
    Read,
    /// The archive is complete, or was given up for this reason.
    End(Result<(), String>),
}

/// The host's answer to [`ArchiveCommand::Read`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ArchivePart {
    /// The [`Snapshot::number`].
    pub number: u64,
    pub bytes: Result<Bytes, String>,
    /// How many of the snapshot's segments, and then files, are read to their end. With all of them the archive is complete.
    pub done: usize,
}
