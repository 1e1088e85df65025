// SPDX-License-Identifier: Apache-2.0
//! [`Journal`]: reads, writes and replaces the journal of a broker that is not running.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use hind_disk::Disk;
use hind_disk::aside::Aside;
use hind_disk::lock_file::LockFile;
use hind_engine::journal::request::{Completion, Request, Segment};
use hind_engine::journal::{Content, Level, Manifest, ManifestError, Position, Replay, Storage};
use hind_engine::state::State;
use hind_ha::identity::{NodeState, StateError, stated_level};
use hind_startup::options::{Directories, JournalOptions};

/// The directories of the new journal, inside the old one's: while it is written, and when it is complete.
const UNFINISHED: &str = "recovered.new";
const COMPLETE: &str = "recovered.complete";

/// Keeps every broker out of the data until the locks are dropped.
pub(crate) fn lock(directories: &Directories) -> io::Result<Vec<LockFile>> {
    let lock = |directory: &Path| {
        LockFile::lock_journal(directory).map_err(|error| {
            let directory = directory.display();
            let text = format!("cannot lock {directory}: {error}. Stop the broker first");
            io::Error::new(error.kind(), text)
        })
    };
    let store = directories.lock.as_deref();
    let elsewhere = store.filter(|it| *it != directories.journal && it.is_dir());
    let all = std::iter::once(directories.journal.as_path()).chain(elsewhere);
    all.map(lock).collect()
}

pub(super) fn newer(what: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!(
        "{what}. Nothing was changed; use the version of Hind that wrote the data"
    ))
}

/// As [`Journal::read_state`], from the content of the manifest's file and of `node.state`.
pub(crate) fn decode_state(
    file: &[u8],
    state: Option<&[u8]>,
) -> io::Result<(Option<NodeState>, Manifest, bool)> {
    let state = state.map(NodeState::decode);
    let manifest = match Manifest::decode(file) {
        Err(ManifestError::Newer(level)) => {
            return Err(newer(format!(
                "the data has format level {level}, above {}",
                Level::HIGHEST
            )));
        }
        manifest => manifest.unwrap_or_default(),
    };
    let copy = Manifest::state_copy(file).and_then(|it| NodeState::decode(it).ok());
    Ok(match (state, copy) {
        (Some(Err(error @ StateError::Newer(_))), _) => return Err(newer(error)),
        (Some(Ok(state)), Some(copy)) if copy != state && copy.epoch <= state.epoch => {
            (Some(state), Manifest::default(), true)
        }
        (_, Some(copy)) => (Some(copy), manifest, true),
        (state, None) => {
            let is_intact = !matches!(state, Some(Err(_)));
            (state.and_then(Result::ok), Manifest::default(), is_intact)
        }
    })
}

/// As [`Journal::replay`], with the segments that `read` supplies. `storage` resumes at the end of an intact journal.
pub(crate) fn replay(
    read: &mut dyn FnMut(Segment) -> io::Result<Content>,
    segments: &[Segment],
    (identity, manifest): (Option<&NodeState>, &Manifest),
    state: &mut State,
    storage: &mut Storage,
) -> io::Result<Option<String>> {
    let mut outcome = manifest.check_files(segments);
    let epochs = identity.into_iter().flat_map(NodeState::epochs);
    let mut replay = Replay::new(segments.to_vec()).with_epochs(epochs);
    while let (Ok(()), Some(segment)) = (&outcome, replay.next_segment()) {
        let content = read(segment)?;
        let length = manifest.check_length(segment, content.len());
        let applied = replay.segment(segment, content, &mut |live, _, record| {
            state.apply(&record, live)
        });
        outcome = applied.and(length);
    }
    let recovered = outcome.and_then(|()| replay.finish(storage));
    match recovered.and_then(|it| manifest.check_end(it.last)) {
        Ok(()) => Ok(None),
        Err(damage) if damage.is_newer => Err(newer(damage)),
        Err(damage) => Ok(Some(damage.to_string())),
    }
}

/// A journal directory, whose requests are answered at once.
pub(crate) struct Journal {
    disk: Disk,
    path: PathBuf,
}

impl Journal {
    pub fn open(directories: &Directories, options: JournalOptions) -> io::Result<Self> {
        Ok(Self {
            disk: Disk::open(directories, options)?,
            path: directories.journal.clone(),
        })
    }

    pub fn ask(&mut self, request: Request) -> io::Result<Option<Completion>> {
        match self.disk.execute(request).pop() {
            Some(Completion::Failed(why)) => Err(io::Error::other(why)),
            answer => Ok(answer),
        }
    }

    fn read_file(&mut self, request: Request) -> io::Result<Option<Bytes>> {
        Ok(match self.ask(request)? {
            Some(Completion::State(bytes) | Completion::Manifest(bytes)) => bytes,
            _ => None,
        })
    }

    pub fn segments(&mut self) -> io::Result<Vec<Segment>> {
        match self.ask(Request::ListSegments)? {
            Some(Completion::Segments(segments)) => Ok(segments),
            other => unreachable!("a list is answered by a list: {other:?}"),
        }
    }

    pub fn read(&mut self, segment: Segment) -> io::Result<Content> {
        match self.ask(Request::ReadSegment(segment))? {
            Some(Completion::Segment(_, content)) => Ok(content),
            other => unreachable!("a read is answered by a segment: {other:?}"),
        }
    }

