// SPDX-License-Identifier: Apache-2.0
//! `hind restore`: unpacks an archive beside a stopped broker's data, and exchanges the two once all of it is verified.
//!
//! Each data directory may be a volume of its own, so the new and the former files are in subdirectories of each.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use hind_config::Settings;
use hind_disk::foreign::{self, find, named};
use hind_disk::import_marker::{Marker, Stage};
use hind_disk::trial_marker::{self, TrialMarker};
use hind_disk::{atomic_file, data_directory};
use hind_engine::journal::file::HISTORY_PREFIX;
use hind_engine::journal::{Level, Manifest, Position};
use hind_ha::identity::NodeState;
use hind_startup::options::Directories;
use hind_startup::{assembly, pairing};
use hind_system::entropy;

use super::contents::{self, Contents};
use super::format::{Description, Reader};
use crate::recovery::journal;

const STAGING: &str = "restore.new";
const NODE_STATE: &str = "node.state";

/// The result of a [`restore`].
#[derive(Debug)]
pub struct Restored {
    pub contents: Contents,
    /// The directories with the data that was replaced.
    pub kept_in: Vec<PathBuf>,
    /// The data belongs to a replicated pair, whose broker will wait for its peer.
    pub is_paired: bool,
}

/// Restores the data of the broker that these settings describe. Relative directories are seen from `instance`.
/// If the settings are those of a [trial](Settings::isolate), the data is marked as such.
///
/// # Errors
/// The broker is running; it has data, and `replaces` is false; the archive is invalid; or a file cannot be written.
pub fn restore(
    archive: Reader<impl Read>,
    settings: &Settings,
    instance: &Path,
    replaces: bool,
) -> io::Result<Restored> {
    let directories = assembly::directories(settings, instance);
    for it in all(&directories) {
        data_directory::create(it).map_err(named("create", it))?;
    }
    let _locks = journal::lock(&directories)?;
    let trial = settings.trial_of().map(|it| TrialMarker {
        original: it.to_owned(),
    });
    check_target(&directories, replaces, trial.is_some())?;
    let [journal, paging, large_messages] = all(&directories).map(|it| it.join(STAGING));
    let staging = Directories {
        journal,
        paging,
        large_messages,
        ..Directories::default()
    };
    delete(&staging)?;
    // The instance of this command may be a stand-in, as in a pod that only has the broker's volume.
    let had_peer = archive.description.identity.peer.is_some();
    let is_paired = trial.is_none() && (had_peer || pairing::pair_settings(settings).is_some());
    let restored = unpack(archive, &staging).and_then(|contents| {
        let identity = contents
            .description
            .identity
            .restored(entropy::seed()?, is_paired);
        let kept_in = exchange(
            &directories,
            &contents.description,
            &identity,
            trial.as_ref(),
        )
        .map_err(|error| {
            io::Error::other(format!(
                "{error}. The restore is unfinished; repeat it with --force"
            ))
        })?;
        Ok(Restored {
            contents,
            kept_in,
            is_paired,
        })
    });
    let deleted = delete(&staging);
    restored.and_then(|it| deleted.map(|()| it))
}

/// Two of them may be the same.
fn all(directories: &Directories) -> [&Path; 3] {
    [
        &directories.journal,
        &directories.paging,
        &directories.large_messages,
    ]
}

fn is_data(name: &str) -> bool {
    ["hind-data-", "hind-page-", HISTORY_PREFIX, "hind-large-"]
        .iter()
        .any(|it| name.starts_with(it))
}

fn is_state(name: &str) -> bool {
    name == NODE_STATE || name == Manifest::FILE_NAME || name == trial_marker::NAME
}

fn check_target(directories: &Directories, replaces: bool, is_trial: bool) -> io::Result<()> {
    let awaits_import = match Marker::read(&directories.journal)? {
        Some(marker) => marker.stage == Stage::Importing,
        None => !foreign::journal(&directories.journal)?.is_empty(),
    };
    if awaits_import {
        return Err(io::Error::other(format!(
            "{} holds data of Apache ActiveMQ Artemis that is not imported. Move the data directories away first",
            directories.journal.display()
        )));
    }
    for directory in all(directories) {
        if find(directory, |it| is_data(it) || is_state(it))?.is_empty() {
            continue;
        }
        if is_trial && !trial_marker::is_in(&directories.journal) {
            return Err(io::Error::other(format!(
                "{} holds a broker's data, which a trial never replaces. Create a new instance for the trial",
                directory.display()
            )));
        }
        if !replaces {
            return Err(io::Error::other(format!(
                "{} already holds data. To set that aside and restore anyway, add --force",
                directory.display()
            )));
        }
    }
    Ok(())
}

