// SPDX-License-Identifier: Apache-2.0
//! Checks after every event that a mirror's target has each job of a worker either as its input or as its result.

use std::collections::BTreeSet;

use hind_engine::state::State;
use hind_model::site::mirror::{Action, MirrorEvent};

use super::Hosts;
use super::consumer::{Consumer, Duty};
use super::inspection::{self, Content, HELD};
use super::oracle::Failure::{Restore, SiteLoss, SiteOutage, SplitBrain};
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
        let (is_applying, has_diverged) = (
            is_applying(state),
            oracle.incidents.has(hosts.now, Event::Divergence),
        );
        self.0.retain(|&(uid, place)| {
            let (inputs, results) = (
                content(place),
                content(Place {
                    kind: Kind::Done,
                    ..place
                }),
            );
            let what = if !inputs.may_have(uid) {
                // A target that lags sees the input leave for another site before it sees the input return.
                let may_be_away = scenario.has(TwoWayFederation)
                    && scenario.addresses[place.address].has(QueueFederation);
                (!results.may_have(uid) && !may_be_away)
                    .then_some("is at the mirror's target neither as input nor as result")
            } else if !is_applying && inputs.uids.contains(&uid) && results.uids.contains(&uid) {
                let may_be_repeated = oracle.may_be_routed_again(scenario, uid, place)
                    || oracle
                        .incidents
                        .has_failed(0, &[SplitBrain, SiteOutage, SiteLoss, Restore]);
                (!may_be_repeated)
                    .then_some("is at the mirror's target both as input and as result")
            } else {
                return true;
            };
            if let Some(what) =
                what.filter(|_| !has_diverged && !oracle.has_failed_delivery(uid, place))
            {
                let violation = oracle.violation("jobs", uid, place, what);
                oracle.findings.push(Finding {
                    violation,
                    at: hosts.now,
                });
            }
            false
        });
    }
}

/// Whether the target has stored the end of a transaction, and has not applied all of it yet.
fn is_applying(state: &State) -> bool {
    let mut held = state
        .queues
        .named(HELD)
        .into_iter()
        .flat_map(|it| it.entries());
    held.any(|it| MirrorEvent::of(&it.1.message).is_some_and(|it| it.action == Action::Transaction))
}
