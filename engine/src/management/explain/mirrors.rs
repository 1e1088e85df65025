// SPDX-License-Identifier: Apache-2.0
//! What mirrors do to a queue: at their source, and at a standby.

use std::time::Duration;

use hind_model::finding::Cause;
use hind_model::site::mirror::is_mirror_queue;

use super::report::{Culprit, Report};
use super::wording::{counted, duration, excerpt};
use super::{Scene, Subject};
use crate::address::registry::Address;
use crate::age::millis_between;
use crate::clients::replies::Reason;
use crate::journal::record::Standing;
use crate::journal::record::sites::PeerSite;
use crate::queue::collector::is_for_federation;
use crate::store::mirrors::{Source, origin_hash};

/// A target that is connected counts as stalled after this many ms without a confirmation.
const STALLED_AFTER: u64 = 10_000;

/// Reports a synchronous mirror that holds up the producers of an address.
pub(super) fn check_sync(of: Scene<'_>, address: &Address, report: &mut Report) {
    // A quick look at all addresses would list one cause for each.
    let is_mirrored = of.store.is_mirrored_address(address.record.id)
        && (!of.is_quick || is_awaited(of, address));
    let mut sources = of.store.mirrors().sources.iter();
    if let Some(source) =
        sources.find(|it| is_mirrored && it.is_sync && it.settings.selects(&address.record.name))
    {
        check_source(of, source, report);
    }
}

/// Reports each synchronous mirror that holds up producers, or would.
pub(super) fn check_sources(of: Scene<'_>, report: &mut Report) {
    for source in of.store.mirrors().sources.iter().filter(|it| it.is_sync) {
        check_source(of, source, report);
    }
}

fn check_source(of: Scene<'_>, source: &Source, report: &mut Report) {
    let watch = of.store.mirrors();
    let is_late = |since| of.now.monotonic.since(since) >= Duration::from_secs(1);
    let name = excerpt(&source.name);
    let wait = of
        .clients
        .oldest_mirror_wait()
        .filter(|it| is_late(it.since) && source.delays(of.store.state(), it.event));
    let (text, remedy) = if source.connection.is_none() {
        (
            format!(
                "The mirror {name} is synchronous, and its target is not connected. Sends and acknowledgements wait for it."
            ),
            "Start the target, or correct the connection.",
        )
    } else if wait.is_some() {
        (
            format!(
                "The mirror {name} is synchronous, and its target does not confirm. Sends and acknowledgements wait for it."
            ),
            "Run `hind why` at the target: it may be frozen, or its disk full.",
        )
    } else if watch.in_transit.since().is_some_and(is_late) {
        (
            format!(
                "The mirror {name} is synchronous, so a send waits until the cluster node of its queue has it. One does not confirm."
            ),
            "Start that node, and the target of its mirror.",
        )
    } else {
        return;
    };
    let remedy =
        format!("{remedy} To go on without it after a time, set the mirror's sync-timeout.");
    report.add(Cause::MirrorSync, text, remedy);
    report.blame(Culprit::SynchronousMirror(source.name.clone()));
}

/// Whether a producer of the address waits for a mirror.
fn is_awaited(of: Scene<'_>, address: &Address) -> bool {
    let mut late = of
        .clients
        .late_replies(of.now.monotonic, Duration::from_secs(1))
        .take(of.examined_max());
    late.any(|(client, reason, _)| {
        let last = of
            .clients
            .get(client)
            .and_then(|it| it.last_address.as_ref());
        matches!(reason, Reason::Mirror(_)) && last.is_some_and(|it| it.1 == address.record.id)
    })
}

/// Reports the queue of a mirror whose target is connected and confirms nothing. Returns whether it is such a one.
pub(super) fn check_stalled(of: Subject<'_>, report: &mut Report) -> bool {
    let mut sources = of
        .store
        .mirrors()
        .sources
        .iter()
        .filter(|_| is_mirror_queue(of.queue.name()));
    let Some(source) = sources.find(|it| it.queue == of.queue.id() && it.connection.is_some())
    else {
        return false;
    };
    let silence = millis_between(source.heard_at, of.now.monotonic)
        .min(source.lag(of.store.state(), of.wall).1);
    if silence >= STALLED_AFTER {
        let text = format!(
            "The target of the mirror {} is connected, and has confirmed none of {} for {}.",
            excerpt(&source.name),
            counted(of.messages, "event"),
            duration(silence)
        );
        report.add(Cause::MirrorStalled, text, "Run `hind why` at the target: it may be frozen, or its disk full, or it waits for its backup.");
    }
    // The link is no consumer that an operator should close.
    true
}