/// Unpacks an archive into an empty directory, where [`StoredData`](crate::stored::StoredData) can read it with the returned
/// settings. No broker is meant to run there.
///
/// # Errors
/// The archive is invalid, or a file cannot be written.
pub fn extract(
    archive: Reader<impl Read>,
    settings: &Settings,
    directory: &Path,
) -> io::Result<Settings> {
    let mut settings = settings.clone();
    settings.isolate(&archive.description.broker);
    let directories = assembly::directories(&settings, directory);
    let of = unpack(archive, &directories)?.description;
    let state = of.identity.restored(0, false).encode_at(of.level);
    let manifest = contents::manifest(&of).encode_at(of.level, Some(&state));
    for (name, bytes) in [(Manifest::FILE_NAME, manifest), (NODE_STATE, state)] {
        let path = directories.journal.join(name);
        fs::write(&path, bytes).map_err(named("write", &path))?;
    }
    Ok(settings)
}

fn unpack(archive: Reader<impl Read>, staging: &Directories) -> io::Result<Contents> {
    for it in all(staging) {
        data_directory::create(it).map_err(named("create", it))?;
    }
    contents::read(archive, Some(staging))
}

fn delete(staging: &Directories) -> io::Result<()> {
    let mut existing = all(staging).into_iter().filter(|it| it.exists());
    existing.try_for_each(|it| fs::remove_dir_all(it).map_err(named("delete", it)))
}

/// Sets the former files aside, and moves the new ones in. Returns where the former ones are.
fn exchange(
    directories: &Directories,
    of: &Description,
    identity: &NodeState,
    trial: Option<&TrialMarker>,
) -> io::Result<Vec<PathBuf>> {
    let journal = &directories.journal;
    let mut names = (1..u64::MAX).map(|number| format!("before-restore.{number}"));
    let aside = names.find(|name| all(directories).iter().all(|it| !it.join(name).exists()));
    let aside = aside.expect("a directory has fewer entries than there are numbers");
    let write = |name: &str, bytes: &[u8]| {
        let path = journal.join(name);
        atomic_file::replace(&path, bytes).map_err(named("write", &path))
    };
    transfer(journal, is_state, &journal.join(&aside), |from, to| {
        atomic_file::replace(to, &fs::read(from)?)
    })?;

    // A release that does not know the mark refuses this level.
    let level = match trial {
        Some(_) => of.level.max(Level::SIXTH),
        None => of.level,
    };
    if let Some(trial) = trial {
        write(trial_marker::NAME, &trial.encode())?;
    }

    // No broker serves from a journal that ends before its manifest says, so a crash cannot leave a mixture in use.
    let (manifest, state) = (contents::manifest(of), identity.encode_at(level));
    let unreachable = Manifest {
        synced: Position(u64::MAX),
        ..manifest
    };
    write(
        Manifest::FILE_NAME,
        &unreachable.encode_at(level, Some(&state)),
    )?;
    write(NODE_STATE, &state)?;

    if trial.is_none() && trial_marker::is_in(journal) {
        let path = journal.join(trial_marker::NAME);
        fs::remove_file(&path).map_err(named("delete", &path))?;
    }

    // An idle file may hold records under a segment number that the restored journal has yet to use.
    for path in find(journal, |it| it.starts_with("hind-pool-"))? {
        fs::remove_file(&path).map_err(named("delete", &path))?;
    }
    for it in all(directories) {
        transfer(it, is_data, &it.join(&aside), |from, to| {
            fs::rename(from, to)
        })?;
    }
    for it in all(directories) {
        transfer(&it.join(STAGING), is_data, it, |from, to| {
            fs::rename(from, to)
        })?;
    }
    write(
        Manifest::FILE_NAME,
        &manifest.encode_at(level, Some(&state)),
    )?;
    let mut kept = Vec::from(all(directories).map(|it| it.join(&aside)));
    kept.retain(|it| it.exists());
    kept.dedup();
    Ok(kept)
}

/// Moves or copies the files whose names match, durably. `to` is created if there are any.
fn transfer(
    from: &Path,
    matches: fn(&str) -> bool,
    to: &Path,
    act: fn(&Path, &Path) -> io::Result<()>,
) -> io::Result<()> {
    let paths = find(from, matches)?;
    if paths.is_empty() {
        return Ok(());
    }
    data_directory::create(to).map_err(named("create", to))?;
    for path in paths {
        act(&path, &to.join(path.file_name().unwrap_or_default())).map_err(named("move", &path))?;
    }
    [to, from].into_iter().try_for_each(|it| {
        fs::File::open(it)
            .and_then(|it| it.sync_all())
            .map_err(named("sync", it))
    })
}
