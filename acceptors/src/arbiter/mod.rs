// SPDX-License-Identifier: Apache-2.0
//! The ways to whoever decides which broker of a pair serves: a witness, those who vote, or a lock manager.

mod coordinator;
mod etcd;
mod file;
mod file_lock;
mod lock;
pub(crate) mod vote_server;
mod voter_set;
mod voters;
pub mod witness;
mod zookeeper;

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

pub use hind_ha::arbiter::{Answer, Asked, Question, Register};
use hind_ha::identity::{BrokerId, NodeId, VoterSet};
use hind_ha::input::Input;
use hind_ha::peer::codec::Greeting;
use hind_model::time::Instant;
use tokio::runtime::Builder;
use tokio::sync::mpsc;

pub use crate::arbiter::voter_set::VoterSearch;
use crate::connector::dialer::Dialer;
use crate::runtime::turn::Turn;
use crate::system::entropy;
pub use coordinator::{CoordinatorOptions, Coordinators};
pub(crate) use file::replace;
pub use lock::LockOptions;
use lock::Manager;

#[doc(hidden)]
pub use crate::compat::arbiter::*;

/// How long those who vote may take. What is given up may still be done.
const PATIENCE: Duration = Duration::from_millis(500);

/// Where the arbiter is.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ArbiterOptions {
    /// A witness, or those who vote, which let those in who have this name and password.
    Voters {
        /// Where they are (`host:port`).
        seats: Vec<String>,
        /// `cluster-user` and `cluster-password`.
        member: Greeting,
    },
    /// The brokers of the cluster, as soon as there are enough; nobody before that.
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
}

/// Sends requests to the arbiter, one at a time.
#[derive(Debug)]
pub struct ArbiterClient {
    questions: mpsc::UnboundedSender<Asked>,
}

enum Way {
    Voters(Box<voters::Client>),
    Lock(Box<Manager>),
}

impl Way {
    fn to(options: &ArbiterOptions, dialer: &Dialer) -> Self {
        let voters = |client| Self::Voters(Box::new(client));
        match options {
            ArbiterOptions::Voters { seats, member } => {
                voters(voters::Client::new(member, Some(seats), dialer))
            }
            ArbiterOptions::Cluster(electors) => {
                voters(voters::Client::new(&electors.member, None, dialer))
            }
            ArbiterOptions::Lock(options) => Self::Lock(Box::new(Manager::new(options))),
        }
    }

    /// `None`: nobody knows what has become of the question.
    async fn ask(&mut self, asked: Asked) -> Option<Answer> {
        match self {
            Self::Voters(client) => client.ask(&asked).await,
            Self::Lock(manager) => manager.ask(asked.into()).await,
        }
    }
}

/// What a third party knows of this node id, asked from outside of any broker; `None`: it does not answer.
///
/// # Errors
/// The system refuses what that takes.
pub fn look(
    options: &ArbiterOptions,
    dialer: &Dialer,
    node: NodeId,
    electorate: VoterSet,
) -> io::Result<Option<Answer>> {
    // In nobody's name: a broker that runs may be asking at the same time.
    let asked = Asked {
        at: Instant::default(),
        node,
        broker: BrokerId(entropy::node_seed()?.to_be_bytes()),
        electorate,
        question: Question::Read,
    };
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let answer = runtime.block_on(async { Way::to(options, dialer).ask(asked).await });
    // Whatever was given up may still hang.
    runtime.shutdown_background();
    Ok(answer.filter(|answer| *answer != Answer::Unknown))
}

impl ArbiterClient {
    /// One for this arbiter; `turn` hears of every answer. Must be called inside a runtime.
    pub fn open(options: &ArbiterOptions, dialer: &Dialer, turn: &Arc<Turn>) -> Self {
        if let ArbiterOptions::Cluster(electors) = options {
            voter_set::look(electors.clone(), dialer.clone(), turn);
        }
        let way = Way::to(options, dialer);
        // Bounded by the node: it asks when it has been answered.
        let (questions, asked) = mpsc::unbounded_channel();
        tokio::spawn(carry(way, asked, Arc::downgrade(turn)));
        Self { questions }
    }

    /// Passes a question on.
    pub fn ask(&self, asked: Asked) {
        // The other end is there for as long as the broker.
        let _ = self.questions.send(asked);
    }
}

async fn carry(mut way: Way, mut questions: mpsc::UnboundedReceiver<Asked>, turn: Weak<Turn>) {
    while let Some(asked) = questions.recv().await {
        let at = asked.at;
        let answer = way.ask(asked).await.unwrap_or(Answer::Unknown);
        let Some(turn) = turn.upgrade() else { return };
        turn.submit(Input::Arbiter(at, answer));
    }
}

#[cfg(test)]
mod tests {
    use hind_ha::arbiter::codec::register_to_bytes;

    use super::*;

    #[test]
    fn who_looks_from_outside_sees_what_stands_there_and_takes_nothing() {
        let folder = tempfile::tempdir().expect("a folder");
        let options = ArbiterOptions::Lock(LockOptions::Files(folder.path().to_owned()));
        let node = NodeId([9; 16]);
        let look =
            || look(&options, &Dialer::default(), node, VoterSet::default()).expect("a runtime");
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
