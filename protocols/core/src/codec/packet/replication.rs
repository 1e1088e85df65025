// SPDX-License-Identifier: Apache-2.0
//! Packets of Artemis's own replication, on channel 2. The layouts are from Artemis's source; they were never recorded.
//!
//! Hind replicates with its own protocol. These packets are decoded so that an Artemis backup can be recognised and refused.

use bytes::{BufMut, Bytes};

use crate::codec::field::{Field, Form, Reader, Writer, body};
use crate::codec::{Kind, Malformed, SimpleString, TransportConfiguration};

/// The number of a page had 32 bits before this version.
const LONG_PAGES_SINCE: i32 = 133;

body! {
    /// A backup asks a primary to replicate to it.
    BackupRegistration {
        /// The cluster's user.
        user: String,
        /// The cluster's password.
        password: String,
        /// The sender is the original primary and wants to fail back.
        wants_fail_back: bool,
        /// The backup's connector.
        connector: TransportConfiguration,
    }

    /// The primary refuses a [`BackupRegistration`].
    BackupRegistrationFailed {
        /// The reason.
        code: i32,
    }

    /// A node asks another to start a colocated backup for it.
    BackupRequest {
        /// The number of backups.
        size: i32,
        /// The requester's journal directory.
        journal_directory: Option<String>,
        /// Its bindings directory.
        bindings_directory: Option<String>,
        /// Its large-messages directory.
        large_messages_directory: Option<String>,
        /// Its paging directory.
        paging_directory: Option<String>,
        /// Its node id.
        node_id: Option<SimpleString>,
    }

    /// The response to [`BackupRequest`].
    BackupRequestResponse {
        /// A backup was started.
        started: bool,
    }

    /// Appends a record to a journal.
    ReplicationAppend {
        /// The id of the journal.
        journal: i8,
        /// The operation; before version 131 a boolean that is true for an update.
        operation: i8,
        /// The id of the record.
        id: i64,
        /// The type of the record.
        record_type: i8,
        /// The content of the record.
        data: Bytes,
    }

    /// [`ReplicationAppend`] within a transaction.
    ReplicationAppendTransactional {
        /// The id of the journal.
        journal: i8,
        /// The operation; before version 131 a boolean that is true for an update.
        operation: i8,
        /// The id of the transaction.
        transaction_id: i64,
        /// The id of the record.
        id: i64,
        /// The type of the record.
        record_type: i8,
        /// The content of the record.
        data: Bytes,
    }

    /// Deletes a record.
    ReplicationDelete {
        /// The id of the journal.
        journal: i8,
        /// The id of the record.
        id: i64,
    }

    /// [`ReplicationDelete`] within a transaction.
    ReplicationDeleteTransactional {
        /// The id of the journal.
        journal: i8,
        /// The id of the transaction.
        transaction_id: i64,
        /// The id of the record.
        id: i64,
        /// Additional data of the record or transaction.
        data: Bytes,
    }

    /// A transaction is prepared.
    ReplicationPrepare {
        /// The id of the journal.
        journal: i8,
        /// The id of the transaction.
        transaction_id: i64,
        /// Additional data of the record or transaction.
        data: Bytes,
    }

    /// A transaction has ended.
    ReplicationCommitRollback {
        /// The id of the journal.
        journal: i8,
        /// It was rolled back, not committed.
        rollback: bool,
        /// The id of the transaction.
        transaction_id: i64,
    }

    /// A page was opened or deleted.
    ReplicationPageEvent {
        /// The address that the page belongs to.
        store: SimpleString,
        /// The page.
        page: Page,
        /// The page was deleted.
        is_delete: bool,
    }

    /// A message was paged.
    ReplicationPageWrite {
        /// The page.
        page: Page,
        /// The message in the layout of a page file, followed from version 133 on by its address. No length separates the two.
        record: Remainder,
    }

    /// A large message begins.
    ReplicationLargeMessageBegin {
        /// The id of the message.
        id: i64,
    }

    /// A large message is complete, or was deleted.
    ReplicationLargeMessageEnd {
        /// The id of the message.
        id: i64,
        /// The record that marks the message as incomplete.
        pending_record_id: i64,
        /// The message was deleted.
        is_delete: bool,
    }

    /// A part of a large message.
    ReplicationLargeMessageWrite {
        /// The id of the message.
        id: i64,
        /// The bytes.
        data: Bytes,
    }

    /// The initial synchronisation begins or ends.
    ReplicationStartFinishSync {
        /// The synchronisation ends.
        finished: bool,
        /// The sender allows failback.
        allows_fail_back: bool,
        /// The primary's node id.
        node_id: String,
        /// The kind of files that `ids` lists.
        data_type: i8,
        /// The files that follow.
        ids: Vec<i64>,
    }

    /// The primary stops.
    ReplicationScheduledFailover {
        /// Whether the backup is to take over.
        code: i32,
    }

    /// Acknowledges a replication packet.
    ReplicationResponse {
        /// It acknowledges the end of the initial synchronisation.
        sync_finished_ack: Form<2, bool>,
    }
}

