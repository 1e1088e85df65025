// SPDX-License-Identifier: Apache-2.0
//! Locks and registers as files in a folder that both brokers see.
//!
//! The active broker locks the file `<node id>` for as long as its process lives. `ML:<node id>` holds the epoch as eight
//! big-endian bytes, as Artemis writes its activation sequence, and `<node id>.register` the holder and the in-sync set. A
//! lock has no expiry time, so a broker that finds it taken polls. `<pair key>.pair` holds the node id of a pair.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use hind_disk::atomic_file::replace;
use hind_disk::data_directory;
use hind_ha::arbiter::codec::{register_from_bytes, register_to_bytes};
use hind_ha::arbiter::identity::IdentityQuestion;
use hind_ha::arbiter::{Answer, Question, Register};
use hind_ha::identity::NodeId;
use hind_system::blocking::CallQueue;
use parking_lot::Mutex;

use super::file_lock::FileLock;
use super::lock::{Request, node_id};

/// How long the file system may take. A request that is given up may still take effect.
const TIMEOUT: Duration = Duration::from_millis(500);
/// When to retry a lock that another broker holds.
const AGAIN: Duration = Duration::from_millis(250);
/// How long the holder trusts the lock without checking it. A hung file system is noticed by then.
const TRUSTED: Duration = Duration::from_secs(3);

/// The client of one lock in a folder.
pub(super) struct Manager {
    folder: PathBuf,
    /// The lock, while this process holds it.
    lock: Arc<Mutex<Option<Held>>>,
    calls: CallQueue,
}

/// The lock of this process.
struct Held {
    lock: FileLock,
    /// The register's name is synced in the folder. The former holder's sync may have failed, and so may this one's.
    is_synced: bool,
}

impl Held {
    /// Makes the register durable before an answer relies on it.
    fn sync(&mut self, folder: &Path) -> io::Result<()> {
        if !self.is_synced {
            data_directory::sync(folder)?;
            self.is_synced = true;
        }
        Ok(())
    }
}

impl Manager {
    pub fn new(folder: &Path) -> Self {
        Self {
            folder: folder.to_owned(),
            lock: Arc::default(),
            calls: CallQueue::new(
                format!("the lock folder {}", folder.display()),
                "Its lock can be neither taken nor renewed meanwhile.",
            ),
        }
    }

    /// After an error, the request may or may not have taken effect.
    pub async fn ask(&mut self, asked: Request) -> Result<Answer, String> {
        let lock = Arc::clone(&self.lock);
        self.run(move |folder| answer(folder, &mut lock.lock(), asked))
            .await
    }

    pub async fn identify(&mut self, question: IdentityQuestion) -> Result<Option<NodeId>, String> {
        self.run(move |folder| identify(folder, question)).await
    }

    async fn run<T: Send + 'static>(
        &mut self,
        call: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, String> {
        let folder = self.folder.clone();
        match self.calls.call(TIMEOUT, move || call(&folder)).await {
            Ok(answer) => answer.map_err(|error| format!("{}: {error}", self.folder.display())),
            Err(error) => Err(error.to_string()),
        }
    }
}

fn answer(folder: &Path, held: &mut Option<Held>, asked: Request) -> io::Result<Answer> {
    let name = &asked.name;
    let path = folder.join(name);
    let kept = folder.join(format!("{name}.register"));
    // A folder that was removed and made again has another lock.
    held.take_if(|it| !it.lock.is_at(&path));
    let stands = |leased| {
        let register = read(&kept)?;
        Ok(Answer::Stands { register, leased })
    };
    let Question::Set { expected, value } = asked.question else {
        held.as_mut().map_or(Ok(()), |it| it.sync(folder))?;
        let taken = held.is_none() && FileLock::is_locked(&path)?;
        return stands(taken.then_some(AGAIN));
    };
    if held.is_none() {
        *held = FileLock::try_lock(&path)?.map(|lock| Held {
            lock,
            is_synced: false,
        });
    }
    let Some(own) = held else {
        return stands(Some(AGAIN));
    };
    own.sync(folder)?;
    let register = read(&kept)?;
    let serves = register
        .as_ref()
        .is_some_and(|it| it.holder == asked.broker);
    if register != expected {
        if !serves {
            *held = None;
        }
        return stands(None);
    }
    if register.as_ref() != Some(&value) {
        replace(&kept, &register_to_bytes(&value)).inspect_err(|_| own.is_synced = false)?;
        let sequence = i64::try_from(value.epoch).unwrap_or(i64::MAX);
        replace(&folder.join(format!("ML:{name}")), &sequence.to_be_bytes())?;
    }
    if value.holder != asked.broker {
        *held = None;
    }
    Ok(Answer::Done { trusted: TRUSTED })
}

