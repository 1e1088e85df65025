// SPDX-License-Identifier: Apache-2.0
//! A directory of numbered files, each written once from its start to its end, then sealed, read and deleted: pages, or
//! the bodies of large messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::num::NonZeroU64;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use hind_engine::journal;
use hind_engine::journal::file::{FIRST_HISTORY_PAGE, HISTORY_PREFIX, is_history};
use hind_model::id::PageId;
use rustix::fs::{AtFlags, statat, unlinkat};

use crate::page_cache::{self, RecentFiles};

use super::idle::Idle;
use super::{During, Fault, is_linked, write_gathered};
use crate::aside::allow_missing;
use crate::data_directory;
use crate::lock_file::LockFile;
use crate::pending_deletion::PendingDeletions;
use crate::volume_history::{self, VolumeHistory};
use crate::volume_marker::{Content, VolumeMarker};

/// The suffix of a file that was set aside.
const ASIDE: &str = ".damaged";
/// The suffix of a file that is being fetched from another broker.
const STAGED: &str = ".part";
/// The operation of a [`Fault`] that ends when the volume is mounted again.
pub(super) const FIND_VOLUME: &str = "find the volume of";

/// A directory of files named `<prefix><number><suffix>`.
///
/// *Invariants*: what [`Folder::seal`] has returned for is on disk, name and content; at most [`Folder::OPEN_MAX`] files
/// are open.
#[derive(Debug)]
pub struct Folder {
    path: PathBuf,
    prefix: &'static str,
    suffix: &'static str,
    /// Files of an earlier process are deleted before the first request.
    temporary: bool,
    /// Held on a temporary directory that has files.
    lock: Option<LockFile>,
    begun: bool,
    marker: VolumeMarker,
    /// The files that get their names when they are sealed.
    staged: BTreeSet<u64>,
    idle: Idle,
    deleted: PendingDeletions,
    recent: RecentFiles,
    open: BTreeMap<u64, Open>,
    /// Counts uses, to know the oldest.
    uses: u64,
    /// A file has been created since the directory was last synced.
    unsynced: bool,
}

#[derive(Debug)]
struct Open {
    file: File,
    writable: bool,
    /// Where the next write has to begin.
    end: u64,
    /// How long the file is: longer than `end` if it was idle before, until it is sealed or closed.
    length: u64,
    /// Up to where the system has been asked to write back.
    writing_back: u64,
    unsynced: bool,
    used: u64,
}

impl Folder {
    /// How many files are kept open.
    pub const OPEN_MAX: usize = 32;
    /// After so many bytes the system is asked to begin writing them back, so that the sync at the end finds little to
    /// do and the device is never handed a whole page at once while the journal waits for it.
    const WRITE_BACK: u64 = 256 * 1024;

    /// The directory need not exist: it is created for the first file. `temporary`: its files do not outlive the process
    /// that made them. `idle_max`: how many bytes of files that were deleted are kept to be written over.
    pub fn new(
        path: &Path,
        (prefix, suffix): (&'static str, &'static str),
        temporary: bool,
        idle_max: u64,
    ) -> Self {
        Self {
            path: path.to_owned(),
            prefix,
            suffix,
            temporary,
            lock: None,
            begun: false,
            marker: VolumeMarker::new(path),
            staged: BTreeSet::new(),
            idle: Idle::new(path, idle_max),
            deleted: PendingDeletions::new(path),
            recent: RecentFiles::default(),
            open: BTreeMap::new(),
            uses: 0,
            unsynced: false,
        }
    }

    /// Records the directory's volumes in this journal directory.
    pub(super) fn keep_history(&mut self, journal: &Path) {
        self.marker
            .keep_history(VolumeHistory::new(journal, self.prefix));
    }

    /// The numbers of all files, those set aside included, ascending.
    pub(super) fn list(&mut self) -> Result<Vec<u64>, Fault> {
        self.begin()?;
        self.recognise_volume()?;
        self.numbers()
    }

    /// The journal refers to files of this directory: looks for signs of its volume.
    pub(super) fn expect_files(&mut self) -> Result<(), Fault> {
        self.recognise_volume()?;
        if self.marker.has_vanished() {
            self.delete_if_all_empty()?;
        }
        let (path, names) = (&self.path, (self.prefix, self.suffix));
        self.marker.expect(|| has_files(path, names))
    }

