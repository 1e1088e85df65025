// SPDX-License-Identifier: Apache-2.0
//! Why producers are blocked or refused, or why their messages do not reach the queue.

use std::time::Duration;

use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy};
use hind_model::finding::{Cause, Class};

use super::report::Report;
use super::wording::{counted, duration, excerpt};
use super::{Scene, Subject};
use crate::address::full_policy::{Admission, reached};
use crate::address::registry::Address;
use crate::clients::replies::Reason;
use crate::incident::RECENT;
use crate::management::facts::Backup;
use crate::notice::DiskLimit;
use crate::queue::Queue;

pub(super) fn check(of: Subject<'_>, report: &mut Report) {
    closed(of, report);
    wrong_routing_type(of, report);
}

pub(super) fn check_address<'a>(of: Scene<'a>, address: &'a Address, report: &mut Report) {
    address_closed(of, address, report);
    address_full(of, address, report);
    if !of.is_quick {
        late_replies(of, address, report);
    }
}

/// Notes why the producers of an address have waited for a reply for a second or more.
fn late_replies(of: Scene<'_>, address: &Address, report: &mut Report) {
    const REASONS: [&str; 3] = [
        "an earlier command of the connection that takes long",
        "the target of a synchronous mirror",
        "the disk or the backup",
    ];
    let mut waiting = [(0, Duration::ZERO); REASONS.len()];
    for (client, reason, age) in of
        .clients
        .late_replies(of.now.monotonic, Duration::from_secs(1))
    {
        let last = of
            .clients
            .get(client)
            .and_then(|it| it.last_address.as_ref());
        if last.is_some_and(|(_, id)| *id == address.record.id) {
            let (count, longest) = &mut waiting[match reason {
                Reason::Job => 0,
                Reason::Mirror(_) => 1,
                Reason::Journal => 2,
            }];
            (*count, *longest) = (*count + 1, age.max(*longest));
        }
    }
    for ((count, longest), reason) in waiting.into_iter().zip(REASONS).filter(|(it, _)| it.0 > 0) {
        let longest = duration(longest.as_millis().try_into().unwrap_or(u64::MAX));
        report.notes.push(format!(
            "The replies to {} have waited up to {longest} for {reason}.",
            counted(count, "producer")
        ));
    }
}

/// `min-in-sync` 2 without a replica. It also holds up the creation of a missing queue.
pub(super) fn check_replica(backup: Backup, report: &mut Report) {
    let (state, remedy) = match backup {
        Backup::AwaitedAbsent => (
            "no backup is connected",
            "Start a backup, or check the connection to it. To serve from one disk, set min-in-sync to 1 and restart.",
        ),
        Backup::AwaitedCopying => (
            "the backup is still catching up",
            "Wait until the backup is in sync.",
        ),
        _ => return,
    };
    let text = format!(
        "min-in-sync is 2, and {state}. Durable messages are neither confirmed to their producers nor delivered, and \
         commits wait."
    );
    report.add(Cause::MinInSync, text, remedy);
}

/// The settings that keep all messages out of the queue.
fn closed(of: Subject<'_>, report: &mut Report) {
    let queue = of.queue;
    if !queue.options().enabled {
        let text = "The queue is disabled: no new message is routed to it.";
        report.add(
            Cause::Disabled,
            text,
            of.shell.manage(&of.resource(), "enable", &[]),
        );
    }
    if queue.options().purge_on_no_consumers && queue.has_no_consumers() {
        let text =
            "The queue has no consumer, and so discards new messages (purge-on-no-consumers).";
        let remedy = of.shell.named("queue update", queue.name()) + " --preserve-on-no-consumers";
        report.add(Cause::PurgeOnNoConsumers, text, remedy);
    }
}

/// The settings that keep all messages from the queues of an address.
fn address_closed(of: Scene<'_>, address: &Address, report: &mut Report) {
    let (is_shut, address) = (address.shut, &address.record.name);
    if is_shut {
        let text = format!("An operator has blocked the producers of the address {address}.");
        let remedy = of
            .shell
            .manage(&format!("address.{address}"), "unblock", &[]);
        report.add(Cause::AddressBlocked, text, remedy);
    }
    let diverts = of.router.own.diverts.of(address);
    let mut diverts = diverts.iter().filter(|it| it.deployment.exclusive);
    if let Some(divert) = diverts.find(|it| it.filter.is_none()) {
        let divert = &divert.deployment;
        let text = format!(
            "The exclusive divert {} sends all messages for {address} to {} instead.",
            divert.name,
            excerpt(&divert.forwarding.join(", "))
        );
        let remedy = of
            .shell
            .manage("broker", "destroyDivert", &[(&divert.name).into()]);
        let remedy =
            format!("Consume from there, or remove the divert from broker.xml or with `{remedy}`.");
        report.add(Cause::Diverted, text, remedy);
    }
}

