// SPDX-License-Identifier: Apache-2.0
//! The state of the Core bridges and cluster bridges, for `/metrics`, the health report and the console.

use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Row};

use crate::broker::Management;

/// One bridge.
#[derive(Clone, Debug)]
pub(crate) struct BridgeState {
    /// The name of its cluster connection; `None` for a Core bridge.
    pub cluster_connection: Option<String>,
    members: Json,
}

impl BridgeState {
    /// The bridges that the caller may view.
    pub async fn all(management: Management<'_>) -> Result<Vec<Self>, Fault> {
        let mut all = Vec::new();
        for (kind, attribute) in [
            (Kind::Bridge, "State"),
            (Kind::ClusterConnection, "BridgeStates"),
        ] {
            let visit = |mut row: Row| match row.values.pop() {
                Some(Json::List(bridges)) => all.extend(bridges.into_iter().map(|members| Self {
                    cluster_connection: Some(row.name.to_string()),
                    members,
                })),
                Some(members @ Json::Object(_)) => all.push(Self {
                    cluster_connection: None,
                    members,
                }),
                _ => {}
            };
            management.for_each(kind, &[attribute], visit).await?;
        }
        Ok(all)
    }

    /// `name`, `queue`, `nodeID`, `state`, `forwardingAddress`, `connectedTo`, `lastError` or `refusal`; empty if it has none.
    pub fn text(&self, name: &str) -> &str {
        self.members
            .get(name)
            .and_then(Json::as_text)
            .unwrap_or_default()
    }

    /// `messagesWaiting`, `messagesSent` or `messagesAcknowledged`; 1 or 0 for `blocked` and `refused`.
    pub fn count(&self, name: &str) -> u64 {
        match self.members.get(name) {
            Some(Json::Flag(flag)) => u64::from(*flag),
            Some(Json::Number(number)) => (*number).try_into().unwrap_or(0),
            _ => 0,
        }
    }

    /// Whether it is connected and not paused. It may still be blocked or refused.
    pub fn is_up(&self) -> bool {
        self.text("state") == "connected"
    }

    /// `blocked`, `refused`, or else its `state`.
    pub fn condition(&self) -> &str {
        let mut troubles = ["blocked", "refused"].into_iter();
        let trouble = troubles.find(|it| self.count(it) > 0);
        trouble.unwrap_or_else(|| self.text("state"))
    }

    /// The cause of its alarm, if it fails to forward although no operator has stopped or paused it.
    pub fn alarm(&self) -> Option<&'static str> {
        let has_messages = self.count("messagesWaiting") > 0;
        match self.condition() {
            "blocked" => Some("bridge-blocked"),
            // A passive broker refuses the cluster bridge to its node, which matters only when messages wait.
            "refused" if has_messages || self.cluster_connection.is_none() => {
                Some("bridge-refused")
            }
            "given up" => Some("bridge-stopped"),
            "connecting" | "node unknown" if has_messages => Some("bridge-disconnected"),
            _ => None,
        }
    }
}

#[cfg(test)]
impl BridgeState {
    /// A bridge with these members, in JSON.
    pub fn parse(cluster_connection: Option<&str>, members: &str) -> Self {
        Self {
            cluster_connection: cluster_connection.map(str::to_owned),
            members: Json::parse(members).expect("JSON"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bridge_raises_an_alarm_unless_it_forwards_has_nothing_to_do_or_was_stopped() {
        for (cluster, members, expected) in [
            (None, r#"{"state":"connected","messagesWaiting":9}"#, None),
            (
                None,
                r#"{"state":"connected","blocked":true}"#,
                Some("bridge-blocked"),
            ),
            (
                None,
                r#"{"state":"connected","refused":true}"#,
                Some("bridge-refused"),
            ),
            (Some("c"), r#"{"state":"connecting","refused":true}"#, None),
            (None, r#"{"state":"connecting"}"#, None),
            (
                None,
                r#"{"state":"connecting","messagesWaiting":1}"#,
                Some("bridge-disconnected"),
            ),
            (None, r#"{"state":"given up"}"#, Some("bridge-stopped")),
            (None, r#"{"state":"stopped","messagesWaiting":9}"#, None),
        ] {
            let bridge = BridgeState::parse(cluster, members);
            assert_eq!(bridge.alarm(), expected, "{members}");
        }
    }
}