fn identify(folder: &Path, question: IdentityQuestion) -> io::Result<Option<NodeId>> {
    let path = folder.join(format!("{}.pair", question.key));
    if let Some(node) = question.store {
        return replace(&path, &node.0).map(|()| Some(node));
    }
    match fs::read(&path) {
        Ok(record) => node_id(&record, path.display())
            .map(Some)
            .map_err(io::Error::other),
        // A folder that is missing says nothing about the pair.
        Err(error) if error.kind() == io::ErrorKind::NotFound => fs::metadata(folder).map(|_| None),
        Err(error) => Err(error),
    }
}

fn read(path: &Path) -> io::Result<Option<Register>> {
    match fs::read(path) {
        Ok(bytes) => match register_from_bytes(&bytes) {
            Some(register) => Ok(Some(register)),
            None => {
                let problem = format!("{} is damaged or was not written by Hind", path.display());
                Err(io::Error::new(io::ErrorKind::InvalidData, problem))
            }
        },
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use hind_ha::identity::BrokerId;

    use super::*;

    const A: BrokerId = BrokerId([1; 16]);
    const B: BrokerId = BrokerId([2; 16]);

    fn set(broker: BrokerId, expected: Option<&Register>, value: &Register) -> Request {
        Request {
            name: "lock".to_owned(),
            broker,
            question: Question::Set {
                expected: expected.cloned(),
                value: value.clone(),
            },
        }
    }

    fn register(epoch: u64, holder: BrokerId) -> Register {
        Register {
            epoch,
            holder,
            in_sync: vec![A, B],
        }
    }

    #[test]
    fn the_lock_goes_from_one_to_the_other_and_the_epoch_is_where_artemis_looks() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = folder.path();
        let (mut a, mut b) = (None, None);
        let (first, second) = (register(1, A), register(2, B));
        let done = Answer::Done { trusted: TRUSTED };
        assert_eq!(
            answer(folder, &mut a, set(A, None, &first)).expect("works"),
            done
        );
        let stands = Answer::Stands {
            register: Some(first.clone()),
            leased: Some(AGAIN),
        };
        let claim = || set(B, Some(&first), &second);
        assert_eq!(answer(folder, &mut b, claim()).expect("works"), stands);
        a = None;
        assert!(a.is_none());
        assert_eq!(answer(folder, &mut b, claim()).expect("works"), done);
        let sequence = folder.join("ML:lock");
        assert_eq!(fs::read(sequence).expect("written"), 2u64.to_be_bytes());
    }

    #[test]
    fn after_a_failed_write_the_folder_is_synced_before_the_next_answer() {
        let folder = tempfile::tempdir().expect("a folder");
        let (folder, mut held) = (folder.path(), None);
        let (first, second) = (register(1, A), register(2, A));
        answer(folder, &mut held, set(A, None, &first)).expect("works");
        fs::create_dir(folder.join("lock.register.new")).expect("creates");
        answer(folder, &mut held, set(A, Some(&first), &second)).expect_err("cannot write");
        assert!(held.as_ref().is_some_and(|it| !it.is_synced));
        answer(folder, &mut held, set(A, Some(&first), &first)).expect("works");
        assert!(held.is_some_and(|it| it.is_synced));
    }

    #[test]
    fn a_folder_that_is_gone_is_no_answer() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut lock = None;
        let first = register(1, A);
        answer(folder.path(), &mut lock, set(A, None, &first)).expect("works");
        fs::remove_dir_all(folder.path()).expect("removed");
        assert!(answer(folder.path(), &mut lock, set(A, Some(&first), &first)).is_err());
    }
}