/// Reports a site that has not caught up, and what the last comparisons have found and must not repair, for one queue or for all.
pub(super) fn check_differences(of: Scene<'_>, queue: Option<&str>, report: &mut Report) {
    check_catching_up(of, report);
    for Source {
        name, comparisons, ..
    } in &of.store.mirrors().sources
    {
        let last = &comparisons.last;
        if last.unrepaired() == 0
            || queue.is_some_and(|queue| last.queues.iter().all(|it| **it != *queue))
        {
            continue;
        }
        let (text, remedy) = match last.withheld {
            0 => (
                format!(
                    "has {} that this broker may have lost in a restore",
                    counted(last.unknown, "message")
                ),
                "Consume them at the target, or remove them there.",
            ),
            count => (
                format!(
                    "lacks {}, and its own consumers may have had them",
                    counted(count, "message")
                ),
                "Stop the consumers at the target, so that the next comparison sends the messages. If the clients have moved there for good, take over there.",
            ),
        };
        let first = last.queues.first().map_or_else(String::new, |it| {
            format!(" The first queue that differs is {}.", excerpt(it))
        });
        report.add(
            Cause::MirrorDiffers,
            format!("The target of the mirror {} {text}.{first}", excerpt(name)),
            remedy,
        );
    }
}

/// Reports a queue whose messages are another site's business. Returns whether that explains why it has no consumer.
pub(super) fn check_other_site(of: Subject<'_>, report: &mut Report) -> bool {
    if of.messages == 0 {
        return false;
    }
    if is_for_federation(of.queue) && of.queue.has_no_consumers() {
        let text = format!(
            "The queue collects messages for the federation of another site, and holds {}. That site does not consume them.",
            counted(of.messages, "message")
        );
        let delete = of.shell.named("queue delete", of.queue.name());
        report.add(Cause::FederationOrphan, text, format!("Start that site. If it is connected, it has no subscriber for this queue any more; then delete it with `{delete}`."));
        return true;
    }
    check_pause(of, report) || check_standby(of, report)
}

/// Reports a queue that delivers nothing because of a switch.
fn check_pause(of: Subject<'_>, report: &mut Report) -> bool {
    if of.queue.pauses().site && !of.queue.has_no_consumers() {
        let text = match of
            .store
            .mirrors()
            .contacts
            .values()
            .any(|it| it.is_handing_over)
        {
            true => {
                "This site is handing over to the other site of its mirror, and delivers nothing meanwhile."
            }
            false => {
                "The other site of the mirror is active and exclusive, so this site delivers nothing."
            }
        };
        report.add(
            Cause::MirrorPaused,
            text,
            match is_other_site_lost(of.scene) {
                true => "The other site is not connected. Start it, or if it is lost, take over with `hind site switch --force`.",
                false => "Connect the consumers to the other site, or run `hind site switch` for this one.",
            },
        );
        return true;
    }
    false
}

