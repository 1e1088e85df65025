// SPDX-License-Identifier: Apache-2.0
//! A passive broker without an active peer reads the topology of any node that it reaches, and dials the brokers named there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_core::outgoing::{self, Options};
use hind_ha::input::Input;
use hind_model::command::Command;
use hind_model::outgoing::{Dial, OutgoingId, Report, Task, Timeouts};
use hind_model::protocol::Outbound;
use hind_model::security::user::Credentials;
use hind_model::topology::Member;
use hind_system::clock::Clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::Peers;
use super::links::Introduction;
use super::options::{Dials, PeerOptions};
use crate::runtime::turn::Turn;

/// How long the configured addresses get to lead to the peer, and the pause between two searches.
const PERIOD: Duration = Duration::from_secs(2);
/// The time limit for reading one topology.
const TIMEOUT: Duration = Duration::from_secs(3);
/// A topology has no end mark, so it counts as complete after this silence.
const SILENCE: Duration = Duration::from_millis(200);
/// The most nodes that are taken from one topology.
const MEMBERS_MAX: usize = 256;

/// Searches whenever the broker is passive and lacks its peer, until it ends. An empty broker has no `node_id`.
pub async fn search(
    peers: Arc<Peers>,
    turn: Arc<Turn>,
    core: Options,
    node_id: impl Fn() -> Option<Arc<str>>,
) {
    let Some(options) =
        (peers.options.as_ref()).filter(|it| !matches!(it.dials, Dials::Nobody | Dials::Only))
    else {
        return;
    };
    let is_alone = || *peers.is_passive.borrow() && !peers.links.any(Introduction::is_paired);
    let mut dialled: BTreeMap<Arc<str>, DropGuard> = BTreeMap::new();
    let mut is_passive = peers.is_passive.subscribe();
    for seed in options.dial.iter().cycle() {
        // The sender is part of `peers`.
        let _ = is_passive.wait_for(|it| *it).await;
        let was_alone = is_alone();
        sleep(PERIOD).await;
        if !was_alone || !is_alone() || peers.dialing.is_cancelled() {
            continue;
        }
        let mut members = BTreeMap::new();
        // What has arrived counts, however the connection ends.
        let _ = timeout(
            TIMEOUT,
            read_topology(&peers, options, &core, seed, &mut members),
        )
        .await;
        if members.is_empty() || !is_alone() {
            continue;
        }
        let members: Arc<[Member]> = members.into_values().collect();
        let wanted = candidates(&members, node_id().as_ref());
        let is_known = |it: &Arc<str>| {
            options.dial.iter().any(|seed| **seed == **it) || turn.pair_address.as_ref() == Some(it)
        };
        dialled.retain(|address, _| wanted.contains(address));
        for address in wanted.into_iter().filter(|it| !is_known(it)) {
            dialled.entry(address).or_insert_with_key(|address| {
                let lost = CancellationToken::new();
                peers.dial(address, lost.clone());
                lost.drop_guard()
            });
        }
        turn.submit(Input::ClusterSeen(members));
    }
}

/// The brokers of this node. An empty broker tries every active one, and the handshake decides.
fn candidates(members: &[Member], node_id: Option<&Arc<str>>) -> Vec<Arc<str>> {
    let own = members
        .iter()
        .filter(|it| node_id.is_none_or(|id| it.node_id == *id));
    let brokers = own.flat_map(|it| {
        it.active
            .iter()
            .chain(it.backup.iter().filter(|_| node_id.is_some()))
    });
    brokers.cloned().collect()
}

/// Logs in as a member does, but announces nothing. The other node may be Artemis.
async fn read_topology(
    peers: &Peers,
    options: &PeerOptions,
    core: &Options,
    address: &str,
    members: &mut BTreeMap<Arc<str>, Member>,
) -> Option<()> {
    let (dialer, parameters) = (peers.dialer(), Arc::clone(&core.reach));
    let credentials = Credentials {
        user: Some(options.greeting.user.clone()),
        password: Some(options.greeting.password.clone()),
    };
    let connect = || dialer.connect_member(address, &parameters);
    let mut dialled = dialer
        .connect_core(address, &credentials, connect)
        .await
        .ok()?;
    let dial = Dial {
        id: OutgoingId::Node(0),
        address: address.into(),
        parameters: Arc::clone(&parameters),
        credentials: dialled.credentials(credentials),
        timeouts: Timeouts {
            check_period: TIMEOUT,
            connection_ttl: None,
            call_timeout: TIMEOUT,
        },
        task: Task::Membership,
    };
    let clock = Clock::start();
    let (now, mut out, mut input) = (clock.now(), Outbound::default(), BytesMut::new());
    let mut machine = match dialled.is_proved {
        true => outgoing::connection(&dial, core, now, &mut out),
        false => outgoing::connection_with_login(&dial, core, now, &mut out),
    };
    while out.close.is_none() && members.len() < MEMBERS_MAX {
        while let Some(bytes) = out.bytes.pop() {
            dialled.socket.write_all(&bytes).await.ok()?;
        }
        dialled.socket.flush().await.ok()?;
        let patience = if members.is_empty() { TIMEOUT } else { SILENCE };
        let read = timeout(patience, dialled.socket.read_buf(&mut input)).await;
        read.ok()?.ok().filter(|it| *it > 0)?;
        machine.receive(clock.now(), &mut input, &mut out).ok()?;
        for command in out.commands.drain(..) {
            if let Command::Outgoing(_, report) = command
                && let Report::Topology(member) | Report::TopologyInGroup(member, _) = *report
                && member.active.is_some()
                && members.len() < MEMBERS_MAX
            {
                members.insert(Arc::clone(&member.node_id), member);
            }
        }
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_with_data_dials_its_own_node_and_an_empty_one_every_active_broker() {
        let member = |node: &str| Member {
            node_id: node.into(),
            active: Some(format!("{node}:1").into()),
            backup: Some(format!("{node}:2").into()),
            ..Member::default()
        };
        let found = |node: Option<&str>| {
            candidates(&[member("a"), member("b")], node.map(Arc::from).as_ref()).join(" ")
        };
        assert_eq!(
            [None, Some("b"), Some("c")].map(found),
            ["a:1 b:1", "b:1 b:2", ""]
        );
    }
}
