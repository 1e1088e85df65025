// SPDX-License-Identifier: Apache-2.0
//! Tells the oracle what an operator can see: the brokers' logs, the results of operations, and the messages on queues.

use std::collections::{BTreeMap, BTreeSet};

use hind_engine::notice::Notice;
use hind_engine::notice::bridge::BridgeEvent;
use hind_engine::notice::history::HistoryEvent;
use hind_engine::notice::scale_down::ScaleDownEvent;
use hind_model::id::Ticket;
use hind_model::json::Json;

use super::Hosts;
use super::inspection::{self, Content};
use super::oracle::{Event, Failure, Kind, Listing, Oracle, Place};
use super::scenario::Site;
use super::tracker::Tracker;
use crate::simulator::feature::Feature;
use crate::simulator::hosts::{Logged, is_forwarding};

#[derive(Debug, Default)]
pub struct Monitor {
    /// The operations that end with their answer, each with the number of its incident.
    pub operations: BTreeMap<Ticket, usize>,
    /// The machines whose acceptors are open.
    serving: BTreeSet<usize>,
    /// The nodes whose scale-down has begun, and has logged no end.
    scaling_down: BTreeSet<usize>,
    merges: u64,
    tracker: Tracker,
    /// A node has logged that the target of a scale-down takes no message until the operator enables a queue.
    pub awaits_enabled_queue: bool,
}

impl Monitor {
    pub fn read_log(&mut self, hosts: &mut Hosts, oracle: &mut Oracle) {
        let (now, incidents) = (hosts.now, &mut oracle.incidents);
        let (tracker, whereabouts) = (&mut self.tracker, &mut oracle.whereabouts);
        while let Some((machine, logged)) = hosts.log.pop_front() {
            let node_of = |machine: usize| hosts.machines[machine].broker.node;
            let node = node_of(machine);
            match logged {
                // Nothing that a copy does excuses anything.
                _ if hosts.machines[machine].is_copy() => {}
                Logged::LinkEnded(other) if hosts.machines[other].is_copy() => {}
                Logged::Serves => {
                    if self
                        .serving
                        .iter()
                        .any(|it| *it != machine && node_of(*it) == node)
                    {
                        // Under other policies, the old broker has stopped answering.
                        let is_split = node == 0 && hosts.layout.scenario.has(Feature::SplitBrain);
                        incidents.begin(
                            now,
                            node,
                            Event::Failure(if is_split {
                                Failure::SplitBrain
                            } else {
                                Failure::Restart
                            }),
                        );
                    }
                    self.serving.insert(machine);
                    incidents.end(now, |it| it.node == node && it.is(&[Failure::Restart]));
                }
                Logged::StopsServing => {
                    self.serving.remove(&machine);
                    incidents.begin(now, node, Event::Failure(Failure::Restart));
                }
                // The nodes of the main site come first, so the later node tells what kind of link it was.
                Logged::LinkEnded(other) => {
                    incidents
                        .begin(
                            now,
                            node.max(node_of(other)),
                            Event::Failure(Failure::LinkLoss),
                        )
                        .until = now
                }
                Logged::Notice(Notice::ScaleDown(ScaleDownEvent::Began)) => {
                    if !self.scaling_down.insert(node) {
                        incidents.begin(now, node, Event::ResumedScaleDown).until = now;
                    }
                    incidents.begin(now, node, Event::Failure(Failure::ScaleDown));
                }
                Logged::Notice(Notice::ScaleDown(
                    ScaleDownEvent::Done { .. } | ScaleDownEvent::HistoriesKept { .. },
                )) => _ = self.scaling_down.remove(&node),
                Logged::Notice(Notice::ScaleDown(ScaleDownEvent::Failed { .. })) => {
                    self.scaling_down.remove(&node);
                    incidents.begin(now, node, Event::FailedScaleDown).until = now
                }
                Logged::Notice(Notice::ScaleDown(ScaleDownEvent::RedirectDelayed {
                    reason,
                    ..
                })) => self.awaits_enabled_queue |= reason.contains("is disabled"),
                Logged::Notice(Notice::Bridge(
                    _,
                    BridgeEvent::Lost {
                        is_orderly: false, ..
                    },
                )) => incidents.begin(now, node, Event::BrokenLink).until = now,
                Logged::Notice(Notice::History(event))
                    if matches!(*event, HistoryEvent::Damaged { .. })
                        && hosts.machines_with_data(node).len() == 1 =>
                {
                    incidents.begin(now, node, Event::DamagedHistory).until = now
                }
                Logged::Notice(_) => {}
                Logged::QueueChanged(view) => tracker.update(machine, &view, hosts, whereabouts),
                Logged::QueueDeleted(id) => tracker.close(machine, Some(id), now, whereabouts),
                Logged::QueuesClosed => tracker.close(machine, None, now, whereabouts),
            }
        }
    }