fn address_full<'a>(of: Scene<'a>, address: &'a Address, report: &mut Report) {
    let effect = match of.store.admission(address) {
        Admission::Accept => return,
        Admission::Block => "Its producers are blocked",
        Admission::Drop => "New messages are dropped",
        Admission::Refuse => "New messages are refused",
    };
    if address.is_history_full {
        let text = format!(
            "The history of {} is full of messages that a named consumer has not read (history-keep-unread). {effect}.",
            excerpt(&address.record.name)
        );
        return report.add(
            Cause::AddressFull,
            text,
            "Start that consumer, move or remove its offset, or raise the history's limits.",
        );
    }
    let fill = of.store.fill(address.record.id);
    let limits = [
        ("max-size-bytes", fill.bytes_max, fill.bytes),
        ("max-size-messages", fill.messages_max, fill.messages),
        ("global-max-size", fill.global_bytes_max, fill.global_bytes),
        (
            "global-max-messages",
            fill.global_messages_max,
            fill.global_messages,
        ),
    ];
    let limit = limits
        .into_iter()
        .find(|(_, max, used)| reached(*max, *used));
    let is_paging = address.settings.address_full_policy == AddressFullPolicy::Page;
    let (setting, usage) = match limit.filter(|_| !is_paging) {
        Some((setting, max, used)) => (setting, format!(" ({used} of {})", max.unwrap_or(0))),
        None => ("page-limit-bytes or page-limit-messages", String::new()),
    };
    let name = &address.record.name;
    let text = format!("The address {name} is full: {setting} is reached{usage}. {effect}.");
    let count = |it: &Queue| of.store.message_count(it.id());
    let longest = of.queues_of(address).max_by_key(|it| count(it));
    let remedy = match longest.filter(|_| !setting.starts_with("global")) {
        None => format!(
            "Raise {setting} in broker.xml, or consume from the queues that `hind queue stat` shows to be long."
        ),
        Some(longest) => format!(
            "Raise {setting} in broker.xml, or find out with `{}` why that queue holds {}.",
            of.shell.why(longest.name()),
            counted(count(longest), "message")
        ),
    };
    report.add(Cause::AddressFull, text, remedy);
}

/// Whether all that keeps messages from the queue discards them, so that no producer waits or is refused.
pub(super) fn only_drops(of: Subject<'_>, report: &Report) -> bool {
    report.findings.iter().all(|it| match it.cause {
        Cause::AddressFull => matches!(of.store.admission(of.address), Admission::Drop),
        Cause::DiskFull => of.address.settings.disk_full_policy == Some(DiskFullPolicy::Drop),
        _ => !matches!(it.class(), Class::Broker | Class::Blocked),
    })
}

/// Without an address, the policy is not named.
pub(super) fn check_disk(of: Scene<'_>, address: Option<&Address>, report: &mut Report) {
    let Some(limit) = of.router.flow.reached_disk_limit() else {
        return;
    };
    let (what, or) = match limit {
        DiskLimit::MaxDiskUsage => (
            "max-disk-usage is reached",
            ", or raise max-disk-usage in broker.xml",
        ),
        DiskLimit::MinDiskFree => (
            "min-disk-free is reached",
            ", or lower min-disk-free in broker.xml",
        ),
        DiskLimit::Reserve => ("only the broker's reserve is left", ""),
    };
    let effect = match address.map(|it| {
        it.settings
            .disk_full_policy
            .unwrap_or(DiskFullPolicy::Block)
    }) {
        None => "Producers are blocked, unless disk-full-policy drops or refuses their messages",
        Some(DiskFullPolicy::Block) => "Producers are blocked",
        Some(DiskFullPolicy::Drop) => "New messages are dropped",
        Some(DiskFullPolicy::Fail) => "New messages are refused",
    };
    let text = format!("The disk is full: {what}. {effect}.");
    let remedy = format!("Free space on the disk of the data directory, or consume messages{or}.");
    report.add(Cause::DiskFull, text, remedy);
}

/// Messages that were lately sent to the address and reached no queue, because of their routing type.
fn wrong_routing_type(of: Subject<'_>, report: &mut Report) {
    let queue = of.queue;
    let last = of
        .address
        .last_unrouted
        .filter(|(at, _)| of.age(*at) < RECENT);
    let other = last.and_then(|(_, routing)| routing);
    if let Some(other) = other.filter(|it| *it != queue.routing()) {
        let text = format!(
            "The queue is {}, and a producer has sent {other} messages to {}, which reached no queue.",
            queue.routing(),
            *queue.address_name()
        );
        let remedy = match of.address.has(other) {
            true => format!(
                "Let the producer send {} messages, or change the queue with `{} --{}`.",
                queue.routing(),
                of.shell.named("queue update", queue.name()),
                other.word().to_ascii_lowercase()
            ),
            false => format!("Let the producer send {} messages.", queue.routing()),
        };
        report.add(Cause::WrongRoutingType, text, remedy);
    }
}
