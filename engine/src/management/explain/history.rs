// SPDX-License-Identifier: Apache-2.0
//! The messages that have lately gone missing, from the [incidents](crate::incident) of a queue and its address.
//!
//! What a setting does by design, such as replacing a last value, is a finding only if it befell most of the messages.

use hind_model::finding::Cause;
use hind_model::settings::EngineSettings;

use super::report::{Culprit, Report};
use super::wording::{counted, duration, excerpt};
use super::{Scene, Subject, similar};
use crate::address::registry::Address;
use crate::age::millis_between;
use crate::bindings::auto_deleted::Deletion;
use crate::cluster::outbound::is_announced;
use crate::fate::{Counter, DeadReason, Fate};
use crate::incident::{Incident, RECENT, REDELIVERIES, Recent};
use crate::routing::undelivered::Undeliverable;

pub(super) fn check(of: Subject<'_>, report: &mut Report) {
    let recent = |incident| of.queue.incidents().recent(incident, of.now.monotonic);
    dead_lettered(of, report);
    filtered(of, report);
    if let Some(it) = recent(Incident::Left(Fate::Expired)) {
        let text = format!(
            "{} before a consumer took them. {}",
            of.tell(it, "expired"),
            destination(of, Undeliverable::Expired)
        );
        let remedy =
            "Consume sooner, or raise the producer's time to live or the address's expiry-delay.";
        producer_clock(of, report);
        report.add(Cause::Expired, text, remedy);
    }
    if let Some(it) = recent(Incident::Redelivered) {
        let limit = match of.address.settings.max_delivery_attempts {
            Some(max) if max > 0 => {
                format!("max-delivery-attempts is {max}, and counts only failed deliveries.")
            }
            _ => "max-delivery-attempts is unlimited.".to_owned(),
        };
        let text = format!(
            "Messages return to the queue again and again: {} beyond the first {} of a message{}. {limit}",
            counted(it.count, "return"),
            REDELIVERIES - 1,
            of.period(it)
        );
        let remedy = "Find out in its log why the consumer rolls back, releases or disconnects. Limit \
                      max-delivery-attempts, and set a redelivery-delay.";
        report.add(Cause::RedeliveryLoop, text, remedy);
    }
    if let Some(it) = recent(Incident::Left(Fate::Replaced)) {
        let options = of.queue.options();
        let (kind, remedy) = match options.last_value {
            true => (
                "newer ones with the same last-value key",
                "If every message counts, use a queue without a last-value key.",
            ),
            false => (
                "newer ones, because of ring-size",
                "Raise ring-size, or consume faster.",
            ),
        };
        let consumed = of.queue.counters().acknowledged.saturating_sub(it.progress);
        let text = format!("{} by {kind}.", of.tell(it, "replaced"));
        report.add_if(
            it.count > consumed && !options.non_destructive,
            Cause::Replaced,
            text,
            remedy,
        );
    }
    removed(of, report);
}

fn producer_clock(of: Subject<'_>, report: &mut Report) {
    let late = of.address.incidents.late_producer();
    let Some(it) = late.filter(|it| millis_between(it.at, of.now.monotonic) < RECENT) else {
        return;
    };
    let names = [
        ("user", &*it.user),
        ("client id", it.client_id.as_deref().unwrap_or_default()),
        ("from", &*it.remote),
    ];
    let known = names.into_iter().filter(|(_, name)| !name.is_empty());
    let names = Vec::from_iter(known.map(|(label, name)| format!("{label} {}", excerpt(name))));
    let text = format!(
        "The messages of a producer ({}) arrive with little or no time to live. Its clock is at least {} behind the broker's, or \
         they were that long on their way.",
        names.join(", "),
        duration(it.lag_ms)
    );
    let remedy = "Synchronise the clocks of the producer's host and the broker's. Until then, set the address's min-expiry-delay.";
    report.add(Cause::ProducerClock, text, remedy);
}

fn removed(of: Subject<'_>, report: &mut Report) {
    let recent = |fate| {
        of.queue
            .incidents()
            .recent(Incident::Left(fate), of.now.monotonic)
    };
    let at_source = "at the source of a mirror";
    #[rustfmt::skip]
    let fates = [
        (Fate::Removed, "removed", "by an operator"),
        (Fate::Deleted, "removed", "by an operator"),
        (Fate::Moved, "moved", "to another queue by an operator"),
        (Fate::Purged, "removed", "when the last consumer left (purge-on-no-consumers)"),
        (Fate::Damaged, "removed", "because a page or a large body could not be read; the log names the file"),
        (Fate::Forwarded, "moved", "to another node"),
        (Fate::Merged, "consumed", "at the other broker during a split brain"),
        (Fate::Mirrored(Counter::Acknowledged), "acknowledged", at_source),
        (Fate::Mirrored(Counter::Killed), "removed", at_source),
        (Fate::Mirrored(Counter::Expired), "expired", at_source),
    ];
    for (fate, what, how) in fates {
        let note = recent(fate).map(|it| format!("{} {how}.", of.tell(it, what)));
        report.notes.extend(note);
    }
}