impl ReplicationResponse {
    /// The packet type that the fields present require.
    pub(super) const fn kind(&self) -> Kind {
        if self.sync_finished_ack.0.is_some() {
            Kind::ReplicationResponseV2
        } else {
            Kind::ReplicationResponse
        }
    }
}

/// The number of a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Page(pub i64);

impl Field for Page {
    const LEAST: usize = 4;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        if from.version.number() >= LONG_PAGES_SINCE {
            from.read().map(Self)
        } else {
            from.read::<i32>().map(i64::from).map(Self)
        }
    }

    /// For an older peer, a number beyond 32 bits is clamped.
    fn write(&self, to: &mut Writer<'_>) {
        if to.version.number() >= LONG_PAGES_SINCE {
            to.out.put_i64(self.0);
        } else {
            to.out.put_i32(i32::try_from(self.0).unwrap_or(i32::MAX));
        }
    }
}

/// The rest of the frame, undecoded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Remainder(pub Bytes);

impl Field for Remainder {
    const LEAST: usize = 0;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let length = from.cursor.left();
        from.slice(length).map(Self)
    }

    fn write(&self, to: &mut Writer<'_>) {
        to.put_body(&self.0);
    }
}

/// The file id that ends the list of files.
const NO_FILE: i64 = -1;
const JOURNAL: i8 = 0;
const PAGE: i8 = 1;
const LARGE_MESSAGE: i8 = 2;

/// A piece of a file in the initial synchronisation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicationSyncFile {
    /// There are no more files.
    End,
    /// A piece of a file.
    Piece {
        /// The id of the file.
        file_id: i64,
        /// The kind of file.
        origin: FileOrigin,
        /// The bytes.
        data: Bytes,
    },
}

/// The kind of a file in the initial synchronisation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FileOrigin {
    /// A file of the journal with this id.
    Journal(i8),
    /// A page of this address.
    Page(SimpleString),
    /// A large message.
    LargeMessage,
}

impl Field for FileOrigin {
    const LEAST: usize = 1;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match from.read::<i8>()? {
            JOURNAL => Self::Journal(from.read()?),
            PAGE => Self::Page(from.read()?),
            LARGE_MESSAGE => Self::LargeMessage,
            tag => return Err(Malformed::Tag(tag.cast_unsigned())),
        })
    }

    fn write(&self, to: &mut Writer<'_>) {
        match self {
            Self::Journal(journal) => {
                JOURNAL.write(to);
                journal.write(to);
            }
            Self::Page(store) => {
                PAGE.write(to);
                store.write(to);
            }
            Self::LargeMessage => LARGE_MESSAGE.write(to),
        }
    }
}

impl Field for ReplicationSyncFile {
    const LEAST: usize = 8;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        match from.read()? {
            NO_FILE => Ok(Self::End),
            file_id => Ok(Self::Piece {
                file_id,
                origin: from.read()?,
                data: from.read()?,
            }),
        }
    }

    fn write(&self, to: &mut Writer<'_>) {
        match self {
            Self::End => NO_FILE.write(to),
            Self::Piece {
                file_id,
                origin,
                data,
            } => {
                file_id.write(to);
                origin.write(to);
                data.write(to);
            }
        }
    }
}
