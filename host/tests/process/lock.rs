// SPDX-License-Identifier: Apache-2.0
//! The kernel lets a lock go with the process that held it.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::Stdio;

use hind_acceptors::disk::lock_file::LockFile;
use rustix::fs::{FlockOperation, fcntl_lock, flock};
use tempfile::TempDir;

const DIRECTORY: &str = "HIND_TEST_LOCK_DIRECTORY";

/// The child's part: holds the lock until the parent ends or kills it.
fn hold(directory: &Path) {
    let _lock = LockFile::lock(directory).expect("locks");
    eprintln!("locked");
    let _ = std::io::stdin().read_to_end(&mut Vec::new());
}

#[test]
fn a_killed_process_holds_no_lock() {
    if let Some(directory) = std::env::var_os(DIRECTORY) {
        return hold(directory.as_ref());
    }
    let directory = TempDir::new().expect("a directory");
    let mut holder = crate::this_test()
        .env(DIRECTORY, directory.path())
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .expect("starts");
    let stderr = BufReader::new(holder.stderr.take().expect("is piped"));
    let locked = stderr.lines().any(|line| line.expect("text") == "locked");
    assert!(locked);
    let refused = LockFile::lock(directory.path()).expect_err("is refused");
    let pid = format!("process {}", holder.id());
    assert!(refused.to_string().contains(&pid), "{refused}");
    holder.kill().expect("is killed");
    holder.wait().expect("ends");
    LockFile::lock(directory.path()).expect("is free");
}

/// Locks the whole file as Java's `FileChannel.tryLock` does; `None` if it is refused.
fn lock_as_java(path: &Path) -> Option<File> {
    let file = File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path);
    let file = file.expect("opens");
    let locked = fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive);
    locked.is_ok().then_some(file)
}

#[test]
fn a_journal_lock_excludes_java_and_older_versions_of_hind() {
    let directory = TempDir::new().expect("a directory");
    let _lock = LockFile::lock_journal(directory.path()).expect("locks");
    // Twice: closing another descriptor of the file must not end the lock.
    for name in ["server.lock", "serverlock.1"].repeat(2) {
        let path = directory.path().join(name);
        assert!(lock_as_java(&path).is_none(), "{name}");
    }
    let older = File::open(directory.path().join("server.lock")).expect("opens");
    flock(&older, FlockOperation::NonBlockingLockExclusive).expect_err("is refused");
}

#[test]
fn a_journal_that_artemis_has_locked_is_refused() {
    let directory = TempDir::new().expect("a directory");
    let _artemis = lock_as_java(&directory.path().join("serverlock.1")).expect("locks");
    let refused = LockFile::lock_journal(directory.path()).expect_err("is refused");
    assert_eq!(refused.kind(), std::io::ErrorKind::WouldBlock);
    let holder = format!("process {} (Apache ActiveMQ Artemis)", std::process::id());
    assert!(refused.to_string().contains(&holder), "{refused}");
}

#[test]
fn a_lock_file_is_read_through_the_descriptor_that_holds_the_lock() {
    let directory = TempDir::new().expect("a directory");
    let lock = LockFile::lock(directory.path()).expect("locks");
    lock.write(b"signature").expect("writes");
    std::fs::remove_file(directory.path().join(LockFile::NAME)).expect("deletes");
    assert_eq!(lock.read(&mut [0; 4096]).expect("reads"), b"signature");
}
