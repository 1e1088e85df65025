// SPDX-License-Identifier: Apache-2.0
//! Judges all copies at the end of a run, and counts the excuses that they need.

use std::collections::BTreeMap;

use super::case::{Case, Excuse};
use super::removals::Removals;
use super::{Event, Failure, Kind, Oracle, Visit, known};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::counters::Counters;
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::broker_xml::GROUPING_TIMEOUT;
use crate::simulator::swarm::scenario::Scenario;

/// A violation, with what tells whether it is a known fault.
#[derive(Clone, Debug)]
pub struct Finding {
    pub violation: Violation,
    pub at: u64,
}

struct Verdict<'a> {
    oracle: &'a Oracle,
    scenario: &'a Scenario,
    counters: &'a mut Counters,
    findings: Vec<Finding>,
    removals: Removals,
}

/// Returns the first violation that is no known fault, and counts the known ones. Losses show only if the queues were drained.
pub fn judge(
    oracle: &Oracle,
    scenario: &Scenario,
    drained_at: Option<u64>,
    counters: &mut Counters,
) -> Result<(), Violation> {
    let mut verdict = Verdict {
        oracle,
        scenario,
        counters,
        findings: oracle.findings.clone(),
        removals: Removals::default(),
    };
    let cases = Vec::from_iter(
        oracle
            .copies
            .keys()
            .filter_map(|it| Case::of(oracle, scenario, it.0, it.1)),
    );
    cases.iter().for_each(|it| verdict.check_deliveries(*it));
    verdict.check_order();
    verdict.check_groups();
    if let Some(end) = drained_at {
        cases
            .chunk_by(|a, b| (a.uid, a.place.address) == (b.uid, b.place.address))
            .for_each(|it| verdict.check_fates(it, end));
    }
    verdict.findings.sort_by_key(|it| it.at);
    for finding in verdict.findings {
        let Some(fault) = known::recognise(&finding, oracle, scenario) else {
            return Err(finding.violation);
        };
        counters
            .known
            .entry(fault.name)
            .or_insert((1, scenario.seed, finding.violation));
    }
    Ok(())
}

fn finding(case: Case<'_>, at: u64, check: &'static str, what: &str) -> Finding {
    let mut violation = case.oracle.violation(check, case.uid, case.place, what);
    violation.what += &case.story(at);
    Finding { violation, at }
}

impl<'a> Verdict<'a> {
    fn report(&mut self, case: Case<'_>, at: u64, check: &'static str, what: &str) {
        self.findings.push(finding(case, at, check, what));
    }

    /// Counts an excuse. Returns whether there is one.
    fn accept(&mut self, excuse: Option<Excuse>) -> bool {
        excuse.inspect(|it| self.counters.hit(it)).is_some()
    }

    fn check_deliveries(&mut self, case: Case<'_>) {
        let deliveries = &case.copy.deliveries;
        for (number, delivery) in deliveries.iter().enumerate() {
            if self.oracle.outlived_at.is_some_and(|it| it <= delivery.at) {
                self.report(case, delivery.at, "retention", "has outlived its age limit");
                continue;
            }
            if let Err((check, what)) = case.check_delivery(number) {
                self.report(case, delivery.at, check, &what);
            }
            let visit = case.visit(delivery);
            let may_move = || {
                case.address.features.any(&[Redistribution, Retry])
                    || case.is_linked()
                    || matches!(case.place.kind, Kind::Session | Kind::Shared | Kind::Stream)
                    || case.excuse_overtaking(delivery.at).is_some()
            };
            // A second copy also shows as a redelivery from another node or with another id.
            let first = deliveries[..number].iter().find(|it| {
                let earlier = case.visit(it);
                it.consumed_at
                    .is_some_and(|at| at <= delivery.at || delivery.consumed_at.is_some())
                    || (earlier.node != visit.node
                        || earlier.shows_ids && visit.shows_ids && it.tag != delivery.tag)
                        && !may_move()
            });
            if let Some(first) = first.filter(|_| !case.place.kind.is_side())
                && !self.accept(case.excuse_repetition(first.at, delivery.at))
            {
                self.report(case, delivery.at, "duplicates", "arrived twice");
            }
        }
    }

