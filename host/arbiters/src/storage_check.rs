// SPDX-License-Identifier: Apache-2.0
//! Asks the pair's voters whether they can store votes. A healthy pair causes no write there, so it would otherwise learn of a
//! failed disk only at a failover.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_connections::runtime::turn::Turn;
use hind_ha::input::Input;
use hind_ha::quorum::codec::encode_question;
use hind_ha::quorum::majority;
use hind_ha::quorum::voter::{Ask, Asker};
use hind_logging::catalogue::arbiters;
use hind_logging::line::Line;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::VOTE_TIMEOUT;
use super::voter_link::{Access, VoterLink};

const PERIOD: Duration = Duration::from_secs(2);

/// The voters to check, and what they have answered.
#[derive(Debug, Default)]
pub(super) struct StorageCheck {
    /// The configured witnesses; `None` if the brokers of the cluster vote.
    witnesses: Option<Vec<String>>,
    /// The voter set of the node's last request.
    pub last_asked: Mutex<Vec<String>>,
    /// The voters whose last answer was that they cannot store.
    pub failing: Mutex<BTreeSet<String>>,
}

impl StorageCheck {
    /// Starts the check, which runs until the broker ends.
    pub fn start(witnesses: Option<Vec<String>>, access: Access, turn: &Arc<Turn>) -> Arc<Self> {
        let check = Arc::new(Self {
            witnesses,
            ..Self::default()
        });
        tokio::spawn(Arc::clone(&check).run(access, Arc::downgrade(turn)));
        check
    }

    async fn run(self: Arc<Self>, access: Access, turn: Weak<Turn>) {
        let (mut voters, mut links, mut could_store) = (Vec::new(), Vec::new(), true);
        loop {
            sleep(PERIOD).await;
            let Some(current) = turn.upgrade().map(|turn| self.voters(&turn)) else {
                return;
            };
            if current != voters {
                voters = current;
                links = links_to(&voters, &access);
                self.failing.lock().retain(|it| voters.contains(it));
            }
            for (address, can_store) in ask_all(&mut links).await {
                self.note(&address, can_store);
            }
            let failing = self.failing.lock().len();
            let can_store = failing == 0 || voters.len() - failing >= majority(voters.len());
            if std::mem::replace(&mut could_store, can_store) != can_store
                && let Some(turn) = turn.upgrade()
            {
                turn.submit(Input::ArbiterStores(can_store));
            }
        }
    }

    /// A replica does not ask the cluster's voters, so the set that it has last asked may be outdated.
    fn voters(&self, turn: &Turn) -> Vec<String> {
        let pair = turn.snapshot.node().pair;
        match &self.witnesses {
            Some(witnesses) => witnesses.clone(),
            None if pair.is_some_and(|it| it.arbiter_answers.is_some()) => {
                self.last_asked.lock().clone()
            }
            None => Vec::new(),
        }
    }

    fn note(&self, address: &str, can_store: bool) {
        let is_news = match can_store {
            true => self.failing.lock().remove(address),
            false => self.failing.lock().insert(address.to_owned()),
        };
        let kind = self.witnesses.as_ref().map_or("voter", |_| "witness");
        if is_news && can_store {
            Line::server_info(format!("The {kind} {address} can store votes again")).log();
        } else if is_news {
            arbiters::VOTER_CANNOT_STORE.log(format!(
                "The {kind} {address} cannot store votes. Without a majority that can, the pair stops serving when one of \
                 its brokers stops. Check the disk of the {kind}; its log names the cause."
            ));
        }
    }
}

pub(super) fn links_to(voters: &[String], access: &Access) -> Vec<VoterLink> {
    let link = |index| VoterLink::new(index, voters, access);
    (0..voters.len()).map(link).collect()
}

/// The address of each voter that answers, and whether it can store.
pub(super) async fn ask_all(links: &mut Vec<VoterLink>) -> Vec<(String, bool)> {
    let mut asked = JoinSet::new();
    for mut link in links.drain(..) {
        asked.spawn(async move {
            let question = encode_question(1, Asker::STORAGE_CHECK, &Ask::Look);
            let reply = timeout(VOTE_TIMEOUT, link.ask(1, &question)).await;
            (link, reply.ok().flatten())
        });
    }
    let mut answers = Vec::new();
    for (link, reply) in asked.join_all().await {
        answers.extend(reply.map(|it| (link.address.clone(), it.done)));
        links.push(link);
    }
    answers
}
