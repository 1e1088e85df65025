// SPDX-License-Identifier: Apache-2.0
//! The locks of a shared store: who may request it, and whom its holder sees waiting.

use std::fs;
use std::path::Path;

use hind_acceptors::disk::lock_file::LockFile;
use hind_acceptors::disk::store_lock::StoreLock;
use hind_acceptors::system::clock::Clock;
use hind_engine::journal::Level;
use hind_ha::shared_store::{StoreEvent, WaitingBroker};
use tempfile::TempDir;

fn poll(lock: &StoreLock) -> StoreEvent {
    let (event, _) = lock.poll(Clock::start().monotonic()).expect("open");
    event.expect("an event")
}

/// Starts a broker, which keeps the store's lock if it gets it. Only "a" is the primary.
fn start(store: &Path, name: &str) -> StoreLock {
    let lock = StoreLock::new(store, name == "a", Some(name.into()));
    poll(&lock);
    lock.keep();
    lock
}

fn waiting(active: &StoreLock) -> Vec<WaitingBroker> {
    match poll(active) {
        StoreEvent::Waiting(waiting) => waiting,
        event => panic!("the broker is not active: {event:?}"),
    }
}

fn addresses(active: &StoreLock) -> String {
    let addresses = waiting(active).into_iter().filter_map(|it| it.address);
    addresses.collect::<Vec<_>>().join(" ")
}

fn is_further(lock: &StoreLock) -> bool {
    matches!(poll(lock), StoreEvent::BackupLockHeld(..))
}

#[test]
fn backups_move_up_in_the_announced_order() {
    let store = TempDir::new().expect("a directory");
    let [a, b, c, d] = ["a", "b", "c", "d"].map(|name| start(store.path(), name));
    assert_eq!(addresses(&a), "b c");
    assert!(matches!(poll(&b), StoreEvent::Held(..)));
    assert!(matches!(poll(&c), StoreEvent::BackupLockHeld(Some(_), _)));

    a.leave();
    assert!(matches!(poll(&c), StoreEvent::BackupLockHeld(None, _)));
    assert!(matches!(poll(&b), StoreEvent::Locked(_, primary) if !primary.waits));
    assert!(is_further(&c), "the backup may still decline the lock");
    b.keep();
    assert_eq!(addresses(&b), "c", "before it has moved up");
    assert!(is_further(&d));
    assert!(matches!(poll(&c), StoreEvent::Held(..)));
    assert!(is_further(&d));
    assert_eq!(addresses(&b), "c d");

    c.leave();
    assert_eq!(addresses(&b), "d");
    d.leave();
    assert_eq!(addresses(&b), "", "stale files name no broker");
}

#[test]
fn an_active_backup_tells_the_primary_from_further_backups() {
    let store = TempDir::new().expect("a directory");
    let [b, _c, _a] = ["b", "c", "a"].map(|name| start(store.path(), name));
    let broker = |name: &str| WaitingBroker {
        address: Some(name.into()),
        is_primary: name == "a",
        level: Some(Level::HIGHEST),
    };
    assert_eq!(waiting(&b), [broker("a"), broker("c")]);
}

#[test]
fn a_backup_of_level_2_is_seen_without_a_level_and_keeps_its_place() {
    let store = TempDir::new().expect("a directory");
    let a = start(store.path(), "a");
    start(store.path(), "upgraded").leave();
    let old = LockFile::lock_at(&store.path().join("backup.lock")).expect("free");
    old.write(b"old\n").expect("writes");
    let c = start(store.path(), "c");
    assert_eq!(addresses(&a), "old c");
    let levels: Vec<_> = waiting(&a).iter().map(|it| it.level).collect();
    assert_eq!(levels, [None, Some(Level::HIGHEST)]);
    assert!(is_further(&c));
    drop(old);
    assert!(!is_further(&c));
}

#[test]
fn each_role_has_a_file_with_the_address_and_one_with_the_level() {
    let store = TempDir::new().expect("a directory");
    let _all = ["a", "b", "c"].map(|name| start(store.path(), name));
    for (role, address) in [
        ("primary", "a\n"),
        ("backup", "b\n"),
        ("next-backup", "c\n"),
    ] {
        let read = |suffix| fs::read_to_string(store.path().join(format!("{role}{suffix}")));
        assert_eq!(read(".lock").expect("reads"), address);
        assert_eq!(read("-level.lock").expect("reads"), "6\n");
    }
}

#[test]
fn a_hand_over_waits_for_the_successor_to_listen_and_for_no_other_broker() {
    let store = TempDir::new().expect("a directory");
    let [b, c, a] = ["b", "c", "a"].map(|name| start(store.path(), name));
    c.set_listening(true);
    assert!(!b.await_successor());
    c.set_listening(false);
    a.set_listening(true);
    assert!(b.await_successor());
}

#[test]
fn a_hand_over_does_not_wait_for_a_broker_of_level_3() {
    let store = TempDir::new().expect("a directory");
    let a = start(store.path(), "a");
    start(store.path(), "upgraded").leave();
    let _old = LockFile::lock_at(&store.path().join("backup.lock")).expect("free");
    assert!(a.await_successor());
}
