// SPDX-License-Identifier: Apache-2.0
//! `explainBroker`: all that needs attention. Every queue and address gets a quick look, and the most severe a full one.

use std::sync::Arc;

use hind_model::finding::{Cause, Class};
use hind_model::id::{AddressId, QueueId};
use hind_model::ordered::OrderedMap;

use super::report::{Culprit, Finding, Report, Severity};
use super::wording::excerpt;
use super::{
    QUICK_UNITS, Scene, Subject, clients, forwarding, history, listeners, mirrors, permissions,
    producers, sites, throttling, waiting,
};
use crate::cluster::outbound::is_announced;
use crate::settings::store_and_forward::is_store_and_forward;

/// The most findings that are listed.
pub(super) const LISTED_MAX: usize = 100;

/// A survey in progress.
#[derive(Debug)]
pub(super) struct Survey {
    /// The last queue or address that has had its quick look; `None` when all have.
    last: Option<Item>,
    /// The most severe of those with a finding.
    suspects: OrderedMap<(Severity, Item), ()>,
    /// By broker connection. Its queues are not listed themselves.
    backlogs: OrderedMap<Arc<str>, sites::Backlog>,
    report: Report,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Item {
    Queue(QueueId),
    Address(AddressId),
}

impl Survey {
    pub fn new() -> Self {
        Self {
            last: Some(Item::Queue(QueueId(0))),
            suspects: OrderedMap::new(),
            backlogs: OrderedMap::new(),
            report: Report::default(),
        }
    }

    /// Does one turn's work. Returns its units and, at the end, the report.
    pub fn step(&mut self, of: Scene<'_>) -> (u64, Option<Report>) {
        let mut units = 0;
        while units < of.store.work().budget() {
            if let Some(last) = self.last {
                units += QUICK_UNITS;
                self.last = last.next(of);
                if let Some(item) = self.last {
                    self.triage(of, item);
                }
            } else if let Some(((.., item), ())) = self.suspects.pop_first() {
                let queue = match item {
                    Item::Queue(id) => of.store.queue(id),
                    Item::Address(_) => None,
                };
                units += QUICK_UNITS + of.units(queue);
                self.report.findings.extend(item.finding(of));
            } else {
                let mut report = std::mem::take(&mut self.report);
                producers::check_replica(of.management.backup, &mut report);
                producers::check_disk(of, None, &mut report);
                permissions::check_recent(of, &mut report);
                clients::check_broker(of, &mut report);
                listeners::check(of, &mut report);
                throttling::check_broker(of, &mut report);
                forwarding::check_credentials(of, &mut report);
                sites::check_connections(of, &self.backlogs, &mut report);
                history::check_auto_deletions(of, &mut report);
                mirrors::check_differences(of, None, &mut report);
                waiting::check_forgotten_branch(of, &mut report);
                super::configuration::check_broker(of, &mut report);
                return (units + of.units(None), Some(report));
            }
        }
        (units, None)
    }

    fn triage(&mut self, of: Scene<'_>, item: Item) {
        let Some(finding) = item.finding(of.quick()) else {
            return;
        };
        if let Some(Culprit::Connection(name)) = finding.culprit {
            let mut backlog = self.backlogs.get(&name).copied().unwrap_or_default();
            backlog.queues += 1;
            backlog.messages += finding.messages.unwrap_or(0);
            self.backlogs.insert(name, backlog);
            return;
        }
        self.suspects.insert((finding.severity(), item), ());
        if self.suspects.len() > LISTED_MAX {
            self.suspects.pop_last();
            self.report.omitted += 1;
        }
    }
}

impl Item {
    fn next(self, of: Scene<'_>) -> Option<Self> {
        let state = of.store.state();
        let address = |after| {
            Some(Self::Address(
                state.addresses().next_after(after)?.record.id,
            ))
        };
        match self {
            Self::Queue(id) => {
                let next = state.queues().next_after(id).map(|it| Self::Queue(it.id()));
                next.or_else(|| address(AddressId(0)))
            }
            Self::Address(id) => address(id),
        }
    }

    /// The first of its findings that needs attention.
    fn finding(self, of: Scene<'_>) -> Option<Finding> {
        let (state, mut report) = (of.store.state(), Report::default());
        let (queue, address) = match self {
            Self::Queue(id) => {
                let subject = of.subject(state.queues().get(id)?)?;
                subject.check(&mut report);
                if subject.holds_by_design() {
                    report.findings.retain(|it| it.cause != Cause::NoConsumer);
                }
                (Some(subject.queue.name()), subject.address)
            }
            Self::Address(id) => {
                let address = state.addresses().get(id)?;
                of.check_address(address, &mut report);
                (None, address)
            }
        };
        let findings = report.findings.into_iter();
        let findings = findings.filter(|it| !matches!(it.class(), Class::Broker | Class::Routine));
        let name = |it: &str| (it.len() <= NAME_MAX).then(|| it.to_owned());
        let mut finding = findings.min_by_key(|it| it.cause)?;
        // Queues that wait for one cluster bridge are ordered by their own backlogs.
        finding
            .culprit
            .take_if(|it| matches!(it, Culprit::Bridge(_)));
        finding.queue = queue.and_then(|it| name(it));
        if let Self::Queue(id) = self {
            finding.messages = Some(state.message_count(id));
        }
        finding.address = name(&address.record.name);
        if let (Some(long), None) = (queue, &finding.queue) {
            finding.text = format!("Queue {}: {}", excerpt(long), finding.text);
        }
        Some(finding)
    }
}

/// A longer name is shortened, and is part of the finding's text.
const NAME_MAX: usize = 1_024;

impl Subject<'_> {
    /// Whether the queue is meant to hold messages without a consumer.
    pub(super) fn holds_by_design(&self) -> bool {
        let (settings, queue) = (self.store.settings(), self.queue);
        let is_own = queue.is_internal() || !is_announced(settings, queue.address_name());
        queue.options().non_destructive
            || is_own && !is_store_and_forward(settings, queue.name())
            || queue.ready_len() == 0 && queue.waiting().all.messages == self.messages
    }
}
