// SPDX-License-Identifier: Apache-2.0
//! A membership connection: logs in as a member of the cluster, announces this node and reports the topology.

use std::sync::Arc;
use std::time::Duration;

use hind_model::event::Event;
use hind_model::outgoing::Report;
use hind_model::protocol::Close;
use hind_model::security::user::Credentials;
use hind_model::topology::{ScaleDownGroups, Topology};

use super::link::{Context, Job, JobResult, failed};
use crate::client::Incoming;
use crate::cluster::{announcement_in_group, node_from_topology, scale_down_group};

/// How long the active broker of a Hind pair may be silent. Its backup has taken over by then if it is dead, and the node
/// dials the backup only when this link has ended. An Artemis broker may pause for longer, and keeps the connection TTL.
const PAIR_SILENCE_MAX: Duration = Duration::from_secs(5);

/// The job of [`Task::Membership`](hind_model::outgoing::Task::Membership).
#[derive(Debug)]
pub(super) struct Membership {
    reach: Arc<[(String, String)]>,
    /// This node's topology, until it has been announced.
    unannounced: Option<Arc<Topology>>,
    groups: ScaleDownGroups,
    /// The event number of the last announcement.
    announced: Option<i64>,
    /// The other broker's update about its own node, until it has accepted the login.
    other: Option<Report>,
    is_member: bool,
}

impl Membership {
    pub fn start(
        credentials: &Credentials,
        reach: Arc<[(String, String)]>,
        cx: &mut Context<'_>,
    ) -> Self {
        let out = &mut cx.out.bytes;
        cx.client.cluster_login(credentials, cx.now.monotonic, out);
        Self {
            reach,
            unannounced: None,
            groups: Arc::default(),
            announced: None,
            other: None,
            is_member: false,
        }
    }

    fn group_of(&self, topology: &Topology) -> Option<&str> {
        self.groups.get(&topology.node_id).map(|it| &**it)
    }
}

impl Job for Membership {
    fn incoming(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> JobResult {
        match incoming {
            // Reported before the login too: a passive broker names the active one, and closes.
            Incoming::Topology(update) => {
                let group = scale_down_group(&update);
                let node = node_from_topology(*update);
                let is_own = cx.client.hind_node_id() == Some(&*node.node_id);
                if is_own && node.backup.is_some() {
                    cx.client.limit_silence(PAIR_SILENCE_MAX);
                }
                let report = match group {
                    Some(group) => Report::TopologyInGroup(node, group),
                    None => Report::Topology(node),
                };
                if is_own && !self.is_member {
                    self.other = Some(report.clone());
                }
                cx.report(report);
            }
            Incoming::ClusterLogin(true) => {
                self.is_member = true;
                let node_id = cx.client.hind_node_id().map(Arc::from);
                let is_hind = node_id.is_some();
                cx.report(Report::Established { node_id, is_hind });
                // Only now can the node tell that this update is first-hand.
                if let Some(report) = self.other.take() {
                    cx.report(report);
                }
            }
            Incoming::ClusterLogin(false) => {
                let reason = "wrong cluster credentials";
                cx.report(Report::LoginRefused(reason.to_owned()));
                return Err(failed(reason));
            }
            Incoming::Disconnect(departure) => {
                let scale_down_to = departure.scale_down_target().map(Arc::from);
                cx.report(Report::Leaving { scale_down_to });
                return Err(Close::Orderly);
            }
            _ => {}
        }
        Ok(())
    }

    fn event(&mut self, event: Event, _: &mut Context<'_>) -> JobResult {
        match event {
            Event::Topology(topology) => self.unannounced = Some(topology),
            Event::ScaleDownGroups(groups) => self.groups = groups,
            _ => {}
        }
        Ok(())
    }

    fn proceed(&mut self, cx: &mut Context<'_>) -> JobResult {
        if self.is_member
            && let Some(topology) = self.unannounced.take()
            && self.announced != Some(topology.event)
            && let Some(packet) =
                announcement_in_group(&topology, self.group_of(&topology), &self.reach)
        {
            self.announced = Some(topology.event);
            cx.client.send_to_cluster(&packet, &mut cx.out.bytes);
        }
        Ok(())
    }
}
