// SPDX-License-Identifier: Apache-2.0
//! The alarms about bridges and other sites, and the counts of findings, for the health report, which must not wait for the node.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use hind_model::finding::HostFindings;
use hind_model::json::Json;

use crate::bridges::BridgeState;
use crate::broker::Management;
use crate::broker_connections::{SiteState, count};
use crate::finding_counts::FindingCounts;

/// The most alarms of one kind.
const LISTED_MAX: usize = 100;
/// Counting the findings visits every queue and connection. The next count waits this many times as long as one has taken.
const PAUSE_FACTOR: u32 = 500;
/// The limit of that pause.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// The members of the health report that list the alarms, as they were last sampled.
#[derive(Debug, Default)]
pub(crate) struct Alarms(Mutex<Sample>);

#[derive(Clone, Debug, Default)]
struct Sample {
    members: Vec<(&'static str, Json)>,
    findings: FindingCounts,
    next_count: Option<Instant>,
}

impl Alarms {
    /// Asks the node. The reasons are left out, because the health report needs no login.
    pub async fn sample(&self, management: Management<'_>) {
        let bridges = BridgeState::all(management).await.unwrap_or_default();
        let sites = SiteState::all(management).await.unwrap_or_default();
        let members = [
            member("bridges", bridges.iter().filter_map(of_bridge)),
            member("brokerConnections", sites.iter().filter_map(of_site)),
        ];
        let began = Instant::now();
        let is_due = self.lock().next_count.is_none_or(|it| it <= began);
        if is_due {
            let findings = FindingCounts::ask(management).await;
            let mut sample = self.lock();
            sample.findings = findings;
            sample.next_count = Some(began + (began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX));
        }
        self.lock().members = members.into_iter().flatten().collect();
    }

    /// The result of the last sample, with the present findings of the host.
    pub fn latest(&self, host: &HostFindings) -> Vec<(&'static str, Json)> {
        let Sample {
            mut members,
            findings,
            ..
        } = self.lock().clone();
        let count = |(cause, count): (&str, u64)| {
            Json::object([("cause", cause.into()), ("count", count.into())])
        };
        members.extend(member("findings", findings.with(host).map(count)));
        members
    }

    fn lock(&self) -> MutexGuard<'_, Sample> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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
