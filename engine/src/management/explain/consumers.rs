// SPDX-License-Identifier: Apache-2.0
//! Why the ready messages of a queue reach no consumer.

use hind_model::address::routing_type::RoutingType;
use hind_model::client_session::SessionExpiry;
use hind_model::finding::Cause;
use hind_model::id::ConnectionId;

use super::purposes::{self, Purpose};
use super::report::Report;
use super::wording::{counted, duration, excerpt};
use super::{STUCK_AFTER, Subject, clients, forwarding, holders, listeners, mirrors, sites};
use crate::age::millis_between;
use crate::keys::ConsumerKey;
use crate::queue::consumer::Consumer;
use crate::queue::{Entry, Queue};

/// The ready messages that are examined, from the head of the queue.
pub(super) const HEAD: usize = 100;

/// What keeps one message from being delivered.
enum Obstacle<'a> {
    /// No consumer accepts it.
    Selector,
    /// The consumers that want it lack the role that it requires; this is one of them.
    Role(ConsumerKey, &'a Consumer),
    /// Every consumer that may have it is stuck; this is one of them.
    Stuck(ConsumerKey, &'a Consumer),
    /// The exclusive consumer is stuck or does not accept it, and there are others.
    Exclusive(ConsumerKey, &'a Consumer),
    /// The consumer of this group is stuck, and there are others.
    Group(String, ConsumerKey, &'a Consumer),
}

pub(super) fn check(of: Subject<'_>, report: &mut Report) {
    paused(of, report);
    if mirrors::check_other_site(of, report)
        || forwarding::check_bridges(of, report)
        || sites::check_outgoing(of, report)
        || mirrors::check_stalled(of, report)
    {
        return;
    }
    if of.queue.consumers().is_empty() && !forwarding::check_remote_consumers(of, report) {
        holders::check_offline(of, report);
        no_consumer(of, report);
    }
    dispatch_delay(of, report);
    if !of.queue.consumers().is_empty() && !of.queue.is_suspended() {
        ready_messages(of, report);
    }
}

fn paused(of: Subject<'_>, report: &mut Report) {
    let queue = of.queue;
    if queue.record().paused || queue.pauses().queue {
        let text = "The queue is paused: it accepts messages and delivers none.";
        report.add(
            Cause::Paused,
            text,
            of.shell.named("queue resume", queue.name()),
        );
    }
    if of.address.is_paused() {
        let text = format!(
            "Its address {} is paused: no queue there delivers.",
            *queue.address_name()
        );
        let resource = format!("address.{}", *queue.address_name());
        report.add(
            Cause::Paused,
            text,
            of.shell.manage(&resource, "resume", &[]),
        );
    }
}

fn no_consumer(of: Subject<'_>, report: &mut Report) {
    let queue = of.queue;
    if queue.options().max_consumers == Some(0) {
        let remedy = of.shell.named("queue update", queue.name()) + " --max-consumers -1";
        report.add(
            Cause::MaxConsumers,
            "The queue refuses all consumers: max-consumers is 0.",
            remedy,
        );
    }
    if of.messages == 0 {
        return;
    }
    let mut others = of.siblings().filter(|it| it.routing() != queue.routing());
    if let Some(other) = others.find(|it| !it.consumers().is_empty()) {
        let text = format!(
            "The queue is {}, and consumers of its address use the {} queue {}.",
            queue.routing(),
            other.routing(),
            other.name()
        );
        let remedy = format!(
            "Let the consumers name this queue as {}::{}, or use the same routing type as the producers.",
            *queue.address_name(),
            queue.name()
        );
        report.add(Cause::WrongRoutingType, text, remedy);
    }
    purposes::check_unconsumed(of, report);
}

/// Offers to delete the messages of a queue without consumers, if all checks have found no other cause.
pub(super) fn offer_purge(of: Subject<'_>, report: &mut Report) {
    if let [only] = &mut report.findings[..]
        && only.cause == Cause::NoConsumer
        && !may_have_consumer(of)
    {
        let command = |it| of.shell.named(it, of.queue.name());
        only.remedy += &match of.purpose() {
            Purpose::Subscription => format!(
                " If it is gone for good, delete the subscription with `{}`.",
                command("queue delete")
            ),
            Purpose::FormerReplies => format!(
                " If these are not needed, delete the queue with `{}`.",
                command("queue delete")
            ),
            Purpose::Work => format!(
                " If there is none any more, delete the messages with `{}`.",
                command("queue purge")
            ),
            _ => return,
        };
    }
}

/// Whether a queue without consumers may have one elsewhere, so that its messages must not be deleted. In a cluster, a node
/// that cannot be reached may have one.
fn may_have_consumer(of: Subject<'_>) -> bool {
    let is_consumed_anycast =
        |it: &Queue| it.routing() == RoutingType::Anycast && !it.consumers().is_empty();
    clients::may_keep_consumer_away(of)
        || listeners::has_outage(of.scene)
        || of.management.backup.is_awaited()
        || !of.queue.has_no_consumers()
        || !of.router.cluster.members.is_empty()
        || mirrors::reaches_other_site(of)
        || of.siblings().any(is_consumed_anycast)
}

fn dispatch_delay(of: Subject<'_>, report: &mut Report) {
    let queue = of.queue;
    if !queue.pauses().dispatch_delay || of.messages == 0 {
        return;
    }
    let (present, needed) = (
        queue.consumers().len(),
        queue.options().consumers_before_dispatch,
    );
    if present < needed as usize && needed > 1 {
        let until = match queue.dispatch_delay_end() {
            Some(at) => format!(", or in {}", duration(millis_between(of.now.monotonic, at))),
            None => String::new(),
        };
        let text = format!(
            "The queue has {}. It starts to deliver when it has {needed} (consumers-before-dispatch){until}.",
            counted(present, "consumer")
        );
        let remedy = of
            .shell
            .update(queue.name(), "consumers-before-dispatch", 0.into());
        report.add(Cause::ConsumersBeforeDispatch, text, remedy);
    } else if let Some((key, _, held)) = of.holder(|_| true) {
        let text = format!(
            "Delivery waits until all messages are acknowledged (group-rebalance-pause-dispatch). The consumer on {} holds {}.",
            of.connection(key.0),
            counted(held, "message")
        );
        report.add(Cause::GroupRebalance, text, of.release(key.0));
    }
}

/// Reports each kind of obstacle once, for the first message that meets it.
fn ready_messages(of: Subject<'_>, report: &mut Report) {
    let mut budget = of.examined_max();
    let mut seen = Vec::new();
    for entry in of.queue.ready_entries().take(HEAD.min(budget)) {
        if let Some(obstacle) = of.obstacle(entry, &mut budget)
            && !seen.contains(&std::mem::discriminant(&obstacle))
        {
            seen.push(std::mem::discriminant(&obstacle));
            describe(of, entry, obstacle, report);
        }
        if budget == 0 {
            break;
        }
    }
    let is_cut = budget == 0
        || of.queue.ready_len() > HEAD && of.consumers().any(|(_, it)| it.selector.is_some());
    if seen.is_empty() && is_cut && !of.is_quick {
        let note = format!(
            "At most the first {HEAD} ready messages were compared with the consumers. A later one may match no selector."
        );
        report.notes.push(note);
    }
    if seen.is_empty() {
        holders::check_connected(of, report);
    }
}

fn describe(of: Subject<'_>, entry: &Entry, obstacle: Obstacle<'_>, report: &mut Report) {
    match obstacle {
        Obstacle::Selector => selector_mismatch(of, entry, report),
        Obstacle::Role(key, consumer) => missing_role(of, entry, key, consumer, report),
        Obstacle::Stuck(key, consumer) => {
            let text = format!(
                "No consumer can take the next message. The consumer on {} {}.",
                of.connection(key.0),
                of.state(consumer)
            );
            match (
                consumer.stopped,
                of.held_by(consumer) == 0 && !consumer.stalled,
            ) {
                (true, _) => {
                    let remedy = "Call Connection.start() in the consuming application.";
                    report.add(Cause::ConsumerStopped, text, remedy);
                }
                (false, true) => {
                    let remedy = "Let the application call receive(), or grant link credit, or add a consumer.";
                    report.add(Cause::NoCredit, text, remedy);
                }
                (false, false) => report.add(Cause::NoCredit, text, of.release(key.0)),
            }
        }
        Obstacle::Exclusive(key, consumer) => {
            let text = format!(
                "All messages go to the exclusive consumer on {}, which {}. When it closes, another takes over.",
                of.connection(key.0),
                of.state(consumer)
            );
            report.add(Cause::ExclusivePinned, text, of.release(key.0));
        }
        Obstacle::Group(group, key, consumer) => {
            let text = format!(
                "The group {} is pinned to the consumer on {}, which {}. After a reset, another consumer may process the \
                 group out of order.",
                excerpt(&group),
                of.connection(key.0),
                of.state(consumer)
            );
            let remedy = match excerpt(&group) == group {
                true => of
                    .shell
                    .manage(&of.resource(), "resetGroup", &[group.into()]),
                false => of.shell.manage(&of.resource(), "resetAllGroups", &[]),
            };
            report.add(Cause::GroupPinned, text, remedy);
        }
    }
}

fn missing_role(
    of: Subject<'_>,
    entry: &Entry,
    key: ConsumerKey,
    consumer: &Consumer,
    report: &mut Report,
) {
    let roles = consumer.roles.as_ref();
    let Some((property, role)) = roles.and_then(|it| it.missing(&entry.message)) else {
        return;
    };
    let role = role.to_text();
    let text = format!(
        "BrokerMessageAuthorizationPlugin holds back message {} ({} ready): its property {} requires the role {}, \
         which the consumer on {} lacks.",
        entry.message.id,
        counted(of.queue.ready_len(), "message"),
        excerpt(property),
        excerpt(&role),
        of.connection(key.0)
    );
    let remedy = match of.store.settings().security_enabled {
        true => {
            "Add a consumer whose user has that role, or let the producer require a role that this user has."
        }
        false => {
            "No client has a role while security is disabled. Enable security, or remove the plugin."
        }
    };
    report.add(Cause::MissingRole, text, remedy);
}

fn selector_mismatch(of: Subject<'_>, entry: &Entry, report: &mut Report) {
    const SHOWN: usize = 3;
    let selectors = of.consumers().filter_map(|(_, it)| it.selector.as_ref());
    let mut selectors = Vec::from_iter(selectors.take(SHOWN).map(|it| excerpt(it.text())));
    selectors.dedup();
    let why = match selectors.is_empty() {
        true => "The consumers are no-local or have declined it.".to_owned(),
        false => format!("Selectors: {}", selectors.join("; ")),
    };
    let text = format!(
        "No consumer accepts message {} ({} ready). {why}",
        entry.message.id,
        counted(of.queue.ready_len(), "message")
    );
    let remedy = format!(
        "Correct the selector, or add a consumer without one. `{}` shows the message's properties.",
        of.shell
            .manage(&of.resource(), "browse", &[1.into(), 10.into()])
    );
    report.add(Cause::SelectorMismatch, text, remedy);
}

impl<'a> Subject<'a> {
    pub(super) fn consumers(&self) -> impl Iterator<Item = (ConsumerKey, &'a Consumer)> + use<'a> {
        let consumers = self.queue.consumers().iter().take(self.examined_max());
        consumers.map(|(key, consumer)| (*key, &**consumer))
    }

    /// Whether some consumer has lately received or acknowledged a message.
    pub(super) fn is_flowing(&self) -> bool {
        self.consumers().any(|(_, it)| !self.is_idle(it))
    }

    pub(super) fn is_idle(&self, consumer: &Consumer) -> bool {
        consumer
            .last_progress()
            .is_none_or(|at| self.age(at) >= STUCK_AFTER)
    }

    pub(super) fn is_stuck(&self, consumer: &Consumer) -> bool {
        let has_room = consumer.unsettled.len() < self.store.settings().limits.unsettled;
        let is_waiting = !(consumer.can_receive() && has_room) && consumer.active;
        consumer.stopped || is_waiting && self.is_idle(consumer)
    }

    /// `None` if the message is about to be delivered, or if the budget ends before all consumers are examined.
    fn obstacle(&self, entry: &Entry, budget: &mut usize) -> Option<Obstacle<'a>> {
        let queue = self.queue;
        let takes = |key: ConsumerKey, it: &Consumer| it.takes(&entry.message, entry.origin, key.0);
        let consumer = |key| Some((key, &**queue.consumers().get(&key)?));
        let exclusive = queue.exclusive_consumer().and_then(consumer);
        let group = queue.group_owner(&entry.message).and_then(|(group, key)| {
            let (key, owner) = consumer(key)?;
            takes(key, owner).then_some((group, key, owner))
        });
        let pinned = match (exclusive, group) {
            (Some((key, it)), _) if takes(key, it) && !self.is_stuck(it) => return None,
            (Some((key, it)), _) => Some(Obstacle::Exclusive(key, it)),
            (None, Some((_, _, it))) if !self.is_stuck(it) => return None,
            (None, Some((group, key, it))) => Some(Obstacle::Group(group.into_owned(), key, it)),
            (None, None) => None,
        };
        let (mut stuck, mut denied) = (None, None);
        for (key, consumer) in queue.consumers() {
            *budget = budget.checked_sub(1)?;
            if !takes(*key, consumer) {
                let is_denied =
                    consumer.roles.is_some() && consumer.wants(&entry.message, entry.origin, key.0);
                denied = denied.or(is_denied.then_some(Obstacle::Role(*key, consumer)));
                continue;
            }
            if !self.is_stuck(consumer) {
                return pinned;
            }
            stuck = stuck.or(Some(Obstacle::Stuck(*key, consumer)));
        }
        stuck.or(denied).or(Some(Obstacle::Selector))
    }

    /// Why a consumer does not take a message, to follow "the consumer".
    fn state(&self, consumer: &Consumer) -> String {
        if consumer.stopped {
            return "has a session that is not started".to_owned();
        }
        if !self.is_stuck(consumer) {
            return "does not accept the next message".to_owned();
        }
        let idle = duration(self.age(consumer.last_progress().unwrap_or(consumer.opened_at)));
        match self.held_by(consumer) {
            0 if consumer.stalled => format!(
                "has had its Receive Maximum filled for {idle} by other subscriptions or unfinished QoS 2 exchanges"
            ),
            0 => format!("has granted no credit for {idle}"),
            held => format!(
                "has no credit left and has held {} for {idle} without acknowledging",
                counted(held, "message")
            ),
        }
    }

    /// The remedy for a consumer that holds up the queue.
    pub(super) fn release(&self, client: ConnectionId) -> String {
        let close = self.shell.close(client);
        match self.closing_deletes(client) {
            true => format!(
                "Let the application receive and acknowledge its messages. `{close}` closes its connection, but also deletes the \
                 messages that last only as long as that."
            ),
            false => close,
        }
    }

    /// Whether messages of this or another queue would end with a connection.
    pub(super) fn closing_deletes(&self, id: ConnectionId) -> bool {
        let Some(client) = self.clients.get(id) else {
            return false;
        };
        let session = client
            .client_session
            .and_then(|it| self.store.client_sessions().get(it));
        let is_last = self
            .queue
            .consumers()
            .keys()
            .take(self.examined_max())
            .all(|it| it.0 == id);
        let ends_unused = self.queue.options().purge_on_no_consumers || self.queue.is_temporary();
        let mut temporary = client.temporary.iter().take(self.examined_max());
        is_last && ends_unused
            || session.is_some_and(|it| it.expiry == SessionExpiry::AT_ONCE)
            || temporary.any(|it| self.store.message_count(*it) > 0)
    }

    /// A connection with its protocol, user, client id and address.
    pub(super) fn connection(&self, id: ConnectionId) -> String {
        let Some(client) = self.clients.get(id) else {
            return format!("connection {id}");
        };
        let session = client.sessions.values().next();
        let user = session.map_or("", |it| &it.identity.user);
        let remote = client.facts.remote();
        let facts = [
            client.facts.protocol,
            user,
            client.client_id().unwrap_or_default(),
            &remote,
        ];
        let facts = Vec::from_iter(facts.into_iter().filter(|it| !it.is_empty()));
        format!("connection {id} ({})", excerpt(&facts.join(", ")))
    }
}
