// SPDX-License-Identifier: Apache-2.0
//! What happens when the link to a member stays down, and when an operator declares the member gone.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use hind_model::time::Instant;

use super::Cluster;
use super::member::{GRACE, MemberId};
use super::mqtt::ADDRESS;
use crate::settings::ClusteredSettings;

/// The longest that messages are kept for the non-durable queues of a member whose link is down.
pub(super) const TTL_MAX: Duration = Duration::from_secs(600);
/// Marks the message by which a Hind member passes on an operator's `forgetNode`, and holds the node id.
pub(super) const FORGOTTEN: &str = "_HIND_Forgotten";

impl Cluster {
    /// The link to a member is down, or has not been made yet.
    pub(crate) fn begin_outage(&mut self, id: MemberId, now: Instant) {
        if let Some(member) = self.members.get_mut(&id) {
            member.down_since = Some(now);
            self.outage_due = self.outage_due.into_iter().chain([now.after(GRACE)]).min();
        }
    }

    /// Marks members as overdue after [`GRACE`], and ends their non-durable queues after `connection-ttl`. Those have ended
    /// if the member is dead, and their messages would be stored without limit.
    pub(crate) fn expire_outages(&mut self, settings: &ClusteredSettings, now: Instant) {
        if self.outage_due.take_if(|due| *due <= now).is_none() {
            return;
        }
        let mut has_ended = false;
        for member in self.members.values_mut() {
            let Some(since) = member.down_since else {
                continue;
            };
            let connection = settings.cluster.connections.get(member.connection);
            let ttl = connection.map_or(GRACE, |it| it.connection_ttl.clamp(GRACE, TTL_MAX));
            member.is_overdue = since.after(GRACE) <= now;
            let next = since.after(if member.is_overdue { ttl } else { GRACE });
            if next <= now {
                (member.down_since, member.stopped) = (None, Some(member.generation));
                has_ended = true;
            } else {
                self.outage_due = self.outage_due.into_iter().chain([next]).min();
            }
        }
        if has_ended {
            self.begin_review(false);
        }
    }

    /// Whether a bridge to the node is connected.
    pub(crate) fn reaches_node(&self, node: &str) -> bool {
        self.members
            .values()
            .any(|it| it.is_connected && *it.node_id == *node)
    }

    /// Makes this node and the Hind members that it reaches forget a node.
    pub(crate) fn forget_everywhere(&mut self, node: Arc<str>) {
        let mut properties = PropertiesBuilder::default();
        properties.push(FORGOTTEN, Value::Text(&node));
        let message = Arc::new(Message {
            durable: false,
            properties: properties.finish(),
            ..Message::new(ADDRESS.into(), Kind::Bytes, Bytes::new())
        });
        let others = self
            .members
            .values()
            .filter(|it| it.is_connected && it.is_hind);
        self.outbox
            .extend(others.map(|it| (it.node_id.clone(), message.clone())));
        self.to_forget.push(node);
    }
}
