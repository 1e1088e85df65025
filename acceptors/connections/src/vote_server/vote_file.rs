// SPDX-License-Identifier: Apache-2.0
//! A voter, the file with its votes, and the tests of that file's disk. `ha/PROTOCOL.md`, §7.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, io};

use bytes::Bytes;
use hind_disk::atomic_file::{recover, replace};
use hind_ha::identity::NodeId;
use hind_ha::quorum::codec::{decode_file, encode_file};
use hind_ha::quorum::voter::{Ask, Asker, Reply, Vote, Voter};
use hind_logging::catalogue::arbiters;
use hind_logging::line::Line;
use hind_system::clock::Clock;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// The least time from one successful write to the next test.
const TEST_PERIOD: Duration = Duration::from_secs(5);
/// A write that takes this long counts as failed.
const HUNG_AFTER: Duration = Duration::from_secs(5);
/// The pause after a failed write.
const RETRY: Duration = Duration::from_millis(500);

/// Answers requests, and stores what they change.
///
/// *Invariants*: no reply shows a vote that is not durable. One write runs at a time, and holds no lock, so it delays only
/// the node ids that it changes. While the disk is known to fail, a request that needs a write has no effect.
#[derive(Debug)]
pub(super) struct VoteFile {
    path: PathBuf,
    clock: Clock,
    state: Mutex<State>,
    /// Why the disk cannot store, if so. It is sent after every write, to wake the requests that wait.
    fault: watch::Sender<Option<String>>,
}

#[derive(Debug)]
struct State {
    voter: Voter,
    /// The node ids whose change is not durable yet, each with its state before that change.
    unstored: BTreeMap<NodeId, Voter>,
    is_writing: bool,
    last_written: Option<Instant>,
}

/// The outcome of presenting a request to the voter.
enum Step {
    Answer(Option<Reply>),
    /// The reply may be sent once its node id is stored.
    Store(Reply),
    /// The request must wait for an earlier change of its node id.
    Busy,
}

impl VoteFile {
    pub fn open(path: PathBuf, clock: Clock) -> io::Result<Self> {
        let state = State {
            voter: Voter::recovered(read(&path)?, clock.monotonic()),
            unstored: BTreeMap::new(),
            is_writing: false,
            last_written: None,
        };
        Ok(Self {
            path,
            clock,
            state: Mutex::new(state),
            fault: watch::Sender::new(None),
        })
    }

    pub fn fault(&self) -> Option<String> {
        self.fault.borrow().clone()
    }

    /// Starts a test of the disk, if one is due.
    pub fn test(self: &Arc<Self>) {
        let mut state = self.state.lock();
        if state
            .last_written
            .is_none_or(|at| at.elapsed() >= TEST_PERIOD)
        {
            self.start_writing(&mut state);
        }
    }

    /// `None`: the voter gives no answer, and the request may still take effect. May be cancelled.
    pub async fn ask(self: &Arc<Self>, asker: Asker, ask: Ask) -> Option<Reply> {
        if (asker, &ask) == (Asker::STORAGE_CHECK, &Ask::Look) {
            self.test();
            return Some(Reply {
                done: self.fault.borrow().is_none(),
                vote: Vote::default(),
                leased: None,
            });
        }
        loop {
            match self.step(asker, ask.clone()) {
                Step::Answer(reply) => return reply,
                Step::Store(reply) => return self.until_stored(asker.node).await.map(|()| reply),
                Step::Busy => self.until_stored(asker.node).await?,
            }
        }
    }

    fn step(self: &Arc<Self>, asker: Asker, ask: Ask) -> Step {
        let mut state = self.state.lock();
        let now = self.clock.monotonic();
        if let Some(before) = state.unstored.get_mut(&asker.node) {
            return match ask {
                // As if the change were still on its way here.
                Ask::Look => Step::Answer(before.ask(now, asker, ask).map(|(reply, _)| reply)),
                _ => Step::Busy,
            };
        }
        let before = state.voter.only(asker.node);
        if self.fault.borrow().is_some()
            && let Some((_, true)) = before.clone().ask(now, asker, ask.clone())
        {
            // The unchanged vote lets its holder renew the lease.
            return Step::Answer(None);
        }
        match state.voter.ask(now, asker, ask) {
            Some((reply, true)) => {
                state.unstored.insert(asker.node, before);
                self.start_writing(&mut state);
                Step::Store(reply)
            }
            unchanged => Step::Answer(unchanged.map(|(reply, _)| reply)),
        }
    }