/// The queue may be missing, or may have been created again.
pub(super) fn check_auto_deleted(of: Scene<'_>, name: &str, report: &mut Report) {
    for it in of.router.own.auto_deleted.last(name) {
        let is_fault = (it.messages > 0 || report.has(Cause::Missing))
            && of.age(it.at) < RECENT
            && !report.has(Cause::AutoDeleted);
        let (text, remedy) = describe_deletion(of, it);
        report.add_if(is_fault, Cause::AutoDeleted, text, remedy);
    }
}

/// Reports the latest deletion that took messages, and counts the other recent ones.
pub(super) fn check_auto_deletions(of: Scene<'_>, report: &mut Report) {
    let mut recent = of
        .router
        .own
        .auto_deleted
        .with_messages
        .iter()
        .take_while(|it| of.age(it.at) < RECENT);
    if let Some(latest) = recent.next() {
        let (mut text, remedy) = describe_deletion(of, latest);
        if let others @ 1.. = recent.count() {
            text += &format!(
                " Before it, {} took messages too.",
                counted(others, "auto-deletion")
            );
        }
        report.add(Cause::AutoDeleted, text, remedy);
    }
}

/// The text and the remedy.
pub(in crate::management) fn describe_deletion(
    of: Scene<'_>,
    it: &Deletion,
) -> (String, &'static str) {
    let subject = format!(
        "The queue {} was auto-deleted {} ago",
        excerpt(&it.queue),
        duration(of.age(it.at).max(1))
    );
    match it.messages {
        0 => (
            format!("{subject}, when it had no consumer and no message."),
            "Declare the queue in broker.xml, or set auto-delete-queues to false.",
        ),
        count => (
            format!("{subject}, with {}.", counted(count, "message")),
            "Set auto-delete-queues-message-count to 0, so that only an empty queue is deleted.",
        ),
    }
}

fn dead_lettered(of: Subject<'_>, report: &mut Report) {
    for (reason, why) in [
        (
            DeadReason::Attempts,
            "because every delivery failed (max-delivery-attempts)",
        ),
        (DeadReason::Rejected, "because a consumer rejected them"),
        (DeadReason::Operator, "by an operator"),
    ] {
        let incident = Incident::Left(Fate::DeadLettered(reason));
        let Some(it) = of.queue.incidents().recent(incident, of.now.monotonic) else {
            continue;
        };
        let (what, to) = (
            of.tell(it, "dead-lettered"),
            destination(of, Undeliverable::Dead),
        );
        let remedy = "Find out in its log why the consumer fails. The console's page of dead letters can retry them.";
        let is_fault = reason != DeadReason::Operator;
        report.add_if(
            is_fault,
            Cause::DeadLettered,
            format!("{what} {why}. {to}"),
            remedy,
        );
    }
}

/// Where the dead or expired messages of the queue go.
fn destination(of: Subject<'_>, cause: Undeliverable) -> String {
    let (setting, dropped) = match cause {
        Undeliverable::Dead => ("dead-letter-address", of.address.dropped_dead),
        Undeliverable::Expired => ("expiry-address", of.address.dropped_expired),
    };
    match (cause.address(&of.address.settings), dropped) {
        (None, _) => format!("They are discarded, because the address has no {setting}."),
        (Some(address), 0) => format!("They went to {}.", excerpt(address)),
        (Some(address), _) => format!(
            "They go to {}, but {} since the start reached no queue there and were discarded.",
            excerpt(address),
            counted(dropped, "message")
        ),
    }
}

fn filtered(of: Subject<'_>, report: &mut Report) {
    let (queue, counts) = (of.queue, of.store.state().filter_counts(of.queue));
    let is_recent = |at| of.age(at) < RECENT;
    let filter = excerpt(&queue.record().filter);
    let text = if queue.has_broken_filter() {
        format!("The queue's filter is invalid, and matches no message: {filter}")
    } else if queue.filter().is_some()
        && let Some(rejected_at) = counts.last_rejected.filter(|at| is_recent(*at))
    {
        let matched = match counts.last_matched {
            None => "It has matched none".to_owned(),
            Some(at) => format!("It last matched one {} ago", duration(of.age(at))),
        };
        format!(
            "The queue's filter has rejected {} since the start, the last {} ago. {matched}: {filter}",
            counted(counts.rejected, "message"),
            duration(of.age(rejected_at))
        )
    } else {
        return;
    };
    let remedy = format!(
        "Correct the producer's properties or the filter. `{}` removes the filter.",
        of.shell.update(queue.name(), "filter-string", "".into())
    );
    report.add_if(
        !counts.last_matched.is_some_and(is_recent),
        Cause::FilterMismatch,
        text,
        remedy,
    );
}

