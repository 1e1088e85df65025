// SPDX-License-Identifier: Apache-2.0
//! Checks that memory and disk use are bounded: the ledgers equal the sums that they track, and an idle broker keeps
//! nothing of finished work.

use hind_engine::address::ledger::{Ledger, weight};
use hind_engine::queue::Queue;
use hind_engine::state::State;
use hind_model::address::settings::AddressFullPolicy;

use super::Violation;
use crate::simulator::check::fold;
use crate::simulator::depth::limits::Limits;
use crate::simulator::depth::model::{Kind, Message, Model, TOPIC_NAMES};
use crate::simulator::disk::Disk;
use crate::simulator::disk::bulk::Name;
use crate::simulator::hosts::Process;
use crate::simulator::settings;

/// The queues of the MQTT clients' shared subscriptions.
pub const MQTT_SHARED: [&str; 2] = ["team.jobs.#", "crew.odds.*"];

/// Checks that the ledgers match the messages in memory, and that those stay within the limits of the run.
///
/// # Errors
/// A ledger has drifted, or more is in memory than may be.
pub fn within_limits(process: &Process, model: &Model) -> Result<(), Violation> {
    let state = process.node().engine().state();
    let (mut not_paged, mut could_be_paged, mut all, mut queues_read) = (0, 0, 0, 0);
    for address in state.addresses.iter() {
        let queues = address.queues.iter().filter_map(|id| state.queues.get(*id));
        let mut messages = Vec::new();
        for queue in queues {
            what_is_read(queue, state)?;
            queues_read += u64::from(queue.cursor.in_memory.messages > 0);
            messages.extend(queue.entries());
        }
        // The messages of a deleted queue leave memory in later turns.
        let deleted = state.deleted();
        let deleted = deleted.filter(|it| it.record.address == address.record.id);
        messages.extend(deleted.flat_map(|it| it.entries()));
        // A message is charged once, however many queues of the address hold it.
        messages.sort_unstable_by_key(|(id, _)| *id);
        messages.dedup_by_key(|(id, _)| *id);
        let mut sum = Ledger::default();
        let pages = address.settings.address_full_policy == AddressFullPolicy::Page;
        for (_, entry) in messages {
            sum.messages += 1;
            sum.bytes += weight(&entry.message);
            all += weight(&entry.message);
            if entry.paged.is_none() {
                not_paged += weight(&entry.message);
                could_be_paged += if pages { weight(&entry.message) } else { 0 };
            }
        }
        if sum != address.memory {
            let name = &address.record.name;
            let memory = address.memory;
            return broken(format!("{name}: the ledger says {memory:?}, not {sum:?}"));
        }
    }
    let limit = model.limits.as_ref().and_then(|limits| limits.global_bytes);
    // Addresses that block and have consumers may use a reserve of an eighth.
    let blocks = model.limits.as_ref().is_some_and(Limits::blocks);
    let reserve = limit.filter(|_| blocks).unwrap_or(0) / 8;
    let most = limit.map_or(u64::MAX, |limit| limit + reserve + at_once(model));
    if not_paged > most {
        return broken(format!(
            "{not_paged} bytes are in memory beside what was read from pages, instead of {most}"
        ));
    }
    let unwritten = state
        .pages
        .of_histories()
        .map(|(_, page)| page.unwritten_bytes);
    let unwritten: u64 = unwritten.sum();
    if process.node().is_running_jobs() && unwritten > most {
        return broken(format!(
            "{unwritten} bytes of histories are in memory, where {most} may be"
        ));
    }
    // Addresses that page leave a quarter to those that cannot.
    if let Some(limit) = limit
        && could_be_paged > limit / 4 * 3 + at_once(model)
    {
        return broken(format!(
            "{could_be_paged} bytes that could be in pages are in memory, of {limit}"
        ));
    }
    // While all addresses are full, depaged messages may take an eighth. Each queue may also hold one message in order,
    // one scheduled message, and one for each consumer with a filter.
    let one_each = queues_read * (2 + 7) * (settings::LARGE_FROM + MORE);
    if all > most.saturating_add(limit.unwrap_or(0) / 8 + one_each) {
        return broken(format!(
            "{all} bytes are in memory, {not_paged} of them not from pages, where {most} may be"
        ));
    }
    Ok(())
}

/// The allowance for a message's headers and bookkeeping, in bytes.
const MORE: u64 = 1_000;

/// The bytes by which memory may exceed a limit: the last message or transaction, and one message of each client that
/// it blocks.
fn at_once(model: &Model) -> u64 {
    /// The topic's own address, and those of the wildcards that match it.
    const ADDRESSES: u64 = TOPIC_NAMES.len() as u64;
    let size = |message: &Message| {
        let addresses = match message.sending.place {
            Some(_) => 1,
            None => ADDRESSES,
        };
        addresses * (settings::LARGE_FROM.min(message.sending.size as u64) + MORE)
    };
    let of_one = model.transactions.iter().map(|transaction| {
        let sends = transaction.sends.iter();
        sends.map(|uid| size(&model.messages[uid.0])).sum::<u64>()
    });
    // What comes by MQTT and is no larger than 100 KiB is held in memory whole.
    let of_mqtt = model.messages.iter().filter(|message| message.of_mqtt);
    let payload = of_mqtt.map(|message| message.sending.size as u64).max();
    let largest = payload.unwrap_or(0).max(settings::LARGE_FROM);
    let clients = match model.limits.as_ref().is_some_and(Limits::blocks) {
        true => 6,
        false => 1,
    };
    of_one.max().unwrap_or(0) + (clients - 1 + ADDRESSES) * (largest + MORE)
}