    /// `None` if the disk fails first, so that requests do not pile up.
    async fn until_stored(&self, node: NodeId) -> Option<()> {
        let mut fault = self.fault.subscribe();
        while self.state.lock().unstored.contains_key(&node) {
            if fault.borrow().is_some() {
                return None;
            }
            fault.changed().await.ok()?;
        }
        Some(())
    }

    fn start_writing(self: &Arc<Self>, state: &mut State) {
        if !std::mem::replace(&mut state.is_writing, true) {
            tokio::spawn(Arc::clone(self).write_all());
        }
    }

    /// Writes until the disk works and every change is stored. Without a change, it writes a test.
    async fn write_all(self: Arc<Self>) {
        loop {
            let (nodes, content) = {
                let state = self.state.lock();
                let nodes = Vec::from_iter(state.unstored.keys().copied());
                (nodes, encode_file(state.voter.votes()))
            };
            if let Err(cause) = self.write(content, nodes.is_empty()).await {
                self.set_fault(Some(cause));
                sleep(RETRY).await;
                continue;
            }
            let mut state = self.state.lock();
            state
                .unstored
                .retain(|node, _| nodes.binary_search(node).is_err());
            state.last_written = Some(Instant::now());
            self.set_fault(None);
            if state.unstored.is_empty() {
                state.is_writing = false;
                return;
            }
        }
    }

    async fn write(&self, content: Bytes, is_test: bool) -> Result<(), String> {
        let path = self.path.clone();
        let mut write = spawn_blocking(move || match is_test {
            true => write_test(&path, &content),
            false => replace(&path, &content),
        });
        if let Ok(written) = timeout(HUNG_AFTER, &mut write).await {
            let written = written.unwrap_or_else(|error| Err(io::Error::other(error)));
            return written.map_err(|error| error.to_string());
        }
        let cause = format!("a write takes more than {} s", HUNG_AFTER.as_secs());
        self.set_fault(Some(cause.clone()));
        // Only a write in time ends the fault, whatever this one returns.
        let _ = write.await;
        Err(cause)
    }

    fn set_fault(&self, fault: Option<String>) {
        let path = self.path.display();
        match (self.fault.send_replace(fault.clone()), fault) {
            (None, Some(cause)) => arbiters::VOTE_NOT_STORED.log(format!(
                "Cannot store votes in {path}: {cause}. Until the disk works, this voter only renews leases, and takes no \
                 part in a failover; check the disk and its free space."
            )),
            (Some(_), None) => {
                arbiters::VOTE_NOT_STORED.end_for(&format!("in {path}:"));
                Line::server_info(format!("Votes can be stored in {path} again")).log();
            }
            _ => {}
        }
    }
}

/// Does what storing a vote does, to a file beside that of the votes.
fn write_test(path: &Path, content: &[u8]) -> io::Result<()> {
    let test = path.with_extension("test");
    replace(&test, content)?;
    fs::remove_file(test)
}

