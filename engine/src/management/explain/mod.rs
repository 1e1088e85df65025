// SPDX-License-Identifier: Apache-2.0
//! `explainQueue` and `explainBroker`: why messages do not reach their consumers. See `docs/guides/why.md`.
//!
//! One queue is explained in one turn: each check examines a bounded number of messages, consumers and transactions. A
//! [`survey`] of all queues takes several, and an [`inquiry`] adds the answers of the other nodes.

mod census;
mod client_wording;
mod clients;
mod configuration;
mod consumers;
mod dead_letters;
mod forwarding;
pub(super) mod history;
mod holders;
mod host;
mod inquiry;
mod leaks;
mod listeners;
mod mirrors;
pub(super) mod missing;
pub(super) mod permissions;
pub(super) mod policies;
mod producers;
mod purposes;
mod report;
mod sharing;
pub(super) mod similar;
mod sites;
mod streams;
mod survey;
mod throttling;
mod waiting;
pub(super) mod wording;

use std::ops::Deref;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::finding::{Cause, Class};
use hind_model::json::Json;
use hind_model::time::Instant;

use super::client_events::kept_name;
use super::facts::Backup;
use super::handler::{Handler, operation};
use super::operation::{Arguments, Call, Look};
use super::query::Availability;
use crate::address::registry::Address;
use crate::age::millis_between;
use crate::cluster::binding::RemoteBinding;
use crate::queue::Queue;
use crate::wall_time::WallTime;
use inquiry::Question;
use report::Report;
use wording::{Shell, quoted};

pub(super) use inquiry::{Inquiry, Questions};

/// The name of the operation.
pub(super) const NAME: &str = "explainQueue";

pub(super) const OPERATIONS: &[Handler<()>] = &[
    // The queue may be named by its FQQN.
    operation(NAME, |call, (), with| {
        let user = with.text(1).filter(|it| !it.is_empty()).map(Arc::from);
        Ok(call.inquire(Question::Queue(with.name(0)?, user)))
    }),
    operation("explainClient", |call, (), with| {
        let [client_id, user] = [0, 1].map(|it| kept_name(&with.text(it)?.into()));
        Ok(call.inquire(Question::Client(clients::Wanted { client_id, user })))
    }),
    operation("explainBroker", |call, (), _| {
        Ok(call.inquire(Question::Broker))
    }),
    operation("countFindings", |call, (), _| {
        Ok(call.inquire(Question::Counts))
    }),
];

/// The most consumers, connections, queues or operations that one check examines.
pub(super) const EXAMINED_MAX: usize = 10_000;
/// The same for a quick look, which every queue of a list gets.
const EXAMINED_QUICKLY: usize = 64;
/// The units of work of a quick look.
pub(super) const QUICK_UNITS: u64 = 24;
/// A consumer or transaction counts as stuck after this many ms without progress. A busy consumer is usually out of credit.
const STUCK_AFTER: u64 = 2_000;

/// The broker's state as the checks read it.
#[derive(Clone, Copy)]
pub(super) struct Scene<'a> {
    look: Look<'a, ()>,
    shell: Shell<'a>,
    /// The time, in ms since 1970.
    wall: WallTime,
    /// The checks examine little, and search nothing beyond the queue.
    is_quick: bool,
}

/// The queue in question.
#[derive(Clone, Copy)]
struct Subject<'a> {
    scene: Scene<'a>,
    queue: &'a Queue,
    address: &'a Address,
    /// The queue's messages, including paged ones.
    messages: u64,
}

impl<'a> Deref for Scene<'a> {
    type Target = Look<'a, ()>;

    fn deref(&self) -> &Self::Target {
        &self.look
    }
}

impl<'a> Deref for Subject<'a> {
    type Target = Scene<'a>;

    fn deref(&self) -> &Self::Target {
        &self.scene
    }
}