    /// Checks that each copy of a message at one address has had one fate. A side queue does not tell which queue has given it up.
    fn check_fates(&mut self, cases: &[Case<'_>], end: u64) {
        let sides = || {
            cases
                .iter()
                .filter(|it| it.place.kind.is_side())
                .flat_map(|it| &it.copy.deliveries)
        };
        let acknowledged = || sides().filter(|it| it.is_acknowledged);
        // Workers and operators take only from the first queue.
        let of_first = acknowledged()
            .filter(|it| matches!(cases[0].visit(it).place.kind, Kind::Moved | Kind::Done))
            .count();
        let mut substitutes = acknowledged().count() - of_first;
        let has_substitute = substitutes > 0;
        let mut surplus = sides().filter(|it| it.consumed_at.is_some()).count();
        let mut missing = Vec::new();
        for &case in cases.iter().filter(|it| !it.place.kind.is_side()) {
            // A worker's acknowledgement counts by its result.
            let mut own = case
                .copy
                .deliveries
                .iter()
                .filter(|it| !case.visit(it).is_worker);
            if case.place.kind != Kind::Stream && !own.clone().any(|it| it.consumed_at.is_some()) {
                surplus = surplus.saturating_sub(1);
            }
            // Each node of the remote cluster has a collecting queue for that subscription.
            if case.place.kind == Kind::FarWild && self.scenario.has(RemoteCluster) {
                surplus = surplus.saturating_sub(1);
            }
            self.counters
                .add("check.promises_kept", case.is_owed().into());
            // The subscriptions of the remote site can share one queue at the main site.
            let is_replaced =
                case.is_first() && of_first > 0 || case.place.kind.is_far() && has_substitute;
            if case.is_owed() && !is_replaced && !own.any(|it| it.is_acknowledged) {
                missing.push((case, case.excuse_loss(end), case.causes()));
            }
        }
        // The substitutes go first to the copies whose loss nothing else could explain.
        let is_known = |case: Case<'_>| {
            known::recognise(
                &finding(case, end, "no_loss", ""),
                self.oracle,
                self.scenario,
            )
            .is_some()
        };
        missing.sort_by_cached_key(|(case, excuse, causes)| {
            (excuse.is_some(), !causes.is_empty(), is_known(*case))
        });
        for (case, excuse, causes) in missing {
            if case.place.kind != Kind::Stream && substitutes > 0 {
                substitutes -= 1;
                continue;
            }
            let excuse = excuse.or_else(|| self.removals.explain(&causes));
            if !self.accept(excuse) {
                self.report(
                    case,
                    case.copy.missed_at.unwrap_or(end),
                    "no_loss",
                    "is lost",
                );
            }
        }
        let mut queues = cases
            .iter()
            .filter(|it| !it.place.kind.is_side() && it.place.kind != Kind::Stream);
        // A restored node has its side queue again, which a scale-down had given to another node.
        let is_restored = [Failure::Restore, Failure::ScaleDown]
            .iter()
            .all(|it| cases[0].has_suffered(&[*it], end));
        // The table's row for a split brain also holds for a side queue, whenever the message has left its own queue.
        let is_split = || {
            let mut sides = cases.iter().filter(|it| it.place.kind.is_side());
            sides.any(|it| {
                it.consumed_at() <= end && it.has_suffered(&[Failure::SplitBrain], it.consumed_at())
            })
        };
        if surplus > 0
            && !self.accept(
                queues
                    .find_map(|it| {
                        it.excuse_repetition(it.consumed_at(), end)
                            .or_else(|| it.excuse_second_expiry(end))
                    })
                    .or(is_restored.then_some("excuse.repeated.restore"))
                    .or_else(|| is_split().then_some("excuse.repeated.split_brain")),
            )
        {
            let case = cases.iter().find(|it| it.is_linked()).unwrap_or(&cases[0]);
            self.report(
                *case,
                end,
                "duplicates",
                "was given up more often than it was queued",
            );
        }
    }

