// SPDX-License-Identifier: Apache-2.0
//! Outages of the volumes of pages and large bodies, their markers, and the files that are staged on them.
//!
//! An outage changes no file, so it excuses nothing. It ends after some failed reads, or while a write waits for it.

use std::collections::{BTreeMap, BTreeSet};

use hind_engine::journal::file::{Directory, File};
use hind_engine::journal::request::{Completion, FileRequest, Probed};

use super::{Bulk, Entry, Fault, Name};

/// Too few for one read to fail for five seconds: then a browser or a listing would skip the file.
const FAILURES_MAX: u64 = 7;

/// What a process knows of its directories, and what keeps it from reading them.
#[derive(Clone, Debug, Default)]
pub(super) struct Volumes {
    outage: Option<Outage>,
    /// The directories in which the process creates files only while the marker is there.
    guarded: BTreeSet<Directory>,
    /// The staged files, each with the file that has its name meanwhile.
    staged: BTreeMap<Name, Option<Entry>>,
    /// Whether the process has listed an empty mount point.
    has_listed_mount_point: bool,
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    directory: Directory,
    /// The directory is an empty mount point. Otherwise only reads fail.
    is_unmounted: bool,
    failures_left: u64,
}

impl From<File> for Name {
    fn from(file: File) -> Self {
        match file {
            File::Page(page) => Self::Page(page),
            File::Body(body) => Self::Body(body),
        }
    }
}

impl Bulk {
    pub(super) fn begin_outage(&mut self, directory: Directory, fault: Fault) {
        self.volumes.outage = Some(Outage {
            directory,
            is_unmounted: fault == Fault::VolumeAway,
            failures_left: self.random.between(1, FAILURES_MAX),
        });
    }

    pub(super) fn has_outage(&self) -> bool {
        self.volumes.outage.is_some()
    }

    /// Makes both volumes readable.
    pub fn end_outage(&mut self) {
        self.volumes.outage = None;
    }

    /// Whether the process has seen an empty mount point, for which it may refuse to start. It then cannot have found the files
    /// that a crash has orphaned, so those stay until the next start.
    pub fn has_listed_mount_point(&self) -> bool {
        self.volumes.has_listed_mount_point
    }

    pub(super) fn is_unmounted(&self, directory: Directory) -> bool {
        let outage = self.volumes.outage;
        outage.is_some_and(|it| it.is_unmounted && it.directory == directory)
    }

    /// Whether a listing of the directory shows this file.
    pub(super) fn is_listed(&mut self, name: Name) -> bool {
        let is_hidden = self.is_unmounted(name.directory());
        self.volumes.has_listed_mount_point |= is_hidden;
        !is_hidden && self.volumes.staged.get(&name).is_none_or(Option::is_some)
    }

    /// Counts a read in the directory, and returns whether an outage fails it.
    pub(super) fn read_fails(&mut self, directory: Directory) -> bool {
        let Some(outage) = self
            .volumes
            .outage
            .as_mut()
            .filter(|it| it.directory == directory)
        else {
            return false;
        };
        outage.failures_left -= 1;
        self.volumes.outage.take_if(|it| it.failures_left == 0);
        true
    }

    /// Lets a write wait until its volume is back.
    pub(super) fn await_volume(&mut self, name: Name) {
        if !self.is_unmounted(name.directory()) {
            return;
        }
        self.volumes.outage = None;
        if !self.volumes.guarded.contains(&name.directory()) && !self.is_staged(name) {
            let breach = || format!("{name:?} is written into an empty mount point");
            self.breach.get_or_insert_with(breach);
        }
    }

    pub(super) fn is_staged(&self, name: Name) -> bool {
        self.volumes.staged.contains_key(&name)
    }

    /// Gives a staged file its name.
    pub(super) fn commit_staged(&mut self, name: Name) {
        self.volumes.staged.remove(&name);
    }

    /// Deletes a file if it is staged, and returns whether it was.
    pub(super) fn delete_staged(&mut self, name: Name) -> bool {
        match self.volumes.staged.remove(&name) {
            Some(Some(named)) => self.files.insert(name, named),
            Some(None) => self.files.remove(&name),
            None => return false,
        };
        true
    }

    /// The process has ended. An outage goes on.
    pub(super) fn forget_volumes(&mut self) {
        for name in Vec::from_iter(self.volumes.staged.keys().copied()) {
            self.delete_staged(name);
        }
        self.volumes = Volumes {
            outage: self.volumes.outage,
            ..Volumes::default()
        };
    }

    pub(super) fn execute_common(&mut self, request: FileRequest) -> Option<Completion> {
        match request {
            FileRequest::Reopen(_) => {}
            FileRequest::Expect(directory) | FileRequest::Mark(directory) => {
                self.volumes.guarded.insert(directory);
            }
            FileRequest::Stage(file) => {
                self.delete_staged(file.into());
                let named = self.files.remove(&file.into());
                self.volumes.staged.insert(file.into(), named);
            }
            FileRequest::Probe { file, .. } => {
                // The operator gives up only what is really gone.
                self.replace_if_vanished(file.into());
                let is_volume_readable = !self.read_fails(file.directory());
                return Some(Completion::Probed(Probed {
                    file,
                    is_readable: is_volume_readable && self.files.contains_key(&file.into()),
                    is_volume_readable,
                }));
            }
        }
        None
    }
}
