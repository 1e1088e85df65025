// SPDX-License-Identifier: Apache-2.0
//! A broker that has lost the lock of a shared store reports nothing as stored, and cannot change the store.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_acceptors::disk::Disk;
use hind_acceptors::disk::bulk::{Bulk, is_bulk};
use hind_acceptors::disk::fence::Fence;
use hind_acceptors::disk::group_commit::Executor;
use hind_acceptors::disk::store_lock::StoreLock;
use hind_acceptors::options::{Directories, JournalOptions};
use hind_acceptors::system::clock::Clock;
use hind_engine::journal::Position;
use hind_engine::journal::request::{
    Batch, Completion, LargeRequest, PageRequest, Request, Segment, Write,
};
use hind_ha::shared_store::{Signature, StoreEvent};
use hind_model::id::{LargeId, PageId};
use tempfile::TempDir;

struct Store {
    root: TempDir,
    directories: Directories,
}

/// One holder of the store. Its disks are used without any check, as by a process that was suspended after the check.
struct Holder {
    fence: Arc<Fence>,
    disk: Disk,
    bulk: Bulk,
}

impl Store {
    fn new() -> Self {
        let root = TempDir::new().expect("a directory");
        let [journal, paging, large_messages] = ["journal", "paging", "large"].map(|name| {
            fs::create_dir(root.path().join(name)).expect("creates");
            root.path().join(name)
        });
        let directories = Directories {
            journal,
            paging,
            large_messages,
            ..Directories::default()
        };
        Self { root, directories }
    }

    fn journal(&self, name: &str) -> PathBuf {
        self.directories.journal.join(name)
    }

    /// Frees the locks without the holder's knowledge, as a file server does when a lease runs out.
    fn expire_locks(&self) {
        for name in ["server.lock", "primary.lock"] {
            fs::write(self.journal("copy"), "").expect("writes");
            fs::rename(self.journal("copy"), self.journal(name)).expect("renames");
        }
    }

    fn lock(&self) -> Arc<StoreLock> {
        self.expire_locks();
        lock_in(&self.directories.journal)
    }

    fn take_with_retries(&self, retries: u32, period: Duration) -> Holder {
        let lock = StoreLock::new(&self.directories.journal, true, None);
        self.take_with(acquire(lock.with_retries(retries, period)))
    }

    fn take(&self) -> Holder {
        self.take_with(self.lock())
    }

    fn take_with(&self, lock: Arc<StoreLock>) -> Holder {
        let fence = Arc::new(Fence::raise(lock, &self.directories).expect("fences"));
        let options = JournalOptions {
            segment_size: 4096,
            ..JournalOptions::default()
        };
        Holder {
            disk: Disk::open_shared(fence.directories(), options).expect("opens"),
            bulk: Bulk::open_shared(fence.directories()).expect("opens"),
            fence,
        }
    }

    /// Every file and directory, with its content.
    fn snapshot(&self) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
        let (mut found, mut unread) = (BTreeMap::new(), vec![self.root.path().to_owned()]);
        while let Some(path) = unread.pop() {
            let entries = fs::read_dir(&path).into_iter().flatten();
            unread.extend(entries.map(|entry| entry.expect("an entry").path()));
            found.insert(path.clone(), fs::read(path).ok());
        }
        found
    }
}

impl Holder {
    fn execute(&mut self, request: Request) -> Vec<Completion> {
        match is_bulk(&request) {
            true => self.bulk.execute(request).into_iter().collect(),
            false => self.disk.execute(request),
        }
    }

    fn succeed(&mut self, requests: impl IntoIterator<Item = Request>) {
        for request in requests {
            let done = self.execute(request);
            assert!(!matches!(done[..], [Completion::Failed(_)]), "{done:?}");
        }
    }

    /// The journal as a broker uses it. `meanwhile` runs between the check of the lock and the requests.
    fn guarded(self, mut meanwhile: impl FnMut() + Send + 'static) -> Executor {
        let mut disk = self.disk;
        self.fence.guard(Box::new(move |requests| {
            meanwhile();
            disk.execute_all(requests.drain(..))
        }))
    }
}

fn lock_in(directory: &Path) -> Arc<StoreLock> {
    acquire(StoreLock::new(directory, true, None))
}

fn acquire(lock: StoreLock) -> Arc<StoreLock> {
    let lock = Arc::new(lock);
    let (event, _) = lock.poll(Clock::start().monotonic()).expect("looks");
    assert!(matches!(event, Some(StoreEvent::Locked(..))), "{event:?}");
    lock.keep();
    lock.sign(&Signature::default()).expect("signs");
    lock
}