/// Checks a queue's depaged messages. In order, it may hold what `max-read-page-bytes` and `-messages` allow plus the
/// message that reaches them, as much again of scheduled messages, and what it had read ahead. Ahead, it may hold that
/// amount once for closed consumers, and 1 + 1/2 + … + 1/7 of it for seven consumers, plus one message each.
fn what_is_read(queue: &Queue, state: &State) -> Result<(), Violation> {
    let all = queue.cursor.in_memory;
    let ahead = queue.cursor.ahead.memory();
    let Some(address) = state.addresses.get(queue.address_id()) else {
        return Ok(());
    };
    let entries = queue.entries();
    let largest = entries.map(|(_, entry)| entry.message.size()).max();
    let (messages, bytes) = (
        address.settings.max_read_page_messages.unwrap_or(u64::MAX),
        address.settings.max_read_page_bytes.unwrap_or(u64::MAX),
    );
    let within = |ledger: Ledger, times: u64, more: u64| {
        let bytes = bytes.saturating_mul(times);
        let one_each = (times + more) * largest.unwrap_or(0);
        ledger.messages <= messages.saturating_mul(times).saturating_add(more)
            && ledger.bytes <= bytes.saturating_add(one_each)
    };
    let in_order = Ledger {
        messages: all.messages - ahead.messages,
        bytes: all.bytes - ahead.bytes,
    };
    if within(in_order, 6, 7) && within(ahead, 4, 7) {
        return Ok(());
    }
    broken(format!(
        "{} has read {in_order:?} and ahead {ahead:?}; it may read {messages} messages, {bytes} bytes",
        queue.name()
    ))
}

/// Segments that the journal may hold beyond twice its live bytes: the one being written, and the one being compacted.
const SEGMENTS_SPARE: u64 = 2;

/// What the engine counts for a queue beside its name, in bytes.
const QUEUE_WEIGHT: u64 = 1_024;

/// Checks an idle broker, after every queue that certainly exists has been drained and every client has left. `may_lack_marks`: a broker
/// has ended while it could not store that a shared subscription ends with its members.
///
/// # Errors
/// Something is left, or the log takes more room than it may.
///
/// # Panics
/// If an invariant of the engine's own ledgers does not hold.
pub fn at_rest(
    process: &Process,
    model: &Model,
    disk: &Disk,
    may_lack_marks: bool,
) -> Result<(), Violation> {
    fold::nothing_waits(process.node())?;
    let engine = process.node().engine();
    if engine.client_count() > 0 {
        return broken(format!("{} clients are remembered", engine.client_count()));
    }
    let in_doubt = |name: &str| {
        let place = model.place_named(name).map(|place| &model.places[place.0]);
        place.is_some_and(|place| place.kind == Kind::Durable && !place.is_subscribed())
            || may_lack_marks && MQTT_SHARED.contains(&name)
    };
    for queue in engine
        .state()
        .queues
        .iter()
        .filter(|queue| !in_doubt(queue.name()))
    {
        let left = engine.state().message_count(queue.id());
        if queue.temporary || !queue.is_empty() || left > 0 {
            return broken(format!(
                "{} still exists with {left} messages, {} of them in memory: {:?}",
                queue.name(),
                queue.len(),
                queue.cursor
            ));
        }
    }
    // The queue of a stream consumer has no name to be listed by, but it has a weight.
    let queues = &engine.state().queues;
    let listed: u64 = queues
        .iter()
        .map(|it| it.name().len() as u64 + QUEUE_WEIGHT)
        .sum();
    if queues.weight() != listed {
        return broken("the queue of a stream consumer is left".to_owned());
    }
    pages_at_rest(process, disk, in_doubt)?;
    log_is_compact(process)
}

/// Checks that the journal takes little more than its live records.
///
/// # Errors
/// It takes more.
pub fn log_is_compact(process: &Process) -> Result<(), Violation> {
    let footprint = process.node().storage().footprint();
    let bound = 2 * footprint.live_bytes + SEGMENTS_SPARE * settings::SEGMENT as u64;
    if footprint.total_bytes > bound {
        return broken(format!(
            "the log takes more than {bound} bytes: {footprint:?}"
        ));
    }
    Ok(())
}

/// Checks that no page is left, except for queues whose content is in doubt, and that every page file has its page or
/// was set aside.
fn pages_at_rest(
    process: &Process,
    disk: &Disk,
    in_doubt: impl Fn(&str) -> bool,
) -> Result<(), Violation> {
    let engine = process.node().engine();
    let state = engine.state();
    for (id, page) in state.pages.iter() {
        let wanted = page.shares().any(|(queue, share)| {
            let queue = state.queues.get(*queue);
            !share.pending.is_empty() && queue.is_some_and(|queue| in_doubt(queue.name()))
        });
        if !wanted {
            return broken(format!("page {id} is left of {:?}", page.address));
        }
    }
    for (name, _) in disk.bulk.files() {
        if let Name::Page(id) = name
            && !disk.bulk.is_aside(name)
            && !disk.bulk.has_listed_mount_point()
            && state.pages.get(id).is_none()
        {
            return broken(format!("the file of page {id} is left"));
        }
    }
    if engine.page_backlog() > 0 {
        let bytes = engine.page_backlog();
        return broken(format!("{bytes} bytes count as not written to pages"));
    }
    Ok(())
}

fn broken(what: String) -> Result<(), Violation> {
    Err(Violation::new("bounded_memory", what))
}
