// SPDX-License-Identifier: Apache-2.0
//! `explainBroker`: all that needs attention. Every queue and address gets a quick look, and the most severe a full one.

use std::sync::Arc;

use hind_model::finding::{Cause, Class};
use hind_model::id::{AddressId, QueueId};
use hind_model::ordered::OrderedMap;

use super::census::Census;
use super::report::{Culprit, Finding, Report, Severity};
use super::wording::{counted, excerpt};
use super::{
    EXAMINED_QUICKLY, QUICK_UNITS, Scene, Subject, clients, forwarding, history, host, leaks,
    listeners, mirrors, permissions, producers, sites, throttling, waiting,
};
use crate::cluster::outbound::is_announced;
use crate::queue::Queue;
use crate::settings::store_and_forward::is_store_and_forward;

/// The most findings that are listed.
pub(super) const LISTED_MAX: usize = 100;

/// A survey in progress.
#[derive(Debug)]
pub(super) struct Survey {
    /// The last queue or address that has had its quick look; `None` when all have.
    last: Option<Item>,
    /// The most severe of those with a finding.
    suspects: OrderedMap<(Severity, Item), Cause>,
    /// The addresses and queues that have had replies for a requester that is gone. The first is listed.
    former_reply_queues: u64,
    /// The queues without a finding that have messages, and more consumers than a quick look examines.
    crowded_queues: u64,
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
            former_reply_queues: 0,
            crowded_queues: 0,
            backlogs: OrderedMap::new(),
            report: Report::default(),
        }
    }

    /// Does one turn's work. Returns its units and, at the end, the report.
    pub fn step(&mut self, of: Scene<'_>, census: &mut Census) -> (u64, Option<Report>) {
        let mut units = 0;
        while units < of.store.work().budget() {
            if let Some(last) = self.last {
                units += QUICK_UNITS;
                self.last = last.next(of);
                if let Some(item) = self.last {
                    self.triage(of, item);
                }
            } else if let Some(((.., item), _)) = self.suspects.pop_first() {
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
                clients::check_broker(of, census, &mut report);
                leaks::check(of, census, &mut report);
                listeners::check(of, &mut report);
                throttling::check_broker(of, &mut report);
                forwarding::check_credentials(of, &mut report);
                sites::check_connections(of, &self.backlogs, &mut report);
                history::check_auto_deletions(of, &mut report);
                mirrors::check_differences(of, None, &mut report);
                waiting::check_forgotten_branch(of, &mut report);
                super::configuration::check_broker(of, &mut report);
                forwarding::check_subscribing_bridges(of, &mut report);
                mirrors::check_sources(of, &mut report);
                mirrors::check_standby_site(of, &mut report);
                self.note_limits(&mut report);
                host::check(of, &mut report);
                return (units + of.units(None), Some(report));
            }
        }
        (units, None)
    }

    fn triage(&mut self, of: Scene<'_>, item: Item) {
        let Some(finding) = item.finding(of.quick()) else {
            let is_crowded = |it: &Queue| it.consumers().len() > EXAMINED_QUICKLY && !it.is_empty();
            self.crowded_queues += u64::from(
                matches!(item, Item::Queue(id) if of.store.queue(id).is_some_and(is_crowded)),
            );
            return;
        };
        if let Some(Culprit::Connection(name)) = finding.culprit {
            let mut backlog = self.backlogs.get(&name).copied().unwrap_or_default();
            backlog.queues += 1;
            backlog.messages += finding.messages.unwrap_or(0);
            self.backlogs.insert(name, backlog);
            return;
        }
        if finding.culprit == Some(Culprit::FormerReplyQueues) {
            self.former_reply_queues += 1;
            if self.former_reply_queues > 1 {
                return;
            }
        }
        self.suspects
            .insert((finding.severity(), item), finding.cause);
        if self.suspects.len() > LISTED_MAX
            && let Some((_, cause)) = self.suspects.pop_last()
        {
            self.report.omit(cause);
        }
    }

    /// Says what the list does not show.
    fn note_limits(&self, report: &mut Report) {
        let first = report
            .findings
            .iter_mut()
            .find(|it| it.culprit == Some(Culprit::FormerReplyQueues));
        if let Some(first) = first.filter(|_| self.former_reply_queues > 1) {
            first.text += &format!(
                " {} had such replies.",
                counted(self.former_reply_queues - 1, "further name")
            );
        }
        if self.crowded_queues > 0 {
            report.notes.push(format!(
                "Only the first {EXAMINED_QUICKLY} consumers were examined on {} with messages. `hind why QUEUE` examines more.",
                counted(self.crowded_queues, "queue")
            ));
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