impl<'a> Scene<'a> {
    pub(super) fn new(look: Look<'a, ()>) -> Self {
        Self {
            look,
            shell: Shell::default(),
            wall: WallTime::of(look.now),
            is_quick: false,
        }
    }

    fn quick(self) -> Self {
        let is_quick = true;
        Self { is_quick, ..self }
    }

    fn examined_max(&self) -> usize {
        match self.is_quick {
            true => EXAMINED_QUICKLY,
            false => EXAMINED_MAX,
        }
    }

    /// The ms since a moment of this run.
    fn age(&self, at: Instant) -> u64 {
        millis_between(at, self.now.monotonic)
    }

    fn subject(self, queue: &'a Queue) -> Option<Subject<'a>> {
        Some(Subject {
            scene: self,
            queue,
            address: self.store.address(queue.address_id())?,
            messages: self.store.message_count(queue.id()),
        })
    }

    fn queues_of(&self, address: &'a Address) -> impl Iterator<Item = &'a Queue> + use<'a> {
        let (ids, queues) = (address.queues.iter(), self.store.queues());
        let ids = ids.take(self.examined_max());
        ids.filter_map(move |id| queues.get(*id))
    }

    /// The queues of this name on other nodes.
    fn remote_queues(&self, name: &'a str) -> impl Iterator<Item = &'a RemoteBinding> + use<'a> {
        let bindings = self.router.cluster.bindings.named_with(name);
        let bindings = bindings.take(EXAMINED_MAX);
        bindings.filter(move |it| it.announced.queue_name() == name)
    }

    /// What this node knows about the queue or address of this name.
    fn explain(self, asked: &'a str, user: Option<&str>) -> Report {
        let (state, (address, part)) = (self.store.state(), split_fqqn(asked));
        let queue = state.queues().named(asked);
        let queue = queue.or_else(|| state.queues().qualified(asked));
        let mut report = Report::about(asked);
        if let Some(of) = queue.and_then(|it| self.subject(it)) {
            report.counts = Some((of.messages, of.queue.consumers().len()));
            of.check(&mut report);
            self.check_address(of.address, &mut report);
            producers::check_disk(self, Some(of.address), &mut report);
            mirrors::check_differences(self, Some(of.queue.name()), &mut report);
            permissions::check(of, user, &mut report);
            throttling::check_address(self, &of.address.record.name, &mut report);
            forwarding::check_credentials(self, &mut report);
            forwarding::check_in_transit(self, &of.address.record.name, &mut report);
            policies::note(of, &mut report);
            sharing::note(of, &mut report);
            clients::check_queue(of, &mut report);
            consumers::offer_purge(of, &mut report);
        } else {
            let remote = Vec::from_iter(self.remote_queues(part.unwrap_or(asked)));
            let address = remote.first().map_or(address, |it| &it.announced.address);
            let explained = remote
                .is_empty()
                .then(|| missing::explain_address(self, asked, &mut report));
            if matches!(explained, Some(None)) {
                missing::report(self, asked, &mut report);
            }
            let address = explained.flatten().map_or(address, |it| &it.record.name);
            forwarding::check_in_transit(self, address, &mut report);
            if remote.iter().any(|it| !it.consumers.is_empty()) {
                similar::check_messages(self, address, false, &mut report);
            }
            if let Some(address) = state.addresses().named(address) {
                self.check_address(address, &mut report);
            } else {
                streams::check(self, address, &mut report);
            }
            permissions::check_missing(self, asked, user, &mut report);
            throttling::check_address(self, address, &mut report);
        }
        history::check_auto_deleted(self, part.unwrap_or(asked), &mut report);
        producers::check_replica(self.management.backup, &mut report);
        report
    }

    /// What keeps messages from all queues of an address.
    fn check_address(self, address: &'a Address, report: &mut Report) {
        producers::check_address(self, address, report);
        mirrors::check_sync(self, address, report);
        history::check_address(self, address, report);
        streams::check(self, &address.record.name, report);
    }

    /// An upper bound of the work of one explanation, so that a turn runs few.
    fn units(&self, queue: Option<&Queue>) -> u64 {
        let remote = self.router.cluster.members.values();
        let names = self.store.queues().count() + self.store.addresses().len();
        let names = names + remote.map(|it| it.bindings).sum::<usize>();
        let examined = self.clients.client_count() + names + queue.map_or(0, Queue::len);
        let examined = examined + self.management.client_events.count();
        let consumers = queue.map_or(0, |it| it.consumers().len());
        (examined.min(EXAMINED_MAX) + consumers.min(EXAMINED_MAX)) as u64
    }
}

impl<'a> Subject<'a> {
    /// What concerns this queue alone.
    fn check(self, report: &mut Report) {
        similar::check(self, report);
        consumers::check(self, report);
        sites::check_incoming(self, report);
        waiting::check(self, report);
        holders::check_absent(self, report);
        producers::check(self, report);
        history::check(self, report);
    }