    /// The state and the manifest as a start would use them, and whether a start would accept that state.
    pub fn read_state(&mut self) -> io::Result<(Option<NodeState>, Manifest, bool)> {
        let file = self.read_file(Request::ReadManifest)?.unwrap_or_default();
        let state = self.read_file(Request::ReadState)?;
        decode_state(&file, state.as_deref())
    }

    /// The format level that the manifest and `node.state` state.
    pub fn level(&mut self) -> io::Result<Level> {
        let file = self.read_file(Request::ReadManifest)?.unwrap_or_default();
        let state = self.read_file(Request::ReadState)?.unwrap_or_default();
        Ok(stated_level(&file, &state))
    }

    /// Reads the journal as a start does. Returns the first damage, if there is any.
    pub fn replay(
        &mut self,
        segments: &[Segment],
        described: (Option<&NodeState>, &Manifest),
        state: &mut State,
        mut storage: Storage,
    ) -> io::Result<Option<String>> {
        replay(
            &mut |it| self.read(it),
            segments,
            described,
            state,
            &mut storage,
        )
    }

    pub fn set_aside(&mut self, directories: &Directories) -> io::Result<PathBuf> {
        let directory = "damaged".to_owned();
        match self.ask(Request::SetAsideAll { directory })? {
            Some(Completion::SetAside(name)) => Ok(Aside::new(directories).path(&name)),
            other => unreachable!("a copy is answered by its name: {other:?}"),
        }
    }

    /// Writes what `storage` has collected, and releases the segments that it no longer needs.
    pub fn flush(&mut self, storage: &mut Storage) -> io::Result<()> {
        if let Some(batch) = storage.take_batch()
            && let Some(Completion::Stored(position)) = self.ask(Request::Batch(batch))?
        {
            let releases = storage.on_stored(position);
            if releases.iter().any(|it| matches!(it, Request::Release(_))) {
                // A start must not miss a segment that the manifest names.
                let manifest = storage.manifest().encode_at(storage.level(), None);
                self.ask(Request::WriteManifest(manifest))?;
            }
            for release in releases {
                self.ask(release)?;
            }
        }
        Ok(())
    }

    /// Writes the manifest of `storage`, then `node.state`.
    pub fn write_identity(&mut self, identity: &NodeState, storage: &Storage) -> io::Result<()> {
        let state = identity.encode_at(storage.level());
        let manifest = storage.manifest().encode_at(storage.level(), Some(&state));
        self.ask(Request::WriteManifest(manifest))?;
        self.ask(Request::WriteState(state)).map(drop)
    }

    /// Opens an empty journal inside this one's directory, to replace it. What an earlier attempt has left is deleted.
    pub fn begin_replacement(
        &self,
        directories: &Directories,
        options: JournalOptions,
    ) -> io::Result<Self> {
        let unfinished = self.path.join(UNFINISHED);
        if unfinished.exists() {
            fs::remove_dir_all(&unfinished)?;
        }
        fs::create_dir(&unfinished)?;
        let there = Directories {
            // Artemis's bindings are accepted only beside the journal that they were imported into.
            bindings: unfinished.clone(),
            journal: unfinished,
            ..directories.clone()
        };
        Self::open(&there, options)
    }

    /// Puts the new journal, which must be synced and have its identity, in the place of this one.
    pub fn commit_replacement(&mut self) -> io::Result<()> {
        fs::rename(self.path.join(UNFINISHED), self.path.join(COMPLETE))?;
        self.replace()
    }

    /// Completes a [`commit_replacement`](Self::commit_replacement) that was interrupted, if there is one.
    pub fn finish_replacement(&mut self) -> io::Result<()> {
        match self.path.join(COMPLETE).try_exists()? {
            true => self.replace(),
            false => Ok(()),
        }
    }

    /// Replaces the journal by the complete new one. It can be repeated after a crash, and no broker starts in between.
    fn replace(&mut self) -> io::Result<()> {
        let complete = self.path.join(COMPLETE);
        let state = Bytes::from(fs::read(complete.join("node.state"))?);
        let unreachable = Manifest {
            synced: Position(u64::MAX),
            ..Manifest::default()
        };
        self.ask(Request::WriteManifest(unreachable.encode_with(&state)))?;
        self.ask(Request::WriteState(state))?;
        self.ask(Request::Cut {
            segment: Segment(0),
            offset: 0,
        })?;
        for entry in fs::read_dir(&complete)? {
            let from = entry?.path();
            if let Some(name) = from
                .file_name()
                .filter(|_| from.extension().is_some_and(|it| it == "hjn"))
            {
                let to = self.path.join(name);
                fs::hard_link(&from, &to).or_else(|_| fs::copy(&from, &to).map(drop))?;
            }
        }
        self.ask(Request::SyncAll)?;
        let manifest = fs::read(complete.join(Manifest::FILE_NAME))?;
        // Renamed first: a partly deleted directory must not pass for a complete journal.
        let unfinished = self.path.join(UNFINISHED);
        fs::rename(&complete, &unfinished)?;
        self.ask(Request::SyncAll)?;
        self.ask(Request::WriteManifest(manifest.into()))?;
        fs::remove_dir_all(unfinished)
    }
}
