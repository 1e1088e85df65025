// SPDX-License-Identifier: Apache-2.0
//! Checks after every event that a mirror's target has each job of a worker, as its input or as its result.

use std::collections::BTreeSet;

use super::Hosts;
use super::consumer::{Consumer, Duty};
use super::inspection::{self, Content};
use super::oracle::{Event, Finding, Kind, Oracle, Place};
use super::scenario::Site;
use crate::simulator::feature::Feature::*;

/// The jobs that a worker has committed, and whose input the target still has.
#[derive(Debug, Default)]
pub struct Jobs(BTreeSet<(usize, Place)>);

impl Jobs {
    pub fn check(&mut self, hosts: &Hosts, consumers: &[Consumer], oracle: &mut Oracle) {
        let scenario = &hosts.layout.scenario;
        // In a cluster, the result can be on its way to another node.
        if !scenario.has(Workers)
            || !scenario.has(Mirror)
            || scenario.has(Cluster)
            || scenario.serving != Site::Main
        {
            return;
        }
        let target = scenario.nodes_of(Site::Standby).start;
        let Some(state) = inspection::state(hosts, target) else {
            return self.0.clear();
        };
        let content =
            |place: Place| Content::of(state, &place.queue(target, scenario).unwrap_or_default());
        let of_workers = consumers.iter().filter(|it| {
            it.place.kind == Kind::First
                && it.node == 0
                && scenario.addresses[it.place.address].has(Workers)
        });
        if of_workers.clone().any(|it| it.duty != Duty::Roam) {
            return self.0.clear();
        }
        let committed = of_workers.flat_map(|it| it.unconfirmed().map(|uid| (uid, it.place)));
        self.0
            .extend(committed.filter(|(uid, place)| content(*place).uids.contains(uid)));
        for (uid, place) in self
            .0
            .extract_if(.., |(uid, place)| !content(*place).may_have(*uid))
        {
            let has_diverged = oracle.incidents.has(hosts.now, Event::Divergence);
            if !content(Place {
                kind: Kind::Done,
                ..place
            })
            .may_have(uid)
                && !has_diverged
                && !oracle.has_failed_delivery(uid, place)
            {
                let violation = oracle.violation(
                    "jobs",
                    uid,
                    place,
                    "is at the mirror's target neither as input nor as result",
                );
                oracle.findings.push(Finding {
                    violation,
                    at: hosts.now,
                    copy: Some((uid, place)),
                });
            }
        }
    }
}