    /// Each delivery with its visit and its time.
    fn arrivals(&self) -> impl Iterator<Item = (Case<'a>, usize, u64)> + use<'a> {
        let (oracle, scenario) = (self.oracle, self.scenario);
        oracle.arrivals.iter().filter_map(move |&(uid, visit)| {
            let case = Case::of(oracle, scenario, uid, oracle.visits[visit].place)?;
            Some((
                case,
                visit,
                case.copy.deliveries.iter().find(|it| it.visit == visit)?.at,
            ))
        })
    }

    /// Checks that each node has first delivered the messages of each producer in order.
    fn check_order(&mut self) {
        let (mut last, mut seen) = (BTreeMap::new(), std::collections::BTreeSet::new());
        for (case, visit, at) in self
            .arrivals()
            .filter(|it| seen.insert((it.0.uid, it.0.place)))
        {
            let node = self.oracle.visits[visit].node;
            let before = case
                .sequence()
                .and_then(|it| last.insert((case.place, node, it), case.uid));
            if let Some(before) = before.filter(|it| *it > case.uid)
                && !self.accept(case.excuse_overtaking(at).or_else(|| {
                    let later = Case::of(self.oracle, self.scenario, before, case.place)?;
                    (later.excuse_redistribution(at)).or(case.excuse_return(later, at))
                }))
            {
                self.report(
                    case,
                    at,
                    "order",
                    &format!("arrived on node {node} after message {before}"),
                );
            }
        }
    }

    /// When the broker has closed a consumer at the latest. It first ends a worker's send that waits for the grouping handler.
    fn latest_close(&self, visit: &Visit) -> u64 {
        match visit.is_worker && self.scenario.has(GroupingHandler) {
            true => visit.until.saturating_add(GROUPING_TIMEOUT * MILLISECOND),
            false => visit.until,
        }
    }

    /// Checks that a group or an exclusive queue keeps its consumer while that stays, and that a grouping handler keeps a group on one node.
    fn check_groups(&mut self) {
        let (mut owners, mut nodes, visits) =
            (BTreeMap::new(), BTreeMap::new(), &self.oracle.visits);
        for (case, number, at) in self.arrivals().filter(|it| it.0.is_first()) {
            let (visit, is_exclusive, group) = (
                &visits[number],
                case.address.has(Exclusive),
                case.sent.message.group,
            );
            // The owner can be a federation's consumer, whose filter leaves a message to any other consumer.
            let may_be_rejected = case.address.has(QueueFederation)
                && !self.scenario.is_remote(visit.node)
                && case.has_undergone(RemoteFilter, at);
            if (is_exclusive || group.is_some()) && !may_be_rejected {
                self.counters.hit("check.groups");
                let key = (case.place, visit.machine, group.filter(|_| !is_exclusive));
                let before = owners.get(&key).copied();
                let owner = owners.entry(key).or_insert(number);
                // A message that the owner does not select goes to another consumer.
                let Visit { until, colour, .. } = visits[*owner];
                let is_selected = colour.is_none_or(|it| Some(it) == case.sent.message.colour);
                // An owner that leaves in the same instant may still have had the group.
                if until < at || until == at && is_selected || case.has_undergone(Recreate, at) {
                    *owner = number;
                }
                if *owner != number && is_selected {
                    self.report(
                        case,
                        at,
                        "groups",
                        "went to another consumer than the previous message",
                    );
                }
                // A consumer that does not select the message may own the group, although none of its messages has arrived yet.
                // A federation's consumer has the selector of the remote one.
                let may_own = |it: &Visit| {
                    let is_federated = case.address.has(QueueFederation)
                        && self.scenario.is_remote(it.node)
                        && !self.scenario.is_remote(visit.node);
                    it.place == visit.place
                        && (it.machine == visit.machine || is_federated)
                        && (it.from..=self.latest_close(it)).contains(&at)
                        && it
                            .colour
                            .is_some_and(|it| Some(it) != case.sent.message.colour)
                };
                if before != Some(*owner) && visits.iter().any(may_own) {
                    owners.remove(&key);
                }
            }
            // A retry, and a commit that is finished after a restart, cannot wait for the handler. A message that the group's queue does not
            // take goes to another.
            let is_assigned = self.scenario.has(GroupingHandler)
                && group.is_some()
                && !case.sent.is_late
                && !case.is_linked()
                && !case.is_retried_through_divert(at)
                && !case
                    .address
                    .features
                    .any(&[AutoCreate, Filter, Disable, Drop, Recreate, Retry]);
            let has_moved = || {
                self.oracle.incidents.during(0, at).any(|it| {
                    matches!(it.event, Event::Failure(_))
                        && !it.is(&[Failure::LinkLoss, Failure::Restart])
                })
            };
            if is_assigned
                && nodes
                    .insert((case.place, group), visit.node)
                    .is_some_and(|it| it != visit.node)
                && !has_moved()
            {
                self.report(case, at, "groups", "arrived on another node than its group");
            }
        }
    }
}