fn write(segment: u64, offset: u64, text: &'static str) -> Request {
    Request::Batch(Batch {
        writes: vec![Write {
            segment: Segment(segment),
            offset,
            pieces: vec![text.into()],
        }],
        sync: true,
        end: Position(1),
    })
}

fn page(number: u64, offset: u64, text: &'static str) -> Request {
    Request::Page(PageRequest::Append {
        page: PageId(number),
        offset,
        pieces: vec![text.into()],
    })
}

fn body(number: u64, offset: u64, text: &'static str) -> Request {
    Request::Large(LargeRequest::Append {
        body: LargeId(number),
        offset,
        bytes: text.into(),
    })
}

fn assert_lost(completions: &[Completion], cause: &str) {
    let [Completion::Failed(why)] = completions else {
        panic!("{completions:?}");
    };
    assert!(why.contains("is lost") && why.contains(cause), "{why}");
}

#[test]
fn no_request_of_a_former_holder_changes_the_store() {
    let late = [
        write(3, 0, "late"),
        write(4, 0, "late"),
        Request::Release(Segment(1)),
        Request::WriteState(Bytes::from("late")),
        Request::Cut {
            segment: Segment(1),
            offset: 1,
        },
        Request::CopyAside(vec![Segment(1)]),
        page(1, 0, "late"),
        page(1, 3, "late"),
        page(2, 3, "late"),
        page(9, 0, "late"),
        Request::Page(PageRequest::Seal(PageId(1))),
        Request::Page(PageRequest::Delete(PageId(1))),
        Request::Page(PageRequest::SetAside(PageId(1))),
        body(1, 0, "late"),
        body(1, 3, "late"),
        Request::Large(LargeRequest::Delete(LargeId(1))),
    ];
    for request in late {
        let store = Store::new();
        let mut old = store.take();
        old.succeed([write(1, 0, "old"), write(2, 0, "old")]);
        old.succeed([page(1, 0, "old"), page(2, 0, "old"), body(1, 0, "old")]);
        let mut new = store.take();
        new.succeed([write(3, 0, "new"), Request::WriteState(Bytes::from("new"))]);
        new.succeed([Request::Page(PageRequest::Delete(PageId(2)))]);
        new.succeed([page(3, 0, "new page"), page(1, 0, "new page")]);
        new.succeed([body(1, 0, "new body")]);
        let before = store.snapshot();
        old.execute(request.clone());
        assert!(store.snapshot() == before, "{request:?}");
    }
}

#[test]
fn a_late_write_does_not_reach_a_segment_of_the_new_holder_through_a_recycled_file() {
    let store = Store::new();
    let mut old = store.take();
    old.succeed([write(1, 0, "old")]);
    let mut new = store.take();
    new.succeed([write(2, 0, "new"), Request::Release(Segment(1))]);
    new.succeed([write(3, 0, "new record")]);
    let before = store.snapshot();
    old.succeed([write(1, 3, "late")]);
    assert!(store.snapshot() == before);
    new.succeed([Request::Release(Segment(2))]);
    assert_eq!(new.disk.pool().ready(), 1, "its own files are recycled");
}

#[test]
fn files_that_a_former_holder_was_about_to_rename_are_out_of_its_reach() {
    let store = Store::new();
    let mut old = store.take();
    old.succeed([write(1, 0, "old"), Request::Release(Segment(1))]);
    assert!(store.journal("hind-pool-0.tmp").exists());
    let mut unfinished = File::create(store.journal("node.state.new")).expect("creates");
    let mut new = store.take();
    assert!(!store.journal("hind-pool-0.tmp").exists());
    assert_eq!(new.disk.pool().ready(), 1);
    new.succeed([Request::WriteState(Bytes::from("new"))]);
    unfinished.write_all(b"late").expect("writes");
    let state = new.execute(Request::ReadState);
    assert_eq!(state, [Completion::State(Some(Bytes::from("new")))]);
}

#[test]
fn a_late_write_does_not_reach_the_manifest() {
    let store = Store::new();
    let path = store.journal("journal.manifest");
    fs::write(&path, "old").expect("writes");
    let mut open = File::options().write(true).open(&path).expect("opens");
    store.take();
    open.write_all(b"late").expect("writes");
    assert_eq!(fs::read(&path).expect("reads"), b"old");
}