    /// If the volume goes away while a file is created, that file can stay in the mount point without content. The mount point
    /// would then pass for a copy of the directory.
    fn delete_if_all_empty(&self) -> Result<(), Fault> {
        let files = own_files(&self.path, (self.prefix, self.suffix))?;
        for path in files.iter().map(fs::DirEntry::path) {
            if fs::metadata(&path).during("stat", &path)?.len() > 0 {
                return Ok(());
            }
        }
        let mut paths = files.iter().map(fs::DirEntry::path);
        paths.try_for_each(|path| delete_if_empty(&path).during("delete", &path))
    }

    /// No file is missing: marks the directory as that of its volume.
    pub(super) fn mark(&mut self) -> Result<(), Fault> {
        self.marker.create();
        self.recognise_volume()
    }

    /// Whether a volume may return that has been replaced.
    pub(super) fn is_substitute(&self) -> bool {
        self.marker.is_substitute
    }

    /// Fails if such a volume has returned. A replica must then not stay in sync, and an active broker must give way.
    pub(super) fn check_substitute(&mut self) -> Result<(), Fault> {
        if self.marker.is_substitute {
            // An error proves nothing, and the next check follows.
            let _ = self.recognise_volume();
        }
        match self.marker.is_hidden {
            true => Err(io::Error::other("its returning volume hides newer files"))
                .during("use", &self.path),
            false => Ok(()),
        }
    }

    /// Sets the files aside if the directory is on a volume that has been replaced, and has returned.
    fn recognise_volume(&mut self) -> Result<(), Fault> {
        let (path, names) = (&self.path, (self.prefix, self.suffix));
        let recognised = self.marker.recognise(|id| {
            self.open.retain(|_, open| open.unsynced);
            volume_history::set_aside(path, id, |name| number(names, name).is_some())
        });
        recognised.during("check the volume of", &self.path)
    }

    /// Whether the directory's volume can be read at all.
    pub(super) fn is_volume_readable(&self) -> bool {
        let marker = self.marker.is_readable();
        marker.unwrap_or_else(|| has_files(&self.path, (self.prefix, self.suffix)).unwrap_or(false))
    }

    /// Keeps a file under a temporary name until it is sealed.
    pub(super) fn stage(&mut self, number: u64) {
        self.open.remove(&number);
        self.staged.insert(number);
    }

    /// Has the next read of a file come from the device. One that is being written keeps its descriptor.
    pub(super) fn reopen(&mut self, number: u64) {
        if let Some(open) = self.open.get(&number).filter(|open| !open.unsynced) {
            // This is only advice.
            let _ = page_cache::release(&open.file, 0, None);
            self.open.remove(&number);
        }
    }

    /// Writes `pieces` at `offset`, which is where the file ends; at 0 the file is created, or emptied. Returns how many
    /// bytes that was.
    pub(super) fn append(
        &mut self,
        number: u64,
        offset: u64,
        pieces: &[Bytes],
    ) -> Result<u64, Fault> {
        self.begin()?;
        let path = self.file_path(number);
        let open = match offset {
            0 => self.create(number)?,
            _ if self.open.contains_key(&number) => self.opened(number, true)?,
            _ => {
                self.find_volume(number)?;
                self.opened(number, true)?
            }
        };
        if open.end != offset {
            let why = format!(
                "the file is {} bytes long, but {offset} were expected",
                open.end
            );
            return Err(io::Error::other(why)).during("append to", &path);
        }
        let length = pieces.iter().map(|piece| piece.len() as u64).sum::<u64>();
        let pieces = pieces.iter().filter(|piece| !piece.is_empty());
        let pieces = pieces.map(|piece| IoSlice::new(piece)).collect();
        open.append(pieces, length).during("write", &path)?;
        open.write_back(Self::WRITE_BACK).during("write", &path)?;
        Ok(length)
    }

    /// Puts the file and its name on disk.
    pub(super) fn seal(&mut self, number: u64) -> Result<(), Fault> {
        self.begin()?;
        let mut path = self.file_path(number);
        self.find_volume(number)?;
        let open = self.opened(number, false)?;
        open.sync().during("sync", &path)?;
        let (length, written) = (open.end, open.file.metadata().during("stat", &path)?);
        // A descriptor outlives the mount of its volume, and the file's name.
        let named = fs::metadata(&path);
        let named = named.or_else(|error| fs::metadata(self.aside_path(number)).map_err(|_| error));
        if named.during(FIND_VOLUME, &path)?.ino() != written.ino() {
            return Err(io::Error::other("another file has its name")).during("seal", &path);
        }
        if self.staged.contains(&number) {
            let name = self.path.join(self.file_name(number));
            fs::rename(&path, &name).during("rename", &path)?;
            self.staged.remove(&number);
            (path, self.unsynced) = (name, true);
        }
        if is_history(PageId(number)) {
            self.recent.add(path, length);
        }
        if self.unsynced {
            let directory = File::open(&self.path).during("open", &self.path)?;
            directory.sync_all().during("sync", &self.path)?;
            self.unsynced = false;
        }
        Ok(())
    }

