// SPDX-License-Identifier: Apache-2.0
//! The log events about damaged, lost and restored data.

use std::sync::Arc;

use hind_engine::journal::Level;

/// A log event about the integrity of the data directory or of replicated data.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Integrity {
    /// The journal has no usable manifest and gets one of this level. Lost files go unnoticed at this one start.
    ManifestCreated(Level),
    /// `node.state` is missing, damaged or outdated, as described; its copy in the manifest is used.
    StateRestored(String),
    /// `node.state` of a broker of a pair is unusable, as described, and has no copy.
    StateLost(String),
    /// The journal of a broker of a pair is damaged: it does not serve, and waits for its peer.
    AwaitsRepair(String),
    /// An operator tried to force such a broker.
    DamagedNotForced,
    /// The whole data directory was set aside, and is copied from the active broker.
    StoreSetAside {
        /// The name of the directory.
        directory: String,
        /// It may hold acknowledged messages that the active broker lacks.
        is_needed: bool,
    },
    /// The scrub, or a read for the backup, has found damage in the journal of a running broker.
    JournalRot {
        /// The damage.
        what: String,
        /// This broker serves and rewrites its journal from memory; otherwise it copies the active broker's.
        is_active: bool,
    },
    /// The damaged journal file has been replaced.
    JournalRewritten,
    /// A page or large body is damaged, and a broker that may have a copy has not answered.
    FileAwaitsPeer {
        /// The file's name.
        file: String,
        /// The damage.
        what: String,
    },
    /// A damaged part of a page or large body was replaced by the peer's copy.
    FileRepaired {
        /// The file's name.
        file: String,
        /// The damage.
        what: String,
    },
    /// The peer has no intact copy of the damaged part either.
    FileBeyondRepair {
        /// The file's name.
        file: String,
        /// The damage.
        what: String,
    },
    /// Pages or large bodies cannot be read at present.
    #[doc(hidden)]
    FilesUnavailable {
        /// The name of one of them.
        file: String,
        /// The disk's error.
        cause: String,
        /// How many are known.
        files: usize,
    },
    /// No file is unavailable any more.
    #[doc(hidden)]
    FilesAvailable,
    /// Queues go on without the messages of this unavailable file.
    #[doc(hidden)]
    FilePassedOver(String),
    /// An operator has given up the files that were unavailable.
    #[doc(hidden)]
    FilesGivenUp {
        /// The name of one of them, if there were any.
        first: Option<String>,
        /// How many there were.
        count: usize,
    },
    /// An operator has told the broker to stop waiting for its peer's copies.
    RepairsAbandoned,
    /// The replica cannot append the records that it received. It closes the link and joins again.
    StreamRejected {
        /// The active broker's address.
        peer: Arc<str>,
        /// The expected position, and what is wrong with the record.
        cause: String,
    },
    /// The replica's journal has files but no record, and cannot take the stream. It deletes them and starts again.
    EmptyJournalCleared {
        /// Why the stream was not taken.
        cause: String,
    },
    /// The active broker cannot decode an item of a merge. It closes the link, and the merge starts again.
    MergeItemRejected {
        /// The address of the broker that sent it.
        peer: Arc<str>,
        /// Its size.
        bytes: usize,
    },
    /// A page that a merge needs is truncated, or was given up. Its messages are left out, and stay in the set-aside copy.
    MergePageUnreadable {
        /// The file's name.
        file: String,
        /// The disk's error.
        cause: String,
    },
    /// A primary without data has met its backup, which has some: it joins that node.
    JoinsExistingNode,
    /// This primary is empty, and waits for its peer: the arbiter knows the pair under this node id.
    #[doc(hidden)]
    PairExists(crate::identity::NodeId),
    /// This primary is empty, and waits until its arbiter says whether the pair exists.
    #[doc(hidden)]
    PairRecordUnknown,
    /// This primary is empty, and its witness is too old to say whether the pair exists.
    #[doc(hidden)]
    PairRecordUnsupported,
    /// The peer is empty, damaged or older than this broker, which therefore serves although it was not the last to.
    PeerLostData,
    /// The active broker lacks records that it once had synced: it was restored from a backup, or its disk lost them.
    PeerLostRecords,
    /// The primary at this address has lost its data and serves under a new node id: this broker merges into it.
    PrimaryReplaced(Arc<str>),
    /// The store rises to this format level, because it gets its first record of that level.
    LevelRaised(Level),
    /// The peer cannot read this store's records, so it is not accepted as the replica.
    PeerTooOld {
        /// Its address.
        peer: Arc<str>,
        /// The highest level that it supports.
        supported: Level,
        /// The level of the store.
        needed: Level,
    },
}
