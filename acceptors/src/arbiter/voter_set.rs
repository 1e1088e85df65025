// SPDX-License-Identifier: Apache-2.0
//! Finds out which brokers of the cluster would vote on this pair, and tells its node.
//!
//! Whoever is in the topology is asked something that changes nothing. A broker of Artemis does not answer that: it votes on
//! nothing that could be relied on.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_ha::arbiter::codec::encode_question;
use hind_ha::arbiter::voter::{Ask, Asker};
use hind_ha::identity::{BrokerId, NodeId};
use hind_ha::input::Input;
use hind_ha::peer::codec::Greeting;
use hind_model::topology::Topology;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::PATIENCE;
use super::voters::Way;
use crate::connector::dialer::Dialer;
use crate::runtime::turn::Turn;

/// A cluster that is being started is not asked before nobody new has come for so long.
const SETTLED: Duration = Duration::from_secs(3);
/// When they are asked again: one may have gone, or come back as a broker that votes.
const AGAIN: Duration = Duration::from_secs(10);

/// Finds the brokers of the cluster that can vote on this pair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VoterSearch {
    /// `cluster-user` and `cluster-password`.
    pub member: Greeting,
    /// So many have to answer, or nobody votes; `None`: nobody is to.
    pub enough: Option<usize>,
}

/// Looks for them from now on, whenever this broker serves.
pub(super) fn look(options: VoterSearch, dialer: Dialer, turn: &Arc<Turn>) {
    let topology = turn.topology_news();
    tokio::spawn(keep_looking(
        options,
        dialer,
        topology,
        Arc::downgrade(turn),
    ));
}

async fn keep_looking(
    options: VoterSearch,
    dialer: Dialer,
    mut topology: watch::Receiver<Option<Arc<Topology>>>,
    turn: Weak<Turn>,
) {
    loop {
        let serves = |it: &Option<Arc<Topology>>| it.as_ref().is_some_and(|it| it.is_here);
        let Ok(brokers) = topology.wait_for(serves).await.map(|it| brokers(&it)) else {
            return;
        };
        let Some(enough) = options.enough else {
            return tell(&turn, None);
        };
        let is_new = |it: &Option<Arc<Topology>>| self::brokers(it) != brokers;
        if timeout(SETTLED, topology.wait_for(is_new)).await.is_ok() {
            continue;
        }
        let voters = ask(&brokers, &options.member, &dialer).await;
        tell(&turn, Some((voters, enough)));
        let _ = timeout(AGAIN, topology.wait_for(is_new)).await;
    }
}

/// Where the brokers of the cluster are, those of this pair included.
fn brokers(topology: &Option<Arc<Topology>>) -> BTreeSet<String> {
    let Some(topology) = topology else {
        return BTreeSet::new();
    };
    let members = topology.members.iter();
    let others = members.flat_map(|member| [&member.active, &member.backup]);
    let all = others.chain([&topology.active, &topology.backup]);
    all.flatten().map(|address| address.to_string()).collect()
}

/// Who answers, in order.
async fn ask(brokers: &BTreeSet<String>, member: &Greeting, dialer: &Dialer) -> Vec<String> {
    let nobody = Asker {
        node: NodeId([0; 16]),
        broker: BrokerId([0; 16]),
        electorate: 0,
    };
    let question = encode_question(1, nobody, &Ask::Look);
    let mut asked = JoinSet::new();
    for address in brokers {
        let (address, question) = (address.clone(), question.clone());
        let mut way = Way::new(0, &address, member, dialer);
        let resolver = dialer.resolver().clone();
        asked.spawn(async move {
            resolver
                .resolve_some(std::slice::from_ref(&address), 1)
                .await;
            let reply = timeout(PATIENCE, way.ask(1, &question)).await;
            reply.ok().flatten().map(|_| address)
        });
    }
    let mut voters: Vec<_> = asked.join_all().await.into_iter().flatten().collect();
    voters.sort_unstable();
    voters
}

fn tell(turn: &Weak<Turn>, voters: Option<(Vec<String>, usize)>) {
    if let Some(turn) = turn.upgrade() {
        turn.submit(Input::Voters(voters));
    }
}