#[test]
fn a_batch_is_not_reported_stored_if_another_broker_took_the_store_during_its_write() {
    let store = Arc::new(Store::new());
    // The first holder's lock looks intact throughout, as it can in the cache of an NFS client.
    let elsewhere = TempDir::new().expect("a directory");
    let mut old = store.take_with(lock_in(elsewhere.path()));
    old.succeed([write(1, 0, "old")]);
    let shared = Arc::clone(&store);
    let mut journal = old.guarded(move || drop(shared.take()));
    assert_lost(&journal(&mut vec![write(1, 3, "late")]), "was deleted");
    assert_eq!(journal(&mut vec![write(1, 7, "later")]), []);
}

#[test]
fn nothing_is_written_once_the_lock_file_is_replaced_or_signed_by_another_broker() {
    for cause in ["was replaced", "has written"] {
        let store = Store::new();
        let mut journal = store.take().guarded(|| ());
        let stored = journal(&mut vec![write(1, 0, "old")]);
        assert_eq!(stored, [Completion::Stored(Position(1))]);
        match cause {
            "was replaced" => store.expire_locks(),
            _ => fs::write(store.journal("server.lock"), "open id 2 -\n").expect("writes"),
        }
        assert_lost(&journal(&mut vec![write(1, 3, "late")]), cause);
        let segment = fs::read(store.journal("hind-data-1.hjn")).expect("reads");
        assert_eq!(&segment[..4], b"old\0");
    }
}

#[test]
fn a_broker_that_lost_the_lock_before_it_fenced_leaves_its_successor_alone() {
    let store = Store::new();
    let stale = store.lock();
    let mut journal = store.take().guarded(|| ());
    Fence::raise(stale, &store.directories).expect_err("the lock is lost");
    let stored = journal(&mut vec![write(1, 0, "new")]);
    assert_eq!(stored, [Completion::Stored(Position(1))]);
}

#[test]
fn a_former_holder_reports_the_lost_lock_instead_of_missing_files() {
    let store = Store::new();
    let mut old = store.take();
    old.succeed([body(1, 0, "old")]);
    store.take();
    let listed = old.execute(Request::Large(LargeRequest::List));
    assert_lost(&old.fence.screen(listed), "was replaced");
}

#[test]
fn a_fence_deleted_by_hand_stops_the_broker_instead_of_hiding_its_files() {
    let store = Store::new();
    let mut holder = store.take();
    holder.succeed([body(1, 0, "body")]);
    let fence = holder.fence.directories().large_messages.parent();
    fs::remove_dir(fence.expect("ends in ..")).expect("deletes");
    let listed = holder.execute(Request::Large(LargeRequest::List));
    assert_lost(&holder.fence.screen(listed), "was deleted");
}

#[test]
fn a_late_tail_is_copied_aside_and_a_failed_copy_stops_nothing() {
    let store = Store::new();
    let mut holder = store.take();
    holder.succeed([write(1, 0, "one"), write(2, 0, "two")]);
    let mut journal = holder.guarded(|| ());
    let failed = journal(&mut vec![Request::CopyAside(vec![Segment(7)])]);
    let [Completion::CopiedAside(Err(why))] = &failed[..] else {
        panic!("{failed:?}");
    };
    assert!(
        why.contains("hind-data-7") && !why.contains("fence"),
        "{why}"
    );
    let copied = journal(&mut vec![Request::CopyAside(vec![Segment(1)])]);
    assert_eq!(copied, [Completion::CopiedAside(Ok("oldreplica.1".into()))]);
    let copy = store.root.path().join("journal/hind-aside/oldreplica.1");
    assert!(copy.join("hind-data-1.hjn").exists() && !copy.join("hind-data-2.hjn").exists());
}

#[test]
fn a_store_that_stays_away_for_all_retries_gets_no_write() {
    let store = Store::new();
    let holder = store.take_with_retries(3, Duration::from_millis(1));
    let mut journal = holder.guarded(|| panic!("the journal was written"));
    fs::rename(store.journal("server.lock"), store.journal("away")).expect("renames");
    assert_lost(&journal(&mut vec![write(1, 0, "one")]), "cannot be checked");
}

#[test]
fn neither_a_successor_nor_an_outage_during_a_write_is_retried() {
    let for_ever = Duration::from_secs(1 << 20);
    let store = Store::new();
    let mut journal = store.take_with_retries(9, for_ever).guarded(|| ());
    store.take();
    assert_lost(&journal(&mut vec![write(1, 0, "one")]), "was replaced");

    let store = Store::new();
    let (lock, away) = (store.journal("server.lock"), store.journal("away"));
    let outage = move || fs::rename(&lock, &away).expect("renames");
    let mut journal = store.take_with_retries(9, for_ever).guarded(outage);
    assert_lost(&journal(&mut vec![write(1, 0, "one")]), "cannot be checked");
}
