// SPDX-License-Identifier: Apache-2.0
//! The state of the Core bridges and cluster bridges, for `/metrics` and the console.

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

    /// `name`, `queue`, `nodeID`, `state`, `connectedTo` or `lastError`; empty if it has none.
    pub fn text(&self, name: &str) -> &str {
        self.members
            .get(name)
            .and_then(Json::as_text)
            .unwrap_or_default()
    }

    /// `messagesWaiting`, `messagesSent` or `messagesAcknowledged`.
    pub fn count(&self, name: &str) -> u64 {
        let number = self.members.get(name).and_then(Json::as_number);
        number.and_then(|it| it.try_into().ok()).unwrap_or(0)
    }

    /// Whether it forwards.
    pub fn is_up(&self) -> bool {
        self.text("state") == "connected"
    }
}