pub(super) fn check_address<'a>(of: Scene<'a>, address: &'a Address, report: &mut Report) {
    let name = &address.record.name;
    let recent = |incident| address.incidents.recent(incident, of.now.monotonic);
    let routed_since = |it: Recent| address.routed.saturating_sub(it.progress);
    for (incident, cause, consequence) in [
        (
            Incident::Dropped,
            Cause::Dropped,
            "Their producers were not told.",
        ),
        (
            Incident::Refused,
            Cause::Refused,
            "Their producers got an error.",
        ),
    ] {
        if let Some(it) = recent(incident) {
            let what = of.tell(it, cause.name());
            let text =
                format!("{what} because the address {name} or the disk was full. {consequence}");
            let remedy =
                "Consume faster, raise the address's limits, or set address-full-policy to PAGE.";
            report.add(cause, text, remedy);
        }
    }
    if let Some(it) = recent(Incident::Duplicate) {
        let what = of.tell(it, "discarded");
        let text =
            format!("{what} because the address {name} had already seen their duplicate id.");
        let remedy = "Let the producer set a different _AMQ_DUPL_ID on each message, unless it is repeating them.";
        report.add_if(it.count > routed_since(it), Cause::Duplicate, text, remedy);
    }
    if let Some(it) = recent(Incident::Diverted).filter(|_| !report.has(Cause::Diverted)) {
        let mut diverts = of.router.own.diverts.of(name);
        diverts.retain(|it| it.deployment.exclusive);
        let names = Vec::from_iter(diverts.iter().map(|it| &*it.deployment.name));
        let by = match names.is_empty() {
            true => "an exclusive divert that no longer exists".to_owned(),
            false => format!("the exclusive divert {}", excerpt(&names.join(" or "))),
        };
        let text = format!("{} from {name} by {by}.", of.tell(it, "taken"));
        // The diverted messages count as routed, too.
        let is_fault = !names.is_empty() && 2 * it.count > routed_since(it);
        report.add_if(is_fault, Cause::Diverted, text, of.shell.route(name));
    }
    if let Some(it) = recent(Incident::Left(Fate::QueueDeleted)) {
        report.notes.push(format!(
            "{} with a queue of {name}.",
            of.tell(it, "deleted")
        ));
    }
    if let Some(it) = recent(Incident::Unrouted) {
        unrouted(of, address, it, it.count > routed_since(it), report);
    }
}

fn unrouted(of: Scene<'_>, address: &Address, recent: Recent, is_most: bool, report: &mut Report) {
    let record = &address.record;
    let name = &record.name;
    let explained = [
        Cause::Disabled,
        Cause::PurgeOnNoConsumers,
        Cause::FilterMismatch,
        Cause::WrongRoutingType,
    ];
    // Subscribers of such addresses come and go, so only an operator who asks about one is told.
    let is_expected = record.auto_created && !record.anycast
        || record.temporary
        || !is_announced(of.store.settings(), name);
    if record.auto_created && address.queues.is_empty() && EngineSettings::is_generated_name(name) {
        let text = format!(
            "{} to {name} and reached no queue. That is the name of a temporary queue, so they are probably replies whose \
             requester has disconnected. {}",
            of.tell(recent, "sent"),
            fate_of_unrouted(address)
        );
        let remedy = "Let the requester wait for its replies, or use a reply queue that outlasts its connection.";
        report.add(Cause::RepliesLost, text, remedy);
        return report.blame(Culprit::FormerReplyQueues);
    }
    if explained.iter().any(|it| report.has(*it)) || is_expected && of.is_quick {
        return;
    }
    if !report.has(Cause::SimilarName) {
        similar::check_consumers(of, name, name, report);
    }
    let fate = fate_of_unrouted(address);
    let text = format!(
        "{} to {name} and reached no queue: there was none, or none accepted them. {fate}",
        of.tell(recent, "sent")
    );
    let remedy = format!(
        "Create the queue or the durable subscription before the producer sends. `{}` shows what happens now.",
        of.shell.route(name)
    );
    report.add_if(is_most, Cause::Unrouted, text, remedy);
}

fn fate_of_unrouted(address: &Address) -> String {
    let settings = &address.settings;
    match Undeliverable::Dead
        .address(settings)
        .filter(|_| settings.send_to_dla_on_no_route)
    {
        Some(address) => format!(
            "They went to {} (send-to-dla-on-no-route).",
            excerpt(address)
        ),
        None => "They are lost.".to_owned(),
    }
}

impl Scene<'_> {
    /// "3 messages (between 2 minutes and 5 seconds ago) were dropped".
    fn tell(&self, recent: Recent, participle: &str) -> String {
        let verb = match (participle, recent.count) {
            ("expired", _) => "",
            (_, 1) => "was ",
            _ => "were ",
        };
        let (messages, period) = (counted(recent.count, "message"), self.period(recent));
        format!("{messages}{period} {verb}{participle}")
    }

    fn period(&self, recent: Recent) -> String {
        let [first, last] = [recent.first, recent.last].map(|at| duration(self.age(at).max(1)));
        match first == last {
            true => format!(" ({last} ago)"),
            false => format!(" (between {first} and {last} ago)"),
        }
    }
}