/// Reports a queue whose oldest message this site leaves to the other.
fn check_standby(of: Subject<'_>, report: &mut Report) -> bool {
    let (store, id) = (of.store, of.queue.id());
    let oldest = of.queue.entries().next().map(|(_, it)| &it.message);
    let is_standby = store.standby_of(id).is_some_and(|standby| {
        oldest.map_or(store.is_mirrored(of.queue), |it| standby.includes(it))
    });
    if !is_standby || of.consumers().any(|(_, it)| it.standby.is_none()) {
        return false;
    }
    let messages = counted(of.messages, "message");
    let hash = origin_hash(of.queue.name());
    let mut statuses = store
        .mirrors()
        .contacts
        .values()
        .filter(|it| it.is_connected)
        .filter_map(|it| it.status.as_ref());
    if !of.queue.has_no_consumers()
        && store.peer_sites().next().is_some()
        && !statuses.any(|it| it.report.linked_queues.binary_search(&hash).is_ok())
    {
        let text = format!(
            "The queue holds {messages}. Its link leaves the oldest to the other site of the mirror, which is not connected or has no link on this queue."
        );
        report.add(Cause::MirrorLeftToOtherSite, text, "Start that site and its link, or run `hind site switch` for this site; with `--force` if the other site is lost.");
    } else if is_other_site_lost(of.scene) {
        let text = format!(
            "This broker is the standby of a mirror, and the other site is not connected. The queue holds {messages}, which this broker neither expires nor bridges."
        );
        report.add(Cause::MirrorStandby, text, take_over(of.scene));
    } else {
        let text = format!(
            "This broker is the standby of a mirror, and the queue's consumers are at the other site. It holds {messages}, which this broker neither expires nor bridges."
        );
        let command = of.shell.manage("broker", "takeOverMirrors", &[]);
        report.add(Cause::MirrorStandby, text, format!("None while the other site works. If that is lost, take over with `hind site switch --force` or `{command}`."));
    }
    true
}

/// Whether the mirrors know other sites, and none is connected. A site that runs Artemis is not known.
fn is_other_site_lost(of: Scene<'_>) -> bool {
    of.store.peer_sites().next().is_some()
        && !of
            .store
            .mirrors()
            .contacts
            .values()
            .any(|it| it.is_connected)
}

fn take_over(of: Scene<'_>) -> String {
    format!(
        "Start the other site, or restore its connection. If it is lost, take over with `{}`, and connect the clients here.",
        of.shell.command("site switch --force")
    )
}

/// Reports a standby whose source is gone. A site with a mirror of its own reports that connection instead.
pub(super) fn check_standby_site(of: Scene<'_>, report: &mut Report) {
    let mut peers = of.store.peer_sites();
    let stands_by =
        peers.any(|it| !it.is_dual && of.store.standing(&it.node) != Some(Standing::TakenOver));
    if stands_by && of.store.mirrors().acting.foreign.is_some() && is_other_site_lost(of) {
        let text = "This broker is the standby of a mirror, and its source is not connected. It gets no further changes.";
        report.add(Cause::MirrorSourceLost, text, take_over(of));
    }
}

/// Reports that this site has not caught up with another since its start.
fn check_catching_up(of: Scene<'_>, report: &mut Report) {
    let (store, watch) = (of.store, of.store.mirrors());
    let is_awaited = |peer: &&PeerSite| {
        (peer.is_dual || peer.is_behind())
            && store.standing(&peer.node) != Some(Standing::TakenOver)
            && (peer.is_behind()
                || watch.acting.own.is_some()
                    && !watch
                        .contacts
                        .get(&peer.node)
                        .is_some_and(|it| it.is_ready(peer)))
    };
    let Some(peer) = store.peer_sites().find(is_awaited) else {
        return;
    };
    let state = match watch
        .contacts
        .get(&peer.node)
        .is_some_and(|it| it.is_connected)
    {
        false => "is not connected, and may have taken over",
        true if peer.is_behind() => "has data that this broker has lost",
        true => "has not sent all that it did in this broker's absence",
    };
    let text = format!(
        "The other site of the mirror, node {}, {state}. This broker serves clients, but does not bridge or expire its old messages until it has caught up. Durable sends to topics may wait.",
        excerpt(&peer.node)
    );
    report.add(Cause::MirrorCatchingUp, text, "Start that site and the mirrors in both directions, and follow with `hind site status`. If that site is lost, run `hind site switch --force`.");
}

/// Whether a purge or a deletion here would reach another site, or remove what that relies on.
pub(super) fn reaches_other_site(of: Subject<'_>) -> bool {
    let (store, queue) = (of.store, of.queue);
    let is_source = store.is_mirrored(queue)
        && store
            .mirrors()
            .sources
            .iter()
            .any(|it| it.settings.selects(queue.address_name()));
    is_source
        || is_mirror_queue(queue.name())
        || queue.has_had_mirrored()
        || super::sites::is_linked(of)
}
