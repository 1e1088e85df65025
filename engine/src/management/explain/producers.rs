// SPDX-License-Identifier: Apache-2.0
//! Why producers are blocked or refused, or why their messages do not reach the queue.

use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy};

use super::finding::{Report, counted, excerpt, manage, named, update};
use super::{RECENT, Subject};
use crate::address::full_policy::{Admission, reached};
use crate::management::facts::Backup;
use crate::notice::DiskLimit;
use crate::paging::admission::admission_of;

pub(super) fn check(of: Subject<'_>, report: &mut Report) {
    closed(of, report);
    address_full(of, report);
    disk_full(of, report);
    unrouted(of, report);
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
    report.add("min-in-sync", text, remedy);
}

/// The settings that keep all messages out of the queue.
fn closed(of: Subject<'_>, report: &mut Report) {
    let (queue, address) = (of.queue, of.queue.address_name());
    if !queue.options().enabled {
        let text = "The queue is disabled: no new message is routed to it.";
        report.add("disabled", text, manage(&of.resource(), "enable", &[]));
    }
    if queue.options().purge_on_no_consumers && queue.has_no_consumers() {
        let text =
            "The queue has no consumer, and so discards new messages (purge-on-no-consumers).";
        let remedy = named("queue update", queue.name()) + " --preserve-on-no-consumers";
        report.add("purge-on-no-consumers", text, remedy);
    }
    if of.address.shut {
        let text = format!("An operator has blocked the producers of the address {address}.");
        let remedy = manage(&format!("address.{address}"), "unblock", &[]);
        report.add("address-blocked", text, remedy);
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
        let remedy = manage("broker", "destroyDivert", &[(&divert.name).into()]);
        let remedy =
            format!("Consume from there, or remove the divert from broker.xml or with `{remedy}`.");
        report.add("diverted", text, remedy);
    }
}

fn address_full(of: Subject<'_>, report: &mut Report) {
    let effect = match admission_of(of.cx, of.router.pages, of.address) {
        Admission::Accept => return,
        Admission::Block => "Its producers are blocked",
        Admission::Drop => "New messages are dropped",
        Admission::Refuse => "New messages are refused",
    };
    let fill = of.cx.fill(of.address.record.id);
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
    let is_paging = of.address.settings.address_full_policy == AddressFullPolicy::Page;
    let (setting, usage) = match limit.filter(|_| !is_paging) {
        Some((setting, max, used)) => (setting, format!(" ({used} of {})", max.unwrap_or(0))),
        None => ("page-limit-bytes or page-limit-messages", String::new()),
    };
    let address = of.queue.address_name();
    let text = format!("The address {address} is full: {setting} is reached{usage}. {effect}.");
    let longest = of
        .siblings()
        .max_by_key(|it| of.cx.state.message_count(it.id()));
    let longest = longest.unwrap_or(of.queue);
    let remedy = match setting.starts_with("global") {
        true => format!(
            "Raise {setting} in broker.xml, or consume from the queues that `hind queue stat` shows to be long."
        ),
        false => format!(
            "Raise {setting} in broker.xml, or consume from the queue {} ({}), or empty it with `{}`.",
            longest.name(),
            counted(of.cx.state.message_count(longest.id()), "message"),
            named("queue purge", longest.name())
        ),
    };
    report.add("address-full", text, remedy);
}

fn disk_full(of: Subject<'_>, report: &mut Report) {
    let Some(limit) = of.flow.reached_disk_limit() else {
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
    let effect = match of.address.settings.disk_full_policy {
        None | Some(DiskFullPolicy::Block) => "Producers are blocked",
        Some(DiskFullPolicy::Drop) => "New messages are dropped",
        Some(DiskFullPolicy::Fail) => "New messages are refused",
    };
    let text = format!("The disk is full: {what}. {effect}.");
    let remedy = format!("Free space on the disk of the data directory, or consume messages{or}.");
    report.add("disk-full", text, remedy);
}

/// Messages that were lately sent to the address and reached no queue.
fn unrouted(of: Subject<'_>, report: &mut Report) {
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
                named("queue update", queue.name()),
                other.word().to_ascii_lowercase()
            ),
            false => format!("Let the producer send {} messages.", queue.routing()),
        };
        report.add("wrong-routing-type", text, remedy);
    } else if queue.has_broken_filter()
        || last.is_some() && queue.filter().is_some() && queue.counters().added == 0
    {
        let text = format!(
            "No message for {} has matched the queue's filter: {}",
            *queue.address_name(),
            excerpt(&queue.record().filter)
        );
        let remedy = format!(
            "Correct the producer's properties or the filter. `{}` removes the filter.",
            update(queue.name(), "filter-string", "".into())
        );
        report.add("filter-mismatch", text, remedy);
    }
}
