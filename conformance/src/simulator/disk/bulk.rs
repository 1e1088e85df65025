// SPDX-License-Identifier: Apache-2.0
//! The part of the simulated disk that holds page files and large-message files. It executes its requests in order, one
//! at a time, and independently of the journal's.
//!
//! It guarantees no more than the real disk. Until a file is sealed, a power loss may leave any part of it, or not even
//! its name. A deleted file may reappear with any content, and one that was set aside may get its old name back.

mod damage;
mod file_request;
mod volume;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::{Bytes, BytesMut};
use hind_engine::journal::file::Directory;
use hind_engine::journal::request::{self, Completion, LargeCompletion, PageCompletion, Request};
use hind_model::id::{LargeId, PageId};

pub use self::damage::Damage;
use self::file_request::FileRequest;
use self::volume::Volumes;
use super::fault::{Armed, Fault};
use super::file::{File, Losses, SECTOR, Survival};
use super::{Crash, Disk};
use crate::simulator::random::Random;

/// Identifies a page file or a large-message file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Name {
    /// That of a page.
    Page(PageId),
    /// That of the body of a large message.
    Body(LargeId),
}

/// The directories of pages and of large messages.
#[derive(Clone, Debug)]
pub struct Bulk {
    files: BTreeMap<Name, Entry>,
    /// Changes of the directories that no sync has covered yet.
    changes: Vec<Change>,
    queue: VecDeque<Request>,
    operation: Option<Operation>,
    /// Set by [`Completion::Failed`]: nothing is carried out any more until a restart.
    failed: bool,
    /// The first request of the node that breaks its side of the contract, if there was one.
    pub(super) breach: Option<String>,
    damage: Vec<Damage>,
    /// The former content of damaged files, until [`Bulk::take_before_damage`] collects it.
    before_damage: Vec<(Name, Vec<u8>)>,
    /// The last damage that changed each file, and the content after it.
    after_damage: BTreeMap<Name, (Damage, Vec<u8>)>,
    /// The file that a fault has deleted last, of which the operator has a copy.
    lost: Option<(Name, Entry)>,
    volumes: Volumes,
    random: Random,
}

#[derive(Clone, Debug)]
struct Entry {
    file: File,
    sealed: bool,
    /// Sealed by the running process. A later process whose journal lacks the seal may rewrite the file.
    finished: bool,
    aside: bool,
}

#[derive(Clone, Debug)]
enum Change {
    Created(Name),
    Deleted(Name, Entry),
    SetAside(Name),
}

#[derive(Clone, Debug)]
struct Operation {
    request: Request,
    fails: Option<Fault>,
}

impl Disk {
    /// Begins the next page or large-message operation if none is running, and returns its duration in nanoseconds.
    pub fn begin_bulk(&mut self) -> Option<u64> {
        self.bulk.begin(&mut self.armed)
    }

    /// Ends the running page or large-message operation and returns its completions.
    pub fn finish_bulk(&mut self) -> Vec<Completion> {
        let done = self.bulk.finish(&mut self.armed);
        if self.breach.is_none() {
            self.breach = self.bulk.breach.take();
        }
        done.into_iter().collect()
    }
}

impl Bulk {
    /// No files.
    pub(super) fn new(random: Random) -> Self {
        Self {
            files: BTreeMap::new(),
            changes: Vec::new(),
            queue: VecDeque::new(),
            operation: None,
            failed: false,
            breach: None,
            damage: Vec::new(),
            before_damage: Vec::new(),
            after_damage: BTreeMap::new(),
            lost: None,
            volumes: Volumes::default(),
            random,
        }
    }

    pub(super) fn submit(&mut self, request: Request) {
        self.queue.push_back(request);
    }

