// SPDX-License-Identifier: Apache-2.0
//! Changes a queue's options, and resets its message groups.

use hind_model::event::Refusal;
use hind_model::id::QueueId;
use hind_model::selector::Selector;

use crate::journal::record::Record;
use crate::queue::update::QueueUpdate;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::facts::{Fact, Subject};
use crate::turn::Turn;

/// Unpins a message group from its consumer, or all groups if `group` is `None`.
pub(crate) fn reset_group(store: &mut Store, id: QueueId, group: Option<&str>) {
    let Some(queue) = store.queue_mut(id) else {
        return;
    };
    match group {
        Some(group) => queue.reset_group(group),
        None => queue.reset_groups(),
    }
    store.mark_dirty(id);
}

/// Updates a queue, keeping its messages and consumers. A refused update changes nothing.
///
/// # Errors
/// See [`Engine::update_queue`](crate::engine::Engine::update_queue).
pub(crate) fn update_queue(
    store: &mut Store,
    cause: Cause<'_>,
    id: QueueId,
    update: QueueUpdate,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let queue = store.queue(id);
    let queue = queue.ok_or_else(|| Refusal::QueueMissing(id.to_string().into()))?;
    let mut record = queue.record().clone();
    if let Some(routing) = update.routing {
        let address = store.address(record.address);
        if !address.is_some_and(|address| address.has(routing)) {
            return Err(Refusal::RoutingTypeMismatch(queue.address_name().clone()));
        }
        record.routing = routing;
    }
    if let Some(filter) = update.filter {
        Selector::parse(&filter).map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
        record.filter = filter;
    }
    let options = update.options.over(queue.options().clone());
    let too_many = |max: u32| queue.consumers().len() > max as usize;
    if options.max_consumers.is_some_and(too_many) {
        return Err(Refusal::MaxConsumers(queue.name().clone()));
    }
    record.options = options.to_record();
    record.user = update.user.unwrap_or(record.user);
    let durable = queue.is_stored();
    if record == *queue.record() {
        return Ok(());
    }
    if record.filter != queue.record().filter {
        store.note(Fact::FilterChanged(id));
    }
    match durable {
        true => store.write(None, &[Record::Queue(record)], true, turn),
        false => store.state_mut().put_queue(record, false),
    }
    store
        .mirrors_mut()
        .announce(Subject::Queue(id), true, cause.via);
    store.mark_dirty(id);
    Ok(())
}