    /// At most `length` bytes from `offset` on; fewer at the end of the file.
    pub(super) fn read(&mut self, number: u64, offset: u64, length: u32) -> Result<Bytes, Fault> {
        self.begin()?;
        let path = self.file_path(number);
        let open = self.opened(number, false)?;
        let there = open.end.saturating_sub(offset).min(u64::from(length));
        let mut bytes = vec![0; there as usize];
        let mut read = 0;
        while read < bytes.len() {
            match open.file.read_at(&mut bytes[read..], offset + read as u64) {
                // The file was truncated externally.
                Ok(0) => break,
                Ok(n) => read += n,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    // The descriptor may be of a volume that has been mounted anew.
                    self.reopen(number);
                    return Err(error).during("read", &path);
                }
            }
        }
        bytes.truncate(read);
        Ok(bytes.into())
    }

    /// Overwrites a part of the file, under whichever of its names, and syncs it. A missing file is created, unless its
    /// whole volume has gone away.
    pub(super) fn patch(&mut self, number: u64, offset: u64, bytes: &[u8]) -> Result<(), Fault> {
        self.begin()?;
        self.recognise_volume()?;
        if self.is_volume_away()? {
            return Ok(());
        }
        let (mut path, aside) = (self.file_path(number), self.aside_path(number));
        if !path.exists() && aside.exists() {
            path = aside;
        }
        if bytes.is_empty() && !matches!(path.try_exists(), Ok(false)) {
            return Ok(());
        }
        data_directory::create(&self.path).during("create", &self.path)?;
        let mut options = OpenOptions::new();
        let file = options.write(true).create(true).truncate(false).open(&path);
        let file = file.during("open", &path)?;
        // If the volume has gone away just now, the file would make its mount point look like a data directory.
        if self.is_volume_away()? {
            return allow_missing(delete_if_empty(&path)).during("delete", &path);
        }
        file.write_all_at(bytes, offset).during("write", &path)?;
        file.sync_data().during("sync", &path)?;
        let directory = File::open(&self.path).during("open", &self.path)?;
        directory.sync_all().during("sync", &self.path)?;
        // A descriptor that is only read may be of the deleted file, or know the truncated length.
        self.open
            .retain(|other, open| *other != number || open.unsynced);
        Ok(())
    }

    /// Whether the directory takes no patch, because its marker has gone while this process ran.
    fn is_volume_away(&mut self) -> Result<bool, Fault> {
        match self.marker.admit(Content::Copy) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
            admitted => admitted.map(|()| false).during(FIND_VOLUME, &self.path),
        }
    }

    /// Deletes the file if there is one that was not set aside.
    pub(super) fn delete(&mut self, number: u64) -> Result<(), Fault> {
        self.begin()?;
        let path = self.file_path(number);
        let gone = fs::metadata(&path).and_then(|meta| match meta.len() {
            _ if is_linked(&path) => fs::remove_file(&path),
            // What retention deletes must leave the disk.
            length if self.idle.has_room(length) && !is_history(PageId(number)) => {
                self.idle.give(&path, length)
            }
            length => self.deleted.give(&path, length),
        });
        match gone {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(error).during("delete", &path)
            }
            _ => {
                self.open.remove(&number);
                self.staged.remove(&number);
                Ok(())
            }
        }
    }

    /// Bytes of deleted files that are still to be given back to the file system; `None` if there are no such files.
    pub(super) fn pending_deletion(&self) -> Option<u64> {
        (!self.deleted.is_empty()).then(|| self.deleted.bytes())
    }

    /// Deletes the files that were kept for reuse; whether there were any.
    pub(super) fn drop_idle(&mut self) -> Result<bool, Fault> {
        self.idle.clear().during("delete idle files in", &self.path)
    }

    /// Gives a portion of the deleted files back.
    pub(super) fn free_some(&mut self) -> Result<(), Fault> {
        let freed = self.deleted.free_some();
        freed.during("free deleted files in", &self.path)
    }

    /// Gives the file a name under which [`Folder::delete`] does not find it, and returns that name; empty if there is no
    /// file.
    pub(super) fn set_aside(&mut self, number: u64) -> Result<String, Fault> {
        self.begin()?;
        let (path, aside) = (self.file_path(number), self.aside_path(number));
        match fs::rename(&path, &aside) {
            Ok(()) => Ok(aside.display().to_string()),
            Err(error) if error.kind() == io::ErrorKind::NotFound && aside.exists() => {
                Ok(aside.display().to_string())
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            Err(error) => Err(error).during("rename", &path),
        }
    }

    /// Before the first request: looks for idle files, and deletes unfinished copies and what others left in a temporary
    /// directory.
    fn begin(&mut self) -> Result<(), Fault> {
        if self.begun {
            return Ok(());
        }
        for entry in entries(&self.path)? {
            let name = entry.file_name();
            let name = name.to_str().unwrap_or_default();
            let page = self.number(name).is_some();
            if page
                || Idle::number(name)
                    .or(PendingDeletions::number(name))
                    .is_some()
            {
                self.hold()?;
            }
            let path = entry.path();
            let staged = name.strip_suffix(STAGED).and_then(|it| self.number(it));
            if page && self.temporary || staged.is_some() {
                fs::remove_file(&path).during("delete", &path)?;
            }
            self.idle.find(&entry).during("stat", &path)?;
            self.deleted.find(&entry).during("stat", &path)?;
        }
        self.begun = true;
        Ok(())
    }

    /// Keeps other processes out of a temporary directory; one that lasts is guarded by the journal's lock.
    fn hold(&mut self) -> Result<(), Fault> {
        if self.temporary && self.lock.is_none() {
            let lock = LockFile::lock(&self.path).during("lock", &self.path)?;
            self.lock = Some(lock);
        }
        Ok(())
    }

    fn numbers(&self) -> Result<Vec<u64>, Fault> {
        let entries = entries(&self.path)?;
        let mut numbers: Vec<u64> = entries
            .iter()
            .filter_map(|entry| self.number(entry.file_name().to_str()?))
            .collect();
        numbers.sort_unstable();
        numbers.dedup();
        Ok(numbers)
    }

    /// The number in the name of one of the folder's files.
    fn number(&self, name: &str) -> Option<u64> {
        number((self.prefix, self.suffix), name)
    }

    /// An empty file, old content gone.
    fn create(&mut self, number: u64) -> Result<&mut Open, Fault> {
        self.find_volume(number)?;
        data_directory::create(&self.path).during("create", &self.path)?;
        self.hold()?;
        let path = self.file_path(number);
        if is_linked(&path) {
            allow_missing(fs::remove_file(&path)).during("delete", &path)?;
        }
        let (file, length) = match self.idle.take(&path).during("create", &path)? {
            Some(idle) => idle,
            None => (create(&path).during("create", &path)?, 0),
        };
        // If the volume has gone away just now, the file would make its mount point look like a data directory.
        self.find_volume(number)
            .inspect_err(|_| drop(fs::remove_file(&path)))?;
        self.unsynced = true;
        let open = self.keep_open(number, file, true, 0)?;
        open.length = length;
        Ok(open)
    }

    /// Checks that the directory is not the empty mount point of its volume.
    fn find_volume(&mut self, number: u64) -> Result<(), Fault> {
        self.recognise_volume()?;
        let content = match self.staged.contains(&number) {
            true => Content::Copy,
            false => Content::New,
        };
        self.marker.admit(content).during(FIND_VOLUME, &self.path)
    }

    /// The file, under whichever of its names.
    fn opened(&mut self, number: u64, to_write: bool) -> Result<&mut Open, Fault> {
        let fits = |open: &Open| open.writable || !to_write;
        if !self.open.get(&number).is_some_and(fits) {
            self.recognise_volume()?;
            let path = self.file_path(number);
            let mut options = OpenOptions::new();
            options.read(true).write(to_write);
            let file = match options.open(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound && !to_write => {
                    options.open(self.aside_path(number)).map_err(|_| error)
                }
                opened => opened,
            };
            let file = file.during("open", &path)?;
            let end = file.metadata().during("stat", &path)?.len();
            return self.keep_open(number, file, to_write, end);
        }
        self.uses += 1;
        let open = self.open.get_mut(&number).expect("just seen");
        open.used = self.uses;
        Ok(open)
    }

    fn keep_open(
        &mut self,
        number: u64,
        file: File,
        writable: bool,
        end: u64,
    ) -> Result<&mut Open, Fault> {
        if self.open.len() >= Self::OPEN_MAX && !self.open.contains_key(&number) {
            self.close_one()?;
        }
        self.uses += 1;
        let fresh = Open {
            file,
            writable,
            end,
            length: end,
            writing_back: end,
            unsynced: writable,
            used: self.uses,
        };
        self.open.insert(number, fresh);
        Ok(self.open.get_mut(&number).expect("just inserted"))
    }

    /// Closes the least recently used file, preferably one that is not being written. One that is gets synced, because a
    /// later descriptor would not report an error of the write-back.
    fn close_one(&mut self) -> Result<(), Fault> {
        let oldest = self
            .open
            .iter()
            .min_by_key(|(_, open)| (open.unsynced, open.used))
            .map(|(number, _)| *number);
        if let Some(number) = oldest
            && let Some(mut open) = self.open.remove(&number)
            && open.unsynced
        {
            open.sync().during("sync", &self.file_path(number))?;
        }
        Ok(())
    }

    fn file_path(&self, number: u64) -> PathBuf {
        match self.staged.contains(&number) {
            true => self.path.join(self.file_name(number) + STAGED),
            false => self.path.join(self.file_name(number)),
        }
    }

    fn file_name(&self, number: u64) -> String {
        match is_history(PageId(number)) {
            true => journal::file::File::Page(PageId(number)).name(),
            false => format!("{}{number}{}", self.prefix, self.suffix),
        }
    }

    fn aside_path(&self, number: u64) -> PathBuf {
        self.path.join(self.file_name(number) + ASIDE)
    }
}