    /// Begins the next operation if none is running, and returns its duration in nanoseconds.
    pub(super) fn begin(&mut self, armed: &mut Armed) -> Option<u64> {
        if self.operation.is_some() || self.failed {
            return None;
        }
        let mut request = self.queue.pop_front()?;
        // These take no time, and cannot fail.
        while let Request::File(common) = request
            && !matches!(common, request::FileRequest::Probe { .. })
        {
            self.execute_common(common);
            request = self.queue.pop_front()?;
        }
        let file_request = FileRequest::from(&request);
        let outage = match file_request {
            _ if self.has_outage() => None,
            FileRequest::List(it) => armed.first(&[Fault::VolumeAway]).zip(Some(it)),
            FileRequest::Read(it, ..) => armed.first(&Fault::OUTAGES).zip(Some(it.directory())),
            _ => None,
        };
        if let Some((fault, directory)) = outage {
            armed.hit(fault);
            self.begin_outage(directory, fault);
        }
        let fails = armed.exhaustion(&request).or_else(|| match &file_request {
            FileRequest::List(_) => armed.first(&[Fault::FailedRead]),
            FileRequest::Append(_, 0, _) => armed.first(&[Fault::Full, Fault::FailedWrite]),
            FileRequest::Append(..) => armed.first(&[Fault::FailedWrite]),
            FileRequest::Seal(_) => armed.first(&[Fault::FailedSync]),
            FileRequest::Read(name, offset, length) if self.can_damage(*name, *offset, *length) => {
                armed.first(damage::faults_of(*name))
            }
            FileRequest::Read(..)
            | FileRequest::Common(_)
            | FileRequest::Patch(..)
            | FileRequest::Delete(_)
            | FileRequest::SetAside(_) => None,
        });
        let slow = match armed.slow() {
            true => self.random.between(5_000_000, 300_000_000),
            false => 0,
        };
        let (low, high) = match file_request {
            FileRequest::Append(..) => (2_000, 20_000),
            FileRequest::Seal(_) => (100_000, 2_000_000),
            FileRequest::Read(..) | FileRequest::List(_) | FileRequest::Common(_) => {
                (5_000, 60_000)
            }
            FileRequest::Patch(..) | FileRequest::Delete(_) | FileRequest::SetAside(_) => {
                (5_000, 500_000)
            }
        };
        self.operation = Some(Operation { request, fails });
        Some(slow + self.random.between(low, high))
    }

    /// Ends the running operation and returns its completion.
    pub(super) fn finish(&mut self, armed: &mut Armed) -> Option<Completion> {
        let operation = self.operation.take()?;
        let Some(fault) = operation.fails else {
            return self.execute(&operation.request);
        };
        armed.hit(fault);
        match FileRequest::from(&operation.request) {
            // Also a read: its file is intact, and must not be given up as unreadable.
            _ if matches!(fault, Fault::Exhausted(..)) => self.leave_half_done(&operation.request),
            FileRequest::Read(name, offset, _) if fault == Fault::PageUnreadable => {
                return Some(unreadable(name, offset, format!("simulated: {fault}")));
            }
            FileRequest::Read(name, offset, length) => {
                self.damage_file(name, offset, length, fault);
                return self.execute(&operation.request);
            }
            FileRequest::Append(name, offset, pieces) if fault == Fault::FailedWrite => {
                self.append_some(name, offset, &pieces);
            }
            _ => {}
        }
        self.failed = true;
        Some(Completion::Failed(format!("simulated: {fault}")))
    }

    /// Carries a request out at once.
    pub(super) fn execute(&mut self, request: &Request) -> Option<Completion> {
        if self.failed {
            return None;
        }
        let done = match FileRequest::from(request) {
            FileRequest::List(directory) => Ok(Some(self.list(directory))),
            FileRequest::Common(request) => Ok(self.execute_common(request)),
            FileRequest::Patch(name, ..) if self.is_unmounted(name.directory()) => Ok(None),
            FileRequest::Append(name, offset, pieces) => {
                self.append(name, offset, &pieces).map(Some)
            }
            FileRequest::Seal(name) => self.seal(name).map(Some),
            FileRequest::Read(name, offset, length) => Ok(Some(self.read(name, offset, length))),
            FileRequest::Patch(name, offset, bytes) => {
                self.patch(name, offset, bytes);
                Ok(None)
            }
            FileRequest::Delete(name) => {
                self.delete(name);
                Ok(None)
            }
            FileRequest::SetAside(name) => Ok(Some(self.set_aside(name))),
        };
        done.unwrap_or_else(|impossible| {
            self.failed = true;
            let why = format!("simulated: {impossible}");
            self.breach.get_or_insert(impossible);
            Some(Completion::Failed(why))
        })
    }

    /// Whether something is being appended or sealed, so that a crash now catches it half done.
    pub fn is_writing(&self) -> bool {
        let under_way = self.operation.as_ref();
        under_way.is_some_and(|operation| {
            matches!(
                FileRequest::from(&operation.request),
                FileRequest::Append(..) | FileRequest::Seal(_)
            )
        })
    }

    /// Whether something is under way.
    pub fn is_busy(&self) -> bool {
        self.operation.is_some()
    }