    /// The queues of the address, including this one.
    fn siblings(&self) -> impl Iterator<Item = &'a Queue> + use<'a> {
        self.queues_of(self.address)
    }

    /// The queue as a management resource.
    fn resource(&self) -> String {
        format!("queue.{}", self.queue.name())
    }
}

/// A queue's state in one word: `blocked`, `dropping`, `stuck`, `paging`, `flowing` or `idle`.
pub(super) fn state_of(look: Look<'_, Queue>) -> &'static str {
    let Some(of) = Scene::new(look.on(&())).quick().subject(look.at) else {
        return "idle";
    };
    let mut report = Report::default();
    producers::check(of, &mut report);
    producers::check_address(of.scene, of.address, &mut report);
    producers::check_disk(of.scene, Some(of.address), &mut report);
    producers::check_replica(of.management.backup, &mut report);
    if report.has_class(Class::Broker) || report.has_class(Class::Blocked) {
        return if producers::only_drops(of, &report) {
            "dropping"
        } else {
            "blocked"
        };
    }
    if of.messages > 0 {
        consumers::check(of, &mut report);
        waiting::check(of, &mut report);
    }
    let is_abandoned = report.has(Cause::NoConsumer) && !report.has(Cause::SessionOffline);
    let rates = of.management.rates.of(of.queue).unwrap_or_default();
    if report.has_class(Class::Stuck) || is_abandoned && !of.holds_by_design() {
        "stuck"
    } else if of.address.paging.active && of.messages > 0 {
        "paging"
    } else if rates.iter().any(|it| *it > 0.0) || of.is_flowing() {
        "flowing"
    } else {
        "idle"
    }
}

impl Call<'_, '_> {
    /// The result of `explainQueue` on a broker that does not serve.
    pub(super) fn explain_inactive(&self, parameters: &[Json], state: &Availability) -> Json {
        let asked = Arguments(parameters).text(0).unwrap_or_default();
        let mut report = Report::about(asked);
        let topology = self.management.topology().filter(|it| !it.is_here);
        let role = match self.management.backup {
            Backup::Spare => "a spare backup",
            _ => "passive",
        };
        match (state, topology.and_then(|it| it.active.as_ref())) {
            (Availability::Suspended, _) => report.add(
                Cause::Suspended,
                "This broker has suspended all client traffic: its lease has expired, or it is handing over to its peer.",
                "Check its connections to its peer and its arbiter; its log names the one that is missing.",
            ),
            (_, Some(active)) => report.add(
                Cause::Standby,
                format!("This broker is {role} and serves no clients. The active broker is {active}."),
                format!(
                    "hind why --url {} -- {}",
                    quoted(&format!("tcp://{active}")),
                    quoted(asked)
                ),
            ),
            (_, None) => report.add(
                Cause::Standby,
                "This broker serves no clients: it is starting, stopping or passive, and knows of no active broker.",
                "Start its peer, or see what it waits for in its log and with `hind activation list` in its instance.",
            ),
        }
        report.to_json().to_string().into()
    }
}