impl Open {
    /// Writes at the end.
    fn append(&mut self, mut pieces: Vec<IoSlice<'_>>, length: u64) -> io::Result<()> {
        /// One page of the page cache, all zeros.
        const BLOCK: [u8; 4096] = [0; 4096];
        let end = self.end + length;
        // Over what an idle file holds, whole blocks are written: the rest of the last one would have to be read.
        let aligned = end.next_multiple_of(BLOCK.len() as u64);
        if end < aligned && aligned <= self.length {
            pieces.push(IoSlice::new(&BLOCK[..(aligned - end) as usize]));
        }
        self.unsynced = true;
        write_gathered(&self.file, pieces, self.end)?;
        self.end = end;
        self.length = self.length.max(end);
        Ok(())
    }

    /// Puts on disk what has been written, and nothing behind it.
    fn sync(&mut self) -> io::Result<()> {
        if self.length > self.end {
            self.file.set_len(self.end)?;
            self.length = self.end;
        }
        self.file.sync_data()?;
        self.unsynced = false;
        Ok(())
    }

    /// Asks the system to begin writing back, when `every` bytes have come together.
    fn write_back(&mut self, every: u64) -> io::Result<()> {
        let waiting = self.end - self.writing_back;
        if let Some(length) = NonZeroU64::new(waiting)
            && waiting >= every
        {
            // Linux begins to write back what it is told is not needed; what is being written stays cached.
            page_cache::release(&self.file, self.writing_back, Some(length))?;
            self.writing_back = self.end;
        }
        Ok(())
    }
}

