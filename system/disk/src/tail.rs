// SPDX-License-Identifier: Apache-2.0
//! Setting journal records aside in a directory of their own, and truncating the journal.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use hind_engine::journal::Manifest;
use hind_engine::journal::request::{Completion, Segment};

use super::{Disk, During, Fault};

/// The suffix of a directory whose copy is incomplete.
const UNFINISHED: &str = ".new";

/// Where copies are put: beside the journal's directory.
pub(super) fn beside(journal: &Path) -> PathBuf {
    match journal.parent() {
        // The path of a shared store leads through its fence directory.
        _ if journal.ends_with("..") => journal.join(".."),
        Some(parent) if !parent.as_os_str().is_empty() => parent.to_owned(),
        _ => PathBuf::from("."),
    }
}

impl Disk {
    /// Deletes a copy. Should the process die over it, what is left counts as one that was never finished.
    pub(super) fn drop_aside(&self, name: &str) -> Result<Completion, Fault> {
        let directory = beside(&self.path).join(name);
        let unfinished = beside(&self.path).join(format!("{name}{UNFINISHED}"));
        match fs::rename(&directory, &unfinished) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            renamed => {
                renamed.during("rename", &directory)?;
                fs::remove_dir_all(&unfinished).during("delete", &unfinished)?;
            }
        }
        Ok(Completion::Dropped)
    }

    /// Copies the segments from this one on.
    pub(super) fn set_aside(&mut self, from: Segment, stem: &str) -> Result<Completion, Fault> {
        let mut segments = self.segments()?;
        segments.retain(|segment| *segment >= from);
        self.copy(&segments, stem).map(Completion::SetAside)
    }

    /// Copies these segments to `oldreplica.<n>`. A failure stops nothing, and its partial copy does not keep the space.
    pub(super) fn copy_aside(&self, segments: &[Segment]) -> Completion {
        const STEM: &str = "oldreplica";
        Completion::CopiedAside(self.copy(segments, STEM).map_err(|fault| {
            let _ = next_number(&beside(&self.path), STEM);
            fault.to_string()
        }))
    }

    fn copy(&self, segments: &[Segment], stem: &str) -> Result<String, Fault> {
        self.fill_aside(stem, |aside| {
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
        let name = self.fill_aside(stem, |aside| {
            for segment in self.segments()? {
                link(
                    &self.segment_path(segment),
                    &aside.join(segment.file_name()),
                )?;
            }
            for name in ["node.state", Manifest::FILE_NAME] {
                if self.path.join(name).exists() {
                    copy(&self.path.join(name), &aside.join(name))?;
                }
            }
            let pages = ["hind-page-", hind_engine::journal::file::HISTORY_PREFIX];
            link_all(&self.paging, &pages, &aside.join("paging"))?;
            link_all(
                &self.large_messages,
                &["hind-large-"],
                &aside.join("large-messages"),
            )
        });
        name.map(Completion::SetAside)
    }

    /// Makes `<stem>.<n>` beside the journal's directory. The name is there only with everything in it.
    fn fill_aside(
        &self,
        stem: &str,
        fill: impl FnOnce(&Path) -> Result<(), Fault>,
    ) -> Result<String, Fault> {
        let beside = &beside(&self.path);
        let name = format!(
            "{stem}.{}",
            next_number(beside, stem).during("list", beside)?
        );
        let unfinished = beside.join(format!("{name}{UNFINISHED}"));
        fs::create_dir(&unfinished).during("create", &unfinished)?;
        // An incomplete copy must not keep the volume full. If it cannot be deleted, the next attempt does that.
        fill(&unfinished).inspect_err(|_| drop(fs::remove_dir_all(&unfinished)))?;
        sync(&unfinished)?;
        fs::rename(&unfinished, beside.join(&name)).during("rename", &unfinished)?;
        sync(beside)?;
        Ok(name)
    }

    /// Ends the log at this byte. Whenever the process dies over it, what is left is a log that ends there or later: the
    /// newest files go first, and the file that is cut is cut last and at once.
    pub(super) fn cut(&mut self, segment: Segment, offset: u64) -> Result<Completion, Fault> {
        self.ahead = None;
        self.sync()?;
        self.open.clear();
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
    fs::copy(from, to).during("copy to", to)?;
    sync(to)
}

/// Links the file, or copies it where that is impossible, as across volumes. One that has just been deleted is skipped.
fn link(from: &Path, to: &Path) -> Result<(), Fault> {
    match fs::hard_link(from, to) {
        Err(error) if error.kind() != io::ErrorKind::NotFound && from.exists() => copy(from, to),
        _ => Ok(()),
    }
}

/// Links the files of a directory whose names begin with `prefix` into a new one, if there are any.
fn link_all(from: &Path, prefixes: &[&str], to: &Path) -> Result<(), Fault> {
    let entries = match fs::read_dir(from) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.during("list", from)?,
    };
    let names: io::Result<Vec<PathBuf>> = entries.map(|it| Ok(it?.file_name().into())).collect();
    let mut names = names.during("list", from)?;
    let is_wanted = |name: &str| prefixes.iter().any(|it| name.starts_with(it));
    names.retain(|name| name.to_str().is_some_and(is_wanted));
    if names.is_empty() {
        return Ok(());
    }
    fs::create_dir(to).during("create", to)?;
    for name in names {
        link(&from.join(&name), &to.join(&name))?;
    }
    sync(to)
}

fn sync(path: &Path) -> Result<(), Fault> {
    let file = File::open(path).during("open", path)?;
    file.sync_all().during("sync", path)
}

/// The number above those of all directories of this kind. Copies that were never finished are deleted.
fn next_number(beside: &Path, stem: &str) -> io::Result<u64> {
    let mut next = 1;
    for entry in fs::read_dir(beside)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(number) = name
            .to_str()
            .and_then(|name| name.strip_prefix(stem)?.strip_prefix('.'))
        else {
            continue;
        };
        let whole = number.strip_suffix(UNFINISHED);
        let Ok(number) = whole.unwrap_or(number).parse::<u64>() else {
            continue;
        };
        if whole.is_some() {
            fs::remove_dir_all(entry.path())?;
        } else {
            next = next.max(number + 1);
        }
    }
    Ok(next)
}
