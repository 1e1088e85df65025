// SPDX-License-Identifier: Apache-2.0
//! Setting journal records aside in a directory of their own, and truncating the journal.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use hind_engine::journal::request::{Completion, Segment};
use hind_engine::journal::{Manifest, Position};

use super::aside::{Unfinished, sync};
use super::{Disk, During, Fault};

impl Disk {
    pub(super) fn drop_aside(&self, name: &str) -> Result<Completion, Fault> {
        self.aside.delete(name).map(|()| Completion::Dropped)
    }

    /// Copies the segments from this one on.
    pub(super) fn set_aside(&mut self, from: Segment, stem: &str) -> Result<Completion, Fault> {
        let mut segments = self.segments()?;
        segments.retain(|segment| *segment >= from);
        self.copy(&segments, stem).map(Completion::SetAside)
    }

    /// Copies these segments to `oldreplica.<n>`. A failure stops nothing, and its partial copy does not keep the space.
    pub(super) fn copy_aside(&self, segments: &[Segment]) -> Completion {
        let copied = self.copy(segments, "oldreplica");
        Completion::CopiedAside(copied.map_err(|fault| fault.to_string()))
    }

    fn copy(&self, segments: &[Segment], stem: &str) -> Result<String, Fault> {
        self.aside.create(stem, |unfinished| {
            let aside = unfinished.part_in(&self.path)?;
            for &segment in segments {
                copy(
                    &self.segment_path(segment),
                    &aside.join(segment.file_name()),
                )?;
            }
            Ok(())
        })
    }

    /// Keeps the whole data directory. Hard links take no space, and the originals are deleted next.
    pub(super) fn set_aside_all(&mut self, stem: &str) -> Result<Completion, Fault> {
        self.sync()?;
        let name = self.aside.create(stem, |unfinished| {
            let aside = unfinished.part_in(&self.path)?;
            for segment in self.segments()? {
                link(
                    &self.segment_path(segment),
                    &aside.join(segment.file_name()),
                )?;
            }
            for name in ["node.state", Manifest::FILE_NAME] {
                let path = self.path.join(name);
                if path.try_exists().during("stat", &path)? {
                    copy(&path, &aside.join(name))?;
                }
            }
            let pages = ["hind-page-", hind_engine::journal::file::HISTORY_PREFIX];
            link_all(&self.aside.paging, &pages, unfinished, &aside, "paging")?;
            let bodies = &self.aside.large_messages;
            link_all(
                bodies,
                &["hind-large-"],
                unfinished,
                &aside,
                "large-messages",
            )
        });
        name.map(Completion::SetAside)
    }

    /// Ends the log at this byte. Whenever the process dies over it, what is left is a log that ends there or later: the
    /// newest files go first, and the file that is cut is cut last and at once.
    pub(super) fn cut(&mut self, segment: Segment, offset: u64) -> Result<Completion, Fault> {
        self.ahead = None;
        self.sync()?;
        self.open.clear();
        self.synced = Position(0);
        // Numbers will be used again: no file may hold anything that was written under them.
        self.pool.clear().during("clear the pool of", &self.path)?;
        self.sync_directory()?;
        let gone = |it: &Segment| *it > segment || (*it == segment && offset == 0);
        for segment in self.segments()?.into_iter().rev().filter(gone) {
            let path = self.segment_path(segment);
            fs::remove_file(&path).during("delete", &path)?;
        }
        self.sync_directory()?;
        if offset > 0 {
            let path = self.segment_path(segment);
            let file = OpenOptions::new().write(true).open(&path);
            let file = file.during("open", &path)?;
            file.set_len(offset).during("truncate", &path)?;
            file.sync_all().during("sync", &path)?;
        }
        Ok(Completion::Cut)
    }
}

fn copy(from: &Path, to: &Path) -> Result<(), Fault> {
    /// Each part is synced, so that no single call on a large body takes as long as a stall.
    const PART: u64 = 16 << 20;
    let source = fs::File::open(from).during("open", from)?;
    let mut target = fs::File::create(to).during("copy to", to)?;
    let permissions = source.metadata().during("stat", from)?.permissions();
    target.set_permissions(permissions).during("copy to", to)?;
    while io::copy(&mut (&source).take(PART), &mut target).during("copy to", to)? == PART {
        target.sync_data().during("sync", to)?;
    }
    sync(to)
}

/// Links the file, or copies it where that is impossible, as across volumes. One that has just been deleted is skipped.
fn link(from: &Path, to: &Path) -> Result<(), Fault> {
    match fs::hard_link(from, to) {
        Err(_) if from.try_exists().during("stat", from)? => copy(from, to),
        _ => Ok(()),
    }
}

/// Links the files of a directory whose names begin with one of `prefixes`, if there are any, into a new `folder`. That is
/// in `aside`, or in a part of the copy on their own volume.
fn link_all(
    from: &Path,
    prefixes: &[&str],
    copy: &Unfinished,
    aside: &Path,
    folder: &str,
) -> Result<(), Fault> {
    let entries = match fs::read_dir(from) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.during("list", from)?,
    };
    let names: io::Result<Vec<PathBuf>> = entries.map(|it| Ok(it?.file_name().into())).collect();
    let mut names = names.during("list", from)?;
    let is_wanted = |name: &str| prefixes.iter().any(|it| name.starts_with(it));
    names.retain(|name| name.to_str().is_some_and(is_wanted));
    let Some(first) = names.first() else {
        return Ok(());
    };
    let to = match is_on_other_volume(&from.join(first), aside)? {
        true => copy.part_in(from)?.join(folder),
        false => aside.join(folder),
    };
    fs::create_dir(&to).during("create", &to)?;
    for name in names {
        link(&from.join(&name), &to.join(&name))?;
    }
    sync(&to)
}

/// Tries a link, because two mounts of one file system have the same device number.
fn is_on_other_volume(file: &Path, directory: &Path) -> Result<bool, Fault> {
    let probe = directory.join("probe");
    match fs::hard_link(file, &probe) {
        Ok(()) => fs::remove_file(&probe)
            .during("delete", &probe)
            .map(|()| false),
        Err(error) => Ok(error.kind() == io::ErrorKind::CrossesDevices),
    }
}