pub fn about(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn read(path: &Path) -> io::Result<Vec<(NodeId, Vote)>> {
    match recover(path) {
        Ok(bytes) => decode_file(&bytes).map_err(|cause| {
            let problem = format!("cannot read vote state {}: {cause}", path.display());
            io::Error::new(io::ErrorKind::InvalidData, problem)
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(about(path)(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Waker};

    use hind_ha::arbiter::Register;
    use hind_ha::identity::BrokerId;
    use hind_ha::quorum::voter::Ballot;
    use tempfile::TempDir;

    use super::*;

    const BROKER: BrokerId = BrokerId([9; 16]);

    fn asker(node: u8) -> Asker {
        Asker {
            node: NodeId([node; 16]),
            broker: BROKER,
            electorate: 0,
        }
    }

    fn ballot(number: u64) -> Ballot {
        let broker = BROKER;
        Ballot { number, broker }
    }

    /// Takes the lease, and renews it when it is repeated.
    fn accept() -> Ask {
        let register = Register {
            epoch: 1,
            holder: BROKER,
            in_sync: vec![BROKER],
        };
        Ask::Accept {
            ballot: ballot(1),
            register,
            wanted: true,
        }
    }

    /// A voter that has granted the leases of the node ids 1 and 2.
    async fn voter() -> (Arc<VoteFile>, TempDir) {
        let folder = TempDir::new().expect("a folder");
        let file = VoteFile::open(folder.path().join("votes.state"), Clock::start());
        let file = Arc::new(file.expect("opened"));
        for node in [1, 2] {
            assert_eq!(done(&file, asker(node), accept()).await, Some(true));
        }
        (file, folder)
    }

    async fn done(file: &Arc<VoteFile>, asker: Asker, ask: Ask) -> Option<bool> {
        Some(file.ask(asker, ask).await?.done)
    }

    async fn until_fault(file: &VoteFile, has_fault: bool) {
        let mut fault = file.fault.subscribe();
        let changed = fault.wait_for(|it| it.is_some() == has_fault);
        let changed = timeout(Duration::from_secs(60), changed).await;
        drop(changed.expect("the fault changes"));
    }

    fn stored_promise(file: &VoteFile) -> Option<Ballot> {
        read(&file.path).expect("readable")[0].1.promised
    }

    #[tokio::test]
    async fn a_failed_test_is_reported_and_refuses_only_what_needs_a_write() {
        let (file, folder) = voter().await;
        let obstacle = folder.path().join("votes.test.new");
        fs::create_dir(&obstacle).expect("created");
        file.state.lock().last_written = None;
        let check = || done(&file, Asker::STORAGE_CHECK, Ask::Look);
        assert_eq!(check().await, Some(true), "the check starts the test");
        until_fault(&file, true).await;
        assert_eq!(check().await, Some(false));
        assert_eq!(done(&file, asker(1), Ask::Promise(ballot(2))).await, None);
        assert_eq!(done(&file, asker(1), accept()).await, Some(true));

        fs::remove_dir(&obstacle).expect("removed");
        until_fault(&file, false).await;
        assert_eq!(check().await, Some(true));
        assert_eq!(stored_promise(&file), Some(ballot(1)));
        assert_eq!(fs::read_dir(folder.path()).expect("listed").count(), 1);
    }

    #[tokio::test]
    async fn a_vote_whose_write_fails_is_never_shown_until_it_is_stored() {
        let (file, folder) = voter().await;
        let obstacle = folder.path().join("votes.state.new");
        fs::create_dir(&obstacle).expect("created");
        let promised = async || file.ask(asker(1), Ask::Look).await?.vote.promised;
        assert_eq!(done(&file, asker(1), Ask::Promise(ballot(2))).await, None);
        assert_eq!(promised().await, Some(ballot(1)));
        assert_eq!(done(&file, asker(1), accept()).await, None);
        assert_eq!(done(&file, asker(2), accept()).await, Some(true));

        fs::remove_dir(&obstacle).expect("removed");
        until_fault(&file, false).await;
        assert_eq!(stored_promise(&file), Some(ballot(2)));
        assert_eq!(promised().await, Some(ballot(2)));
    }

    #[tokio::test]
    async fn a_running_write_delays_only_the_changes_of_its_node_id() {
        let (file, _folder) = voter().await;
        // The writer is a task of this runtime, so it does not run before the first `await`.
        let cx = &mut Context::from_waker(Waker::noop());
        let mut promise = pin!(done(&file, asker(1), Ask::Promise(ballot(2))));
        let mut renewal = pin!(done(&file, asker(1), accept()));
        assert!(promise.as_mut().poll(cx).is_pending());
        assert!(renewal.as_mut().poll(cx).is_pending());
        assert!(pin!(done(&file, asker(2), accept())).poll(cx).is_ready());
        assert_eq!(promise.await, Some(true));
        assert_eq!(stored_promise(&file), Some(ballot(2)));
        assert_eq!(renewal.await, Some(false), "the promise came first");
    }
}
