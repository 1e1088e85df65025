// SPDX-License-Identifier: Apache-2.0
//! The data of a stopped broker: [`StoredData`] reads it for `data print` and `data exp`, and [`compact`] rewrites it.

mod compaction;
mod messages;

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::sync::Arc;

use hind_config::Settings;
use hind_disk::lock_file::LockFile;
use hind_disk::{foreign, read_ahead, segment_number};
use hind_engine::address::histories::History;
use hind_engine::journal::record::{HistoryId, StoredOffset};
use hind_engine::journal::request::Segment;
use hind_engine::journal::{Manifest, Storage};
use hind_engine::state::State;
use hind_ha::identity::{NodeState, stated_level};
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_startup::assembly;
use hind_startup::options::Directories;

use crate::recovery::journal;
pub use compaction::{Compacted, compact};
pub use hind_engine::journal::Footprint;
pub use hind_engine::journal::record::{
    AddressRecord, MessageRecord, PagePlace, PreparedRecord, QueueRecord, Route, SettingKind,
    SettingRecord,
};
pub use messages::{Item, Selection, Unreadable};

/// What a start would recover from a broker's data. It changes no file.
///
/// The journal's messages are in memory, as in a running broker; pages and large bodies are read in parts on request.
#[derive(Debug)]
pub struct StoredData {
    directories: Directories,
    identity: NodeState,
    state: State,
    storage: Storage,
    /// With the bridges and connectors.
    security_settings: Vec<SettingRecord>,
    _locks: Vec<File>,
}

/// Whether a reader keeps brokers out of the data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Locking {
    /// A running broker is refused, and none starts while the data is open.
    Shared,
    /// A running broker may change the files while they are read.
    None,
}

/// An address with its queues.
#[derive(Clone, Debug)]
pub struct StoredAddress<'a> {
    /// The address.
    pub record: &'a AddressRecord,
    /// Its queues, oldest first.
    pub queues: Vec<&'a QueueRecord>,
}

/// A persistent MQTT session, or the will of another.
#[derive(Clone, Debug)]
pub struct StoredSession<'a> {
    /// The client id.
    pub client_id: &'a str,
    /// The topic filters of its subscriptions.
    pub filters: Vec<&'a str>,
    /// Whether it has a will that was not published.
    pub has_will: bool,
}

/// An XA branch that is in doubt, or was ended heuristically.
#[derive(Clone, Debug)]
pub struct StoredBranch<'a> {
    /// The branch.
    pub record: &'a PreparedRecord,
    /// The messages that a commit would send.
    pub sends: Vec<&'a Message>,
}

impl StoredData {
    /// Reads the journal of the broker that these settings describe. Relative directories are seen from `instance`.
    ///
    /// # Errors
    /// The broker is running, has no data of Hind, or its journal is damaged or has a newer format.
    pub fn open(settings: &Settings, instance: &Path, locking: Locking) -> io::Result<Self> {
        let directories = assembly::directories(settings, instance);
        require_data(&directories.journal)?;
        let mut locks = Vec::new();
        if locking == Locking::Shared {
            for directory in std::iter::once(&directories.journal).chain(&directories.lock) {
                locks.extend(lock_shared(directory)?);
            }
        }
        Self::read(settings, directories, locks, false)
    }

    /// `continues`: the caller appends to the journal, so only what the device has counts.
    fn read(
        settings: &Settings,
        directories: Directories,
        locks: Vec<File>,
        continues: bool,
    ) -> io::Result<Self> {
        let path = &directories.journal;
        let manifest = read_if_present(&path.join(Manifest::FILE_NAME))?.unwrap_or_default();
        let identity = read_if_present(&path.join(NODE_STATE))?;
        let level = stated_level(&manifest, identity.as_deref().unwrap_or_default());
        let (identity, manifest, _) = journal::decode_state(&manifest, identity.as_deref())?;
        let identity = identity.ok_or_else(|| damaged("node.state is missing or damaged"))?;
        let node = settings.node();
        let mut state = State::new(node.engine.into());
        let mut storage = Storage::new(node.journal);
        let read = &mut |segment: Segment| {
            let file = path.join(segment.file_name());
            let content = read_ahead::read(segment, &file).and_then(|content| match continues {
                true => read_ahead::confirm(content, segment, &file, manifest.synced),
                false => Ok(content),
            });
            content.map_err(|error| unreadable(&file, &error))
        };
        let segments = segments(path)?;
        let described = (Some(&identity), &manifest);
        if let Some(why) = journal::replay(read, &segments, described, &mut state, &mut storage)? {
            return Err(damaged(&why));
        }
        storage.raise_level(level);
        state.remove_orphans(storage.live());
        Ok(Self {
            security_settings: state.listed_security_settings(),
            directories,
            identity,
            state,
            storage,
            _locks: locks,
        })
    }

    /// The content of `node.state`.
    pub fn identity(&self) -> &NodeState {
        &self.identity
    }

    /// The size of the journal.
    pub fn footprint(&self) -> Footprint {
        self.storage.footprint()
    }