/// What is in a directory; nothing if it does not exist.
fn entries(directory: &Path) -> Result<Vec<fs::DirEntry>, Fault> {
    let entries = match fs::read_dir(directory) {
        Ok(entries) => entries.collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    };
    entries.during("list", directory)
}

/// The files of a directory that have this prefix and suffix.
fn own_files(directory: &Path, names: (&str, &str)) -> Result<Vec<fs::DirEntry>, Fault> {
    let own = |entry: &fs::DirEntry| number(names, entry.file_name().to_str()?);
    let mut files = entries(directory)?;
    files.retain(|it| own(it).is_some());
    Ok(files)
}

fn has_files(directory: &Path, names: (&str, &str)) -> Result<bool, Fault> {
    Ok(!own_files(directory, names)?.is_empty())
}

/// Works on the open directory, so that a volume which returns meanwhile keeps its own file of that name.
fn delete_if_empty(path: &Path) -> io::Result<()> {
    let (directory, name) =
        (path.parent().zip(path.file_name())).ok_or(io::ErrorKind::InvalidInput)?;
    let directory = File::open(directory)?;
    if statat(&directory, name, AtFlags::empty())?.st_size == 0 {
        unlinkat(&directory, name, AtFlags::empty())?;
    }
    Ok(())
}

/// The number in the name of a file with this prefix and suffix.
fn number((prefix, suffix): (&str, &str), name: &str) -> Option<u64> {
    let name = name.strip_suffix(ASIDE).unwrap_or(name);
    let name = name.strip_suffix(suffix)?;
    match name.strip_prefix(HISTORY_PREFIX) {
        Some(number) => FIRST_HISTORY_PAGE.0.checked_add(number.parse().ok()?),
        None => name.strip_prefix(prefix)?.parse().ok(),
    }
}

/// An empty file. An old one is replaced, not truncated: a former holder of a shared store may still have it open.
fn create(path: &Path) -> io::Result<File> {
    match File::create_new(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs::remove_file(path)?;
            File::create_new(path)
        }
        created => created,
    }
}