    /// Nothing waits and nothing is under way.
    pub fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.operation.is_none()
    }

    /// The files there are, ascending, and whether they are sealed.
    pub fn files(&self) -> impl Iterator<Item = (Name, bool)> {
        self.files.iter().map(|(name, entry)| (*name, entry.sealed))
    }

    /// Whether the file is kept for the operator.
    pub fn is_aside(&self, name: Name) -> bool {
        self.files.get(&name).is_some_and(|entry| entry.aside)
    }

    /// What a process would read of a file.
    pub fn content(&self, name: Name) -> Option<Vec<u8>> {
        self.files.get(&name).map(|entry| entry.file.read())
    }

    /// The process is gone, with [`Crash::PowerLoss`] the page cache too.
    pub(super) fn crash(&mut self, crash: Crash) -> Losses {
        if let Some(operation) = self.operation.take() {
            self.leave_half_done(&operation.request);
        }
        self.queue.clear();
        self.failed = false;
        self.forget_volumes();
        for entry in self.files.values_mut() {
            entry.finished = false;
        }
        match crash {
            Crash::Kill => Losses::default(),
            Crash::PowerLoss => self.lose_power(),
        }
    }

    fn list(&mut self, directory: Directory) -> Completion {
        let mut names: BTreeSet<Name> = self.files.keys().copied().collect();
        names.retain(|name| name.directory() == directory && self.is_listed(*name));
        // A joining replica cannot delete a file that the listing hides, and replaces it when the active broker writes it again.
        for (name, entry) in &mut self.files {
            entry.finished &= name.directory() != directory || names.contains(name);
        }
        if directory == Directory::Paging {
            let pages = names.iter().filter_map(|name| match name {
                Name::Page(page) => Some(*page),
                Name::Body(_) => None,
            });
            return Completion::Page(PageCompletion::Pages(pages.collect()));
        }
        let bodies = names.iter().filter_map(|name| match name {
            Name::Body(body) => Some(*body),
            Name::Page(_) => None,
        });
        Completion::Large(LargeCompletion::Files(bodies.collect()))
    }

    fn append(&mut self, name: Name, offset: u64, pieces: &[Bytes]) -> Result<Completion, String> {
        let bytes = joined(pieces);
        let length = bytes.len() as u64;
        self.write(name, offset, bytes)?;
        Ok(match name {
            Name::Page(page) => Completion::Page(PageCompletion::Appended(page, length)),
            Name::Body(body) => Completion::Large(LargeCompletion::Appended(body, length)),
        })
    }

    fn write(&mut self, name: Name, offset: u64, bytes: Bytes) -> Result<(), String> {
        self.await_volume(name);
        if offset == 0 {
            self.begin_file(name);
        }
        let Some(entry) = self.files.get_mut(&name) else {
            return Err(format!("the first write of {name:?} is not at its start"));
        };
        if entry.finished {
            self.breach
                .get_or_insert_with(|| format!("{name:?} is sealed and written to"));
        }
        let end = entry.file.len();
        if end != offset {
            return Err(format!("{name:?} is {end} bytes long, not {offset}"));
        }
        entry.file.write(offset, bytes);
        Ok(())
    }

    /// An empty file, whatever there was before.
    fn begin_file(&mut self, name: Name) {
        let fresh = Entry {
            file: File::new(Vec::new()),
            sealed: false,
            finished: false,
            aside: false,
        };
        match self.files.insert(name, fresh) {
            Some(old) if old.finished => {
                self.breach
                    .get_or_insert_with(|| format!("{name:?} is sealed and begun anew"));
            }
            Some(_) => {}
            None if self.is_staged(name) => {}
            None => self.changes.push(Change::Created(name)),
        }
    }

    /// A write that failed, or was cut off by a crash: some of it is there.
    fn append_some(&mut self, name: Name, offset: u64, pieces: &[Bytes]) {
        let mut bytes = joined(pieces);
        let (begin, end) = (small(offset), small(offset) + bytes.len());
        let sectors = begin / SECTOR..end.div_ceil(SECTOR);
        let cut = (sectors.start + self.random.index(sectors.len() + 1)) * SECTOR;
        bytes.truncate(cut.clamp(begin, end) - begin);
        if let Err(impossible) = self.write(name, offset, bytes) {
            self.breach.get_or_insert(impossible);
        }
    }

    fn seal(&mut self, name: Name) -> Result<Completion, String> {
        self.await_volume(name);
        self.commit_staged(name);
        let Some(entry) = self.files.get_mut(&name) else {
            return Err(format!("{name:?} is not there to be sealed"));
        };
        entry.file.sync();
        entry.sealed = true;
        entry.finished = true;
        self.changes
            .retain(|change| change.directory() != name.directory());
        Ok(match name {
            Name::Page(page) => Completion::Page(PageCompletion::Sealed(page)),
            Name::Body(body) => Completion::Large(LargeCompletion::Sealed(body)),
        })
    }

    fn read(&mut self, name: Name, offset: u64, length: u32) -> Completion {
        if self.read_fails(name.directory()) {
            return unreadable(name, offset, "simulated: an outage".to_owned());
        }
        let bytes = self.content(name).map(|content| {
            let from = content.len().min(small(offset));
            let to = content.len().min(from + length as usize);
            Bytes::copy_from_slice(&content[from..to])
        });
        match (name, bytes) {
            (Name::Page(page), Some(bytes)) => Completion::Page(PageCompletion::Read {
                page,
                offset,
                bytes,
            }),
            (Name::Body(body), Some(bytes)) => Completion::Large(LargeCompletion::Read {
                body,
                offset,
                bytes,
            }),
            (_, None) => unreadable(name, offset, format!("simulated: {name:?} has no file")),
        }
    }

    fn delete(&mut self, name: Name) {
        if !self.delete_staged(name)
            && self.files.get(&name).is_some_and(|entry| !entry.aside)
            && let Some(entry) = self.files.remove(&name)
        {
            self.changes.push(Change::Deleted(name, entry));
        }
    }

    fn set_aside(&mut self, name: Name) -> Completion {
        let mut aside = String::new();
        if let Some(entry) = self.files.get_mut(&name) {
            if !entry.aside {
                entry.aside = true;
                self.changes.push(Change::SetAside(name));
            }
            aside = format!("{name:?}, set aside");
        }
        match name {
            Name::Page(page) => Completion::Page(PageCompletion::SetAside(page, aside)),
            Name::Body(body) => Completion::Large(LargeCompletion::SetAside(body, aside)),
        }
    }

    /// Applies the partial effect of an operation that a crash interrupts.
    fn leave_half_done(&mut self, request: &Request) {
        let begun = self.random.chance(50);
        match FileRequest::from(request) {
            FileRequest::Append(name, offset, pieces) if begun => {
                self.append_some(name, offset, &pieces)
            }
            FileRequest::Seal(name) if begun => {
                if let Some(entry) = self.files.get_mut(&name) {
                    entry.file.sync();
                }
            }
            FileRequest::Delete(name) if begun => self.delete(name),
            FileRequest::SetAside(name) if begun => {
                self.set_aside(name);
            }
            _ => {}
        }
    }

    fn lose_power(&mut self) -> Losses {
        let survival = self.random.pick(&[
            Survival::All,
            Survival::Nothing,
            Survival::SomeWrites,
            Survival::Prefixes,
            Survival::SomeSectors,
        ]);
        let mut losses = Losses::default();
        for entry in self.files.values_mut() {
            if entry.file.has_unsynced() {
                losses.add(entry.file.lose_power(survival, &mut self.random));
            }
        }
        let kept = self.random.index(self.changes.len() + 1);
        let undone = self.changes.split_off(kept);
        for change in undone.into_iter().rev() {
            match change {
                Change::Created(name) => {
                    self.files.remove(&name);
                }
                Change::Deleted(name, mut entry) => {
                    entry.finished = false;
                    if self.random.chance(50) {
                        // Another page has been written over it.
                        entry.file = File::new(vec![0xee; small(entry.file.len())]);
                    }
                    self.files.insert(name, entry);
                }
                Change::SetAside(name) => {
                    if let Some(entry) = self.files.get_mut(&name) {
                        entry.aside = false;
                    }
                }
            }
        }
        self.changes.clear();
        losses
    }
}

impl Name {
    /// The directory it is in.
    fn directory(self) -> Directory {
        match self {
            Self::Page(_) => Directory::Paging,
            Self::Body(_) => Directory::LargeMessages,
        }
    }
}

impl Change {
    fn directory(&self) -> Directory {
        match self {
            Self::Created(name) | Self::Deleted(name, _) | Self::SetAside(name) => name.directory(),
        }
    }
}

fn unreadable(name: Name, offset: u64, why: String) -> Completion {
    match name {
        Name::Page(page) => Completion::Page(PageCompletion::Unreadable { page, offset, why }),
        Name::Body(body) => Completion::Large(LargeCompletion::Unreadable { body, offset, why }),
    }
}

fn joined(pieces: &[Bytes]) -> Bytes {
    let mut bytes = BytesMut::new();
    for piece in pieces {
        bytes.extend_from_slice(piece);
    }
    bytes.freeze()
}

fn small(number: u64) -> usize {
    usize::try_from(number).expect("simulated files are small")
}

#[cfg(test)]
mod tests;
