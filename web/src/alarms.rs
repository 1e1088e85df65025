// SPDX-License-Identifier: Apache-2.0
//! The alarms about bridges and other sites, for the health report, which must not wait for the node.

use std::sync::{Mutex, PoisonError};

use hind_model::json::Json;

use crate::bridges::BridgeState;
use crate::broker::Management;
use crate::broker_connections::{SiteState, count};

/// The most alarms of one kind.
const LISTED_MAX: usize = 100;

/// The members of the health report that list the alarms, as they were last sampled.
#[derive(Debug, Default)]
pub(crate) struct Alarms(Mutex<Vec<(&'static str, Json)>>);

impl Alarms {
    /// Asks the node. The reasons are left out, because the health report needs no login.
    pub async fn sample(&self, management: Management<'_>) {
        let bridges = BridgeState::all(management).await.unwrap_or_default();
        let sites = SiteState::all(management).await.unwrap_or_default();
        let members = [
            member("bridges", bridges.iter().filter_map(of_bridge)),
            member("brokerConnections", sites.iter().filter_map(of_site)),
        ];
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) =
            members.into_iter().flatten().collect();
    }

    /// The result of the last sample.
    pub fn latest(&self) -> Vec<(&'static str, Json)> {
        let members = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        members.clone()
    }
}

fn member(name: &str, alarms: impl Iterator<Item = Json>) -> Option<(&str, Json)> {
    let alarms = Vec::from_iter(alarms.take(LISTED_MAX));
    (!alarms.is_empty()).then_some((name, Json::List(alarms)))
}

fn of_bridge(bridge: &BridgeState) -> Option<Json> {
    Some(Json::object([
        ("cause", bridge.alarm()?.into()),
        ("bridge", bridge.text("name").into()),
        ("messagesWaiting", bridge.count("messagesWaiting").into()),
    ]))
}

fn of_site(site: &SiteState) -> Option<Json> {
    let members = [
        ("cause", site.alarm()?.into()),
        ("connection", site.text("name").into()),
        ("faultyLinks", site.faulty_links().into()),
    ];
    let lag = site.mirror().map(|it| {
        [
            ("lagMessages", count(it, "lagMessages").into()),
            ("lagSeconds", (count(it, "lagMillis") / 1_000).into()),
        ]
    });
    Some(Json::object(
        members.into_iter().chain(lag.into_iter().flatten()),
    ))
}