    /// The addresses, by name.
    pub fn addresses(&self) -> impl Iterator<Item = StoredAddress<'_>> {
        self.state.addresses.iter().map(|address| StoredAddress {
            record: &address.record,
            queues: address
                .queues
                .iter()
                .filter_map(|id| self.queue(*id))
                .collect(),
        })
    }

    /// The queue with this id.
    pub fn queue(&self, id: QueueId) -> Option<&QueueRecord> {
        self.state.queues.get(id).map(|queue| &queue.record)
    }

    /// The messages on a queue, in the journal and in pages.
    pub fn message_count(&self, queue: QueueId) -> u64 {
        self.state.message_count(queue)
    }

    /// The sum of [`message_count`](Self::message_count) over all queues.
    pub fn total_message_count(&self) -> u64 {
        let queues = self.state.queues.iter();
        queues.map(|queue| self.message_count(queue.id())).sum()
    }

    /// The retained MQTT messages, oldest first.
    pub fn retained(&self) -> impl Iterator<Item = &Arc<Message>> {
        self.state.retained.iter()
    }

    /// The MQTT sessions.
    pub fn sessions(&self) -> impl Iterator<Item = StoredSession<'_>> {
        let sessions = &self.state.client_sessions;
        sessions.iter().map(|session| {
            let subscriptions = sessions.subscriptions_of(session.id).into_iter();
            StoredSession {
                client_id: &session.client_id,
                filters: subscriptions.map(|it| &*it.subscription.filter).collect(),
                has_will: session.will.is_some(),
            }
        })
    }

    /// The XA branches, oldest first. The parts of a large transaction are listed like branches.
    pub fn branches(&self) -> impl Iterator<Item = StoredBranch<'_>> {
        let branches = self.state.prepared.iter();
        branches.map(|(record, branch)| StoredBranch {
            record,
            sends: branch.messages().collect(),
        })
    }

    /// The number of [`branches`](Self::branches) that transaction managers know.
    pub fn client_branch_count(&self) -> usize {
        self.state.prepared.of_clients().count()
    }

    /// Whether a large transaction is committed and only partly applied to the queues. The next start completes it.
    pub fn has_unfinished_commit(&self) -> bool {
        self.state.prepared.has_unfinished_commit()
    }

    /// The settings, diverts, bridges and connectors that were created through management.
    pub fn settings(&self) -> impl Iterator<Item = &SettingRecord> {
        let made = &self.state.made;
        let settings = made.of(SettingKind::Address).chain(&self.security_settings);
        settings.chain(made.of(SettingKind::Divert))
    }

    /// The histories, oldest first, each with the offsets of its named consumers.
    #[doc(hidden)]
    pub fn histories(&self) -> impl Iterator<Item = (&History, Vec<&StoredOffset>)> {
        let histories = &self.state.histories;
        (histories.after(HistoryId(0))).map(|it| (it, histories.offsets(it).collect()))
    }

    /// The remembered duplicate ids, with their addresses.
    pub fn duplicate_ids(&self) -> impl Iterator<Item = (&str, &[u8])> {
        let all = self.state.duplicates.iter();
        all.map(|(address, _, id)| (&**address, &id[..]))
    }
}

const NODE_STATE: &str = "node.state";

/// Refuses a directory without a journal of Hind, and says what to do if it has one of Artemis.
fn require_data(journal: &Path) -> io::Result<()> {
    let names = file_names(journal)?;
    if names.iter().any(|name| segment_number(name).is_some()) {
        return Ok(());
    }
    let directory = journal.display();
    let text = if !foreign::journal(journal)?.is_empty() {
        format!(
            "{directory} holds only the data of Apache ActiveMQ Artemis. Start the broker once to import it, or use the \
             `artemis data` commands of an Artemis distribution"
        )
    } else {
        format!("{directory} holds no journal")
    };
    Err(io::Error::new(io::ErrorKind::NotFound, text))
}

fn segments(journal: &Path) -> io::Result<Vec<Segment>> {
    let names = file_names(journal)?;
    let mut segments = Vec::from_iter(names.iter().filter_map(|name| segment_number(name)));
    segments.sort_unstable();
    Ok(segments)
}

fn file_names(directory: &Path) -> io::Result<Vec<String>> {
    let name = |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into());
    let names = fs::read_dir(directory).and_then(|entries| entries.map(name).collect());
    names.map_err(|error| unreadable(directory, &error))
}

/// Unlike a broker's lock, this one needs no write access and creates no file: a directory without the file has no broker.
fn lock_shared(directory: &Path) -> io::Result<Option<File>> {
    let path = directory.join(LockFile::NAME);
    let file = match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(|error| unreadable(&path, &error))?,
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(io::Error::new(
            io::ErrorKind::WouldBlock,
            format!("{} is locked. Stop the broker first", path.display()),
        )),
        Err(TryLockError::Error(error)) => Err(unreadable(&path, &error)),
    }
}

fn read_if_present(path: &Path) -> io::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(|error| unreadable(path, &error)),
    }
}

fn unreadable(path: &Path, error: &io::Error) -> io::Error {
    let text = format!("cannot read {}: {error}", path.display());
    io::Error::new(error.kind(), text)
}

fn damaged(why: &str) -> io::Error {
    let text = format!("{why}. Restore the file, or run `data recover` first");
    io::Error::new(io::ErrorKind::InvalidData, text)
}
