// SPDX-License-Identifier: Apache-2.0
//! Clients of the arbiters that decide which broker of a pair is active, and the servers that vote.
#![forbid(unsafe_code)]

mod compat;
mod coordinator;
mod etcd;
mod file;
mod file_lock;
#[doc(hidden)]
pub use hind_http_client::kubernetes;
mod lease;
mod lock;
mod pair_record;
mod storage_check;
mod voter_link;
mod voter_set;
mod voters;
pub mod witness;
mod zookeeper;

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_ha::arbiter::identity::IdentityQuestion;
#[doc(hidden)]
pub use hind_ha::arbiter::identity::{Identity, PairKey};
pub use hind_ha::arbiter::{Answer, Asked, Question, Register};
use hind_ha::identity::{BrokerId, NodeId, VoterSet};
use hind_ha::input::Input;
use hind_ha::peer::codec::Greeting;
use hind_model::time::Instant;
use tokio::runtime::Builder;
use tokio::sync::mpsc;

pub use crate::voter_set::VoterSearch;
pub use coordinator::{CoordinatorOptions, Coordinators};
use hind_connections::connector::dialer::Dialer;
use hind_connections::runtime::turn::Turn;
use hind_connections::vote_server::VoteServer;
use hind_system::entropy;
pub use lock::LockOptions;
use lock::Manager;
use storage_check::StorageCheck;
use voter_link::Access;

#[doc(hidden)]
pub use crate::compat::arbiter::*;

/// The time limit for a request to the voters. A request that times out may still take effect.
const VOTE_TIMEOUT: Duration = Duration::from_millis(500);

/// The kind and location of a pair's arbiter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ArbiterOptions {
    /// A fixed set of witnesses or voters.
    Voters {
        /// Their addresses (`host:port`).
        seats: Vec<String>,
        /// `cluster-user` and `cluster-password`.
        member: Greeting,
    },
    /// The brokers of the cluster. Until there are enough of them, the pair has no arbiter.
    Cluster(VoterSearch),
    /// A lock manager.
    Lock(LockOptions),
}

impl ArbiterOptions {
    /// The lock manager, if it is one.
    pub fn lock(&mut self) -> Option<&mut LockOptions> {
        match self {
            Self::Lock(options) => Some(options),
            Self::Voters { .. } | Self::Cluster(_) => None,
        }
    }

    /// The credentials for the voters, and their addresses if those are configured; `None` for a lock manager.
    fn voters(&self) -> Option<(&Greeting, Option<&Vec<String>>)> {
        match self {
            Self::Voters { seats, member } => Some((member, Some(seats))),
            Self::Cluster(search) => Some((&search.member, None)),
            Self::Lock(_) => None,
        }
    }
}

/// Sends requests to the arbiter, one at a time.
#[derive(Debug)]
pub struct ArbiterClient {
    questions: mpsc::UnboundedSender<Asked>,
    identity_questions: mpsc::UnboundedSender<(Instant, IdentityQuestion)>,
    storage: Option<Arc<StorageCheck>>,
}

// The released type has these traits, which `StorageCheck` lacks.
impl std::panic::UnwindSafe for ArbiterClient {}
impl std::panic::RefUnwindSafe for ArbiterClient {}

enum Backend {
    Voters(Box<voters::Client>),
    Lock(Box<Manager>),
}

impl Backend {
    fn to(
        options: &ArbiterOptions,
        dialer: &Dialer,
        vote_server: Option<&Arc<VoteServer>>,
    ) -> Self {
        let voters = |member, addresses| {
            let access = Access::new(member, dialer, vote_server);
            Self::Voters(Box::new(voters::Client::new(access, addresses)))
        };
        match options {
            ArbiterOptions::Voters { seats, member } => voters(member, Some(seats)),
            ArbiterOptions::Cluster(search) => voters(&search.member, None),
            ArbiterOptions::Lock(options) => Self::Lock(Box::new(Manager::new(options))),
        }
    }

    /// `None`: the request failed, and may or may not have taken effect.
    async fn ask(&mut self, asked: Asked) -> Option<Answer> {
        match self {
            Self::Voters(client) => client.ask(&asked).await,
            Self::Lock(manager) => manager.ask(asked.into()).await,
        }
    }
}

/// Reads the arbiter's register for `node` from outside a broker; `None` if the arbiter does not answer.
///
/// # Errors
/// The system provides no entropy or runtime.
pub fn read_register(
    options: &ArbiterOptions,
    dialer: &Dialer,
    node: NodeId,
    voters: VoterSet,
) -> io::Result<Option<Answer>> {
    // Under a random id, because the running broker may be asking at the same time.
    let asked = Asked {
        at: Instant::default(),
        node,
        broker: BrokerId(entropy::node_seed()?.to_be_bytes()),
        electorate: voters,
        question: Question::Read,
    };
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let answer = runtime.block_on(async { Backend::to(options, dialer, None).ask(asked).await });
    // A request that timed out may still block a thread.
    runtime.shutdown_background();
    Ok(answer.filter(|answer| *answer != Answer::Unknown))
}