    /// The brokers have settled. A merge shows that two brokers have served without each other, even if not at once.
    pub fn settle(&mut self, hosts: &Hosts, oracle: &mut Oracle) {
        self.awaits_enabled_queue = false;
        let merges = hosts.counters.get("cluster.merged");
        if std::mem::replace(&mut self.merges, merges) < merges
            && hosts.layout.scenario.has(Feature::SplitBrain)
        {
            let split = oracle
                .incidents
                .begin(hosts.now, 0, Event::Failure(Failure::SplitBrain));
            split.from = split.settled;
        }
        oracle.incidents.settle(hosts.now);
        note_second_sessions(hosts, oracle);
        note_collected(hosts, oracle);
        oracle.list(
            hosts.now,
            &listings(hosts, hosts.layout.scenario.serving),
            true,
        );
    }

    pub fn answered(
        &mut self,
        ticket: Ticket,
        result: Option<&Json>,
        hosts: &Hosts,
        oracle: &mut Oracle,
    ) {
        if let Some((number, result)) = self.operations.remove(&ticket).zip(result) {
            let incident = &mut oracle.incidents.all[number];
            (incident.until, incident.count) =
                (hosts.now, result.as_number().map(i64::cast_unsigned));
        }
    }
}

fn note_second_sessions(hosts: &Hosts, oracle: &mut Oracle) {
    let scenario = &hosts.layout.scenario;
    for address in &scenario.addresses {
        let (client, nodes) = (address.part("device"), scenario.nodes_of(scenario.serving));
        let states = nodes.filter_map(|it| inspection::state(hosts, it));
        let sessions = states.filter_map(|it| it.client_sessions.of_client(&client));
        if sessions.count() > 1 {
            let (address, kind) = (address.number, Kind::Session);
            let event = Event::TwoSessions(Place { address, kind });
            oracle.incidents.begin(hosts.now, 0, event);
        }
    }
}

/// Notes the messages that the serving site still keeps for the remote site's subscriptions. A link whose end only the remote site has
/// noticed holds its unconfirmed messages while the brokers count as settled.
fn note_collected(hosts: &Hosts, oracle: &mut Oracle) {
    let scenario = &hosts.layout.scenario;
    let nodes = scenario.nodes_of(scenario.serving);
    for state in nodes.filter_map(|it| inspection::state(hosts, it)) {
        let queues = state.queues.iter();
        for queue in queues.filter(|it| it.name().starts_with("federat")) {
            let is_named = |address: String| queue.name().contains(&format!(".{address}."));
            let mut addresses = scenario.addresses.iter();
            if let Some(address) =
                addresses.find(|it| is_named(it.name()) || is_named(it.wildcard()))
            {
                let uids = Content::of(state, queue.name()).uids;
                oracle.collected(hosts.now, address.number, &uids);
            }
        }
    }
}

/// The queues of a site, and those of the remote site.
pub fn listings(hosts: &Hosts, site: Site) -> Vec<Listing> {
    let scenario = &hosts.layout.scenario;
    let places = scenario
        .addresses
        .iter()
        .flat_map(|it| Place::all_of(it, scenario));
    let nodes = scenario
        .nodes_of(site)
        .chain(scenario.nodes_of(Site::Remote));
    places
        .flat_map(|place| {
            nodes.clone().filter_map(move |node| {
                let content = Content::of(
                    inspection::state(hosts, node)?,
                    &place.any_queue(node, scenario)?,
                );
                Some(Listing {
                    place,
                    node,
                    is_remote: scenario.is_remote(node),
                    is_partial: content.is_partial(),
                    uids: content.uids,
                })
            })
        })
        .collect()
}

/// Updates [`Oracle::on_middle_node`]. Call it after every event, because that node may be down when its site is lost.
pub fn list_middle_node(hosts: &Hosts, oracle: &mut Oracle) {
    const MIDDLE: usize = 1;
    let scenario = &hosts.layout.scenario;
    if scenario.has(Feature::NodeChain)
        && scenario.has(Feature::SyncMirror)
        && !oracle.incidents.has_failed(0, &[Failure::SiteLoss])
        && let Some(state) = inspection::state(hosts, MIDDLE)
    {
        let queues = state.queues.iter().filter(|it| is_forwarding(it.name()));
        let contents = Vec::from_iter(queues.map(|it| Content::of(state, it.name())));
        // The pages can have any recent message of another node.
        let since = oracle.incidents.settled_before(hosts.now);
        let has_pages = contents.iter().any(Content::is_partial);
        let paged = (oracle.sent.iter())
            .filter(|it| has_pages && it.node != MIDDLE && it.at >= since)
            .map(|it| it.message.uid);
        let listed = contents.into_iter().flat_map(|it| it.uids);
        oracle.on_middle_node = listed.chain(paged).collect();
    }
}
