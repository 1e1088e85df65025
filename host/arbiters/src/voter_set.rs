// SPDX-License-Identifier: Apache-2.0
//! Finds the brokers of the cluster that can vote on this pair, and reports them to the node.
//!
//! Each broker in the topology gets a read-only request. Artemis does not answer it, and so is never a voter.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_connections::runtime::turn::Turn;
use hind_connections::vote_server::brokers;
use hind_ha::identity::{BrokerId, NodeId};
use hind_ha::input::Input;
use hind_ha::peer::codec::Greeting;
use hind_ha::quorum::codec::encode_question;
use hind_ha::quorum::voter::{Ask, Asker};
use hind_model::topology::Topology;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::VOTE_TIMEOUT;
use super::voter_link::{Access, VoterLink};

/// The topology must be unchanged for this long, so that a cluster that is starting is not polled too early.
const SETTLED: Duration = Duration::from_secs(3);
/// How often the brokers are polled again: one may have left, or been replaced by one that votes.
const AGAIN: Duration = Duration::from_secs(10);

/// The options for finding voters among the brokers of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VoterSearch {
    /// `cluster-user` and `cluster-password`.
    pub member: Greeting,
    /// The least number of voters that the pair needs to use them; `None` disables voting.
    pub enough: Option<usize>,
}

/// Starts the search, which runs whenever this broker is active.
pub(super) fn start(enough: Option<usize>, access: Access, turn: &Arc<Turn>) {
    let topology = turn.watch_topology();
    tokio::spawn(search(enough, access, topology, Arc::downgrade(turn)));
}

async fn search(
    enough: Option<usize>,
    access: Access,
    mut topology: watch::Receiver<Option<Arc<Topology>>>,
    turn: Weak<Turn>,
) {
    loop {
        let serves = |it: &Option<Arc<Topology>>| it.as_ref().is_some_and(|it| it.is_here);
        let Ok(brokers) = topology.wait_for(serves).await.map(|it| brokers(&it)) else {
            return;
        };
        let Some(enough) = enough else {
            return report(&turn, None);
        };
        let is_new = |it: &Option<Arc<Topology>>| self::brokers(it) != brokers;
        if timeout(SETTLED, topology.wait_for(is_new)).await.is_ok() {
            continue;
        }
        let voters = ask(&brokers, &access).await;
        report(&turn, Some((voters, enough)));
        let _ = timeout(AGAIN, topology.wait_for(is_new)).await;
    }
}

/// The addresses that answer, sorted.
async fn ask(brokers: &BTreeSet<String>, access: &Access) -> Vec<String> {
    let anonymous = Asker {
        node: NodeId([0; 16]),
        broker: BrokerId([0; 16]),
        electorate: 0,
    };
    let question = encode_question(1, anonymous, &Ask::Look);
    let mut asked = JoinSet::new();
    let brokers = Vec::from_iter(brokers.iter().cloned());
    for (index, address) in brokers.iter().enumerate() {
        let (address, question) = (address.clone(), question.clone());
        let mut link = VoterLink::new(index, &brokers, access);
        let resolver = access.dialer.resolver().clone();
        asked.spawn(async move {
            resolver
                .resolve_some(std::slice::from_ref(&address), 1)
                .await;
            let reply = timeout(VOTE_TIMEOUT, link.ask(1, &question)).await;
            reply.ok().flatten().map(|_| address)
        });
    }
    let mut voters: Vec<_> = asked.join_all().await.into_iter().flatten().collect();
    voters.sort_unstable();
    voters
}

fn report(turn: &Weak<Turn>, voters: Option<(Vec<String>, usize)>) {
    if let Some(turn) = turn.upgrade() {
        turn.submit(Input::Voters(voters));
    }
}