/// As [`ArbiterClient::failing_voters`], from outside a broker. `voters` applies if the brokers of the cluster vote.
///
/// # Errors
/// The system provides no runtime.
#[doc(hidden)]
pub fn read_failing_voters(
    options: &ArbiterOptions,
    dialer: &Dialer,
    voters: &VoterSet,
) -> io::Result<Vec<String>> {
    let Some((member, witnesses)) = options.voters() else {
        return Ok(Vec::new());
    };
    let access = Access::new(member, dialer, None);
    let mut links = storage_check::links_to(witnesses.unwrap_or(&voters.seats), &access);
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let answers = runtime.block_on(storage_check::ask_all(&mut links));
    runtime.shutdown_background();
    let failing = answers.into_iter().filter(|(_, can_store)| !can_store);
    Ok(failing.map(|(address, _)| address).collect())
}

/// Reads the arbiter's record of a pair from outside a broker.
///
/// # Errors
/// The system provides no runtime.
#[doc(hidden)]
pub fn read_identity(
    options: &ArbiterOptions,
    dialer: &Dialer,
    key: PairKey,
) -> io::Result<Identity> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let question = IdentityQuestion { key, store: None };
    let answer = runtime.block_on(async {
        pair_record::Client::new(options, dialer, None)
            .ask(question)
            .await
    });
    runtime.shutdown_background();
    Ok(answer)
}

impl ArbiterClient {
    /// Starts the client. Every answer goes to `turn`. Must be called inside a runtime.
    pub fn open(options: &ArbiterOptions, dialer: &Dialer, turn: &Arc<Turn>) -> Self {
        Self::open_beside(options, dialer, turn, None)
    }

    /// As [`open`](Self::open), in a broker whose vote server gives its own vote and those that were offered to it.
    #[doc(hidden)]
    pub fn open_beside(
        options: &ArbiterOptions,
        dialer: &Dialer,
        turn: &Arc<Turn>,
        vote_server: Option<&Arc<VoteServer>>,
    ) -> Self {
        if let ArbiterOptions::Cluster(search) = options {
            let access = Access::new(&search.member, dialer, vote_server);
            voter_set::start(search.enough, access, turn);
        }
        let backend = Backend::to(options, dialer, vote_server);
        // Bounded by the node, which sends a request only after the last was answered.
        let (questions, asked) = mpsc::unbounded_channel();
        tokio::spawn(run_requests(backend, asked, Arc::downgrade(turn)));
        let storage = options.voters().map(|(member, witnesses)| {
            let access = Access::new(member, dialer, vote_server);
            StorageCheck::start(witnesses.cloned(), access, turn)
        });
        let (identity_questions, asked) = mpsc::unbounded_channel();
        let (options, dialer, vote_server) =
            (options.clone(), dialer.clone(), vote_server.cloned());
        let client = move || pair_record::Client::new(&options, &dialer, vote_server.as_ref());
        tokio::spawn(run_identity_requests(client, asked, Arc::downgrade(turn)));
        Self {
            questions,
            identity_questions,
            storage,
        }
    }

    /// The addresses of the witnesses or voters that have reported that they cannot store votes.
    #[doc(hidden)]
    pub fn failing_voters(&self) -> Vec<String> {
        let storage = self.storage.iter();
        storage.flat_map(|it| it.failing.lock().clone()).collect()
    }

    /// Queues a request.
    pub fn ask(&self, asked: Asked) {
        if let Question::Identity(question) = asked.question {
            // As below.
            let _ = self.identity_questions.send((asked.at, question));
            return;
        }
        if let Some(storage) = &self.storage {
            storage
                .last_asked
                .lock()
                .clone_from(&asked.electorate.seats);
        }
        // The receiver ends only with the broker.
        let _ = self.questions.send(asked);
    }
}

async fn run_requests(
    mut backend: Backend,
    mut questions: mpsc::UnboundedReceiver<Asked>,
    turn: Weak<Turn>,
) {
    while let Some(asked) = questions.recv().await {
        let at = asked.at;
        let answer = backend.ask(asked).await.unwrap_or(Answer::Unknown);
        let Some(turn) = turn.upgrade() else { return };
        turn.submit(Input::Arbiter(at, answer));
    }
}

/// The client is kept only while the requests fail: a broker asks once or twice in a run.
async fn run_identity_requests(
    new_client: impl Fn() -> pair_record::Client,
    mut questions: mpsc::UnboundedReceiver<(Instant, IdentityQuestion)>,
    turn: Weak<Turn>,
) {
    let mut client = None;
    while let Some((at, question)) = questions.recv().await {
        let answer = client.get_or_insert_with(&new_client).ask(question).await;
        client.take_if(|_| answer != Identity::Unknown);
        let Some(turn) = turn.upgrade() else { return };
        turn.submit(Input::Arbiter(at, Answer::Identity(answer)));
    }
}

#[cfg(test)]
mod tests {
    use hind_ha::arbiter::codec::register_to_bytes;

    use super::*;

    #[test]
    fn a_read_from_outside_returns_the_register_without_taking_the_lock() {
        let folder = tempfile::tempdir().expect("a folder");
        let options = ArbiterOptions::Lock(LockOptions::Files(folder.path().to_owned()));
        let node = NodeId([9; 16]);
        let look = || {
            read_register(&options, &Dialer::default(), node, VoterSet::default())
                .expect("a runtime")
        };
        let stands = |register| {
            let leased = None;
            Some(Answer::Stands { register, leased })
        };
        assert_eq!(look(), stands(None));
        let holder = BrokerId([1; 16]);
        let register = Register {
            epoch: 3,
            holder,
            in_sync: vec![holder],
        };
        let kept = folder.path().join(format!("{node}.register"));
        std::fs::write(kept, register_to_bytes(&register)).expect("written");
        assert_eq!(look(), stands(Some(register)));
    }
}
