// SPDX-License-Identifier: Apache-2.0
//! `hind data recover`: rebuilds a stopped broker's journal from its intact records, and lists what is lost.
//!
//! The new journal is written to a directory of its own and replaces the old one only when it is complete; the old one is
//! kept. An interrupted run is finished by the next.

mod files;
mod rebuild;
mod report;

use std::fs;
use std::io;
use std::path::Path;

use bytes::Bytes;
use hind_config::Settings;
use hind_engine::state::State;
use hind_engine::storage::request::{Completion, Request, Segment};
use hind_engine::storage::{Content, Level, Manifest, ManifestError, Position, Replay, Storage};
use hind_ha::identity::{BrokerId, Mark, NodeId, NodeState, StateError};

use crate::disk::Disk;
use crate::disk::lock_file::LockFile;
use crate::options::{Directories, JournalOptions};
use crate::startup::assembly;
use crate::system::entropy;
use rebuild::Rebuild;
pub use report::{Gap, LostMessages, Report};

/// The directories of the new journal, inside the old one's: while it is written, and when it is complete.
const UNFINISHED: &str = "recovered.new";
const COMPLETE: &str = "recovered.complete";

/// Recovers the data of the broker that these settings describe. Relative directories are seen from `instance`.
///
/// # Errors
/// The broker is running, its data has a newer format, or a file cannot be read or written.
pub fn recover(settings: &Settings, instance: &Path) -> io::Result<Report> {
    let directories = assembly::directories(settings, instance);
    let options = JournalOptions {
        pool_files: Some(0),
        ..assembly::journal(settings)
    };
    let lock = |directory: &Path| {
        LockFile::lock_journal(directory).map_err(|error| {
            let directory = directory.display();
            io::Error::new(
                error.kind(),
                format!("cannot lock {directory}: {error}. Stop the broker first"),
            )
        })
    };
    let _journal = lock(&directories.journal)?;
    let elsewhere = directories
        .lock
        .as_ref()
        .filter(|it| **it != directories.journal && it.is_dir());
    let _store = elsewhere.map(|it| lock(it)).transpose()?;
    let mut old = Journal::open(&directories, options.clone())?;
    if directories.journal.join(COMPLETE).is_dir() {
        old.replace()?;
    }
    let (state, manifest, is_state_intact) = old.read_state()?;
    let segments = old.segments()?;
    let node = settings.node();
    let mut restored = State::new(node.engine.clone().into());
    let storage = Storage::new(node.journal.clone());
    let mut report = Report {
        damage: old.replay(&segments, &manifest, &mut restored, storage)?,
        ..Report::default()
    };
    if !is_state_intact {
        report
            .damage
            .get_or_insert_with(|| "node.state is damaged, and so is its copy".to_owned());
    }
    if report.damage.is_some() {
        let unfinished = directories.journal.join(UNFINISHED);
        if unfinished.exists() {
            fs::remove_dir_all(&unfinished)?;
        }
        fs::create_dir(&unfinished)?;
        let there = Directories {
            journal: unfinished.clone(),
            ..directories.clone()
        };
        let state = state.map_or_else(new_identity, Ok)?;
        let rebuild = Rebuild::new(Journal::open(&there, options)?, state, &node, &directories);
        restored = rebuild.run(&mut old, segments, manifest, &mut report)?;
        report.kept_in = Some(old.set_aside()?);
        fs::rename(&unfinished, directories.journal.join(COMPLETE))?;
        old.replace()?;
    }
    files::check(&restored, &directories, &mut report)?;
    let queues = restored.queues.iter();
    report.queues = queues
        .map(|it| (it.name().to_string(), restored.message_count(it.id())))
        .collect();
    Ok(report)
}

fn new_identity() -> io::Result<NodeState> {
    let (broker, node) = (entropy::node_seed()?, entropy::node_seed()?);
    Ok(NodeState {
        // In a pair, nothing shows that this broker served last.
        mark: Mark::Out,
        ..NodeState::first(BrokerId(broker.to_be_bytes()), NodeId(node.to_be_bytes()))
    })
}

fn newer(what: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!(
        "{what}. Nothing was changed; use the version of Hind that wrote the data"
    ))
}

/// A journal directory, whose requests are answered at once.
struct Journal {
    disk: Disk,
    path: std::path::PathBuf,
}

impl Journal {
    fn open(directories: &Directories, options: JournalOptions) -> io::Result<Self> {
        Ok(Self {
            disk: Disk::open(directories, options)?,
            path: directories.journal.clone(),
        })
    }

    fn ask(&mut self, request: Request) -> io::Result<Option<Completion>> {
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

    fn segments(&mut self) -> io::Result<Vec<Segment>> {
        match self.ask(Request::ListSegments)? {
            Some(Completion::Segments(segments)) => Ok(segments),
            other => unreachable!("a list is answered by a list: {other:?}"),
        }
    }

    fn read(&mut self, segment: Segment) -> io::Result<Content> {
        match self.ask(Request::ReadSegment(segment))? {
            Some(Completion::Segment(_, content)) => Ok(content),
            other => unreachable!("a read is answered by a segment: {other:?}"),
        }
    }

    /// The state and the manifest as a start would use them, and whether a start would accept that state.
    fn read_state(&mut self) -> io::Result<(Option<NodeState>, Manifest, bool)> {
        let file = self.read_file(Request::ReadManifest)?.unwrap_or_default();
        let state = self
            .read_file(Request::ReadState)?
            .map(|it| NodeState::decode(&it));
        let manifest = match Manifest::decode(&file) {
            Err(ManifestError::Newer(level)) => {
                return Err(newer(format!(
                    "the data has format level {level}, above {}",
                    Level::HIGHEST
                )));
            }
            manifest => manifest.unwrap_or_default(),
        };
        let copy = Manifest::state_copy(&file).and_then(|it| NodeState::decode(it).ok());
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

    /// Reads the journal as a start does. Returns the first damage, if there is any.
    fn replay(
        &mut self,
        segments: &[Segment],
        manifest: &Manifest,
        state: &mut State,
        mut storage: Storage,
    ) -> io::Result<Option<String>> {
        let mut outcome = manifest.check_files(segments);
        let mut replay = Replay::new(segments.to_vec());
        while let (Ok(()), Some(segment)) = (&outcome, replay.next_segment()) {
            let content = self.read(segment)?;
            let length = manifest.check_length(segment, content.len());
            let read = replay.segment(segment, content, &mut |live, _, record| {
                state.apply(&record, live)
            });
            outcome = read.and(length);
        }
        let recovered = outcome.and_then(|()| replay.finish(&mut storage));
        match recovered.and_then(|it| manifest.check_end(it.last)) {
            Ok(()) => Ok(None),
            Err(damage) if damage.is_newer => Err(newer(damage)),
            Err(damage) => Ok(Some(damage.to_string())),
        }
    }

    fn set_aside(&mut self) -> io::Result<std::path::PathBuf> {
        let directory = "damaged".to_owned();
        match self.ask(Request::SetAsideAll { directory })? {
            Some(Completion::SetAside(name)) => Ok(self.path.with_file_name(name)),
            other => unreachable!("a copy is answered by its name: {other:?}"),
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
