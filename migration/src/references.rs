// SPDX-License-Identifier: Apache-2.0
//! The queues that each journal message is on, from the updates of its record.

use hind_engine::journal::record::Route;
use hind_model::id::QueueId;
use smallvec::SmallVec;

use crate::Error;
use crate::context::Context;
use crate::journal::{Item, Journal, kind};

pub(crate) type Routes = SmallVec<[Route; 1]>;

/// A message that is on at least one queue.
#[derive(Debug)]
pub(crate) struct Live<'a> {
    pub item: &'a Item,
    /// Sorted by queue.
    pub routes: Routes,
    /// The index of its first remaining reference among the records.
    position: usize,
}

#[derive(Clone, Copy, Debug)]
enum Update {
    Reference,
    Acknowledge,
    DeliveryCount(u32),
    Scheduled(u64),
}

/// Whether [`live_messages`] reads records of this type.
pub(crate) fn is_of_message(kind: u8) -> bool {
    use kind::{ACKNOWLEDGE, DELIVERY_COUNT, REFERENCE, SCHEDULED};
    kind::is_message(kind) || matches!(kind, REFERENCE | ACKNOWLEDGE | DELIVERY_COUNT | SCHEDULED)
}

/// The live messages among `items` in Artemis's order of delivery, which is that of their references and not of their ids.
/// Also returns a reference to each message whose own record is missing.
pub(crate) fn live_messages<'a>(
    cx: &mut Context<'_>,
    journal: &Journal,
    items: &'a [Item],
) -> Result<(Vec<Live<'a>>, Vec<&'a Item>), Error> {
    let positions = items.iter().enumerate();
    let positions = positions.filter(|(_, item)| is_of_message(item.kind));
    let mut by_id: Vec<(u64, usize)> = positions.map(|(at, item)| (item.id, at)).collect();
    by_id.sort_unstable();
    let (mut live, mut orphans, mut updates) = (Vec::new(), Vec::new(), Vec::new());
    for records in by_id.chunk_by(|a, b| a.0 == b.0) {
        let mut message = None;
        updates.clear();
        for &(_, position) in records {
            let item = &items[position];
            if kind::is_message(item.kind) {
                message = Some(item);
            } else if let Some((queue, update)) = read_update(item) {
                updates.push((queue, position, update));
            } else {
                cx.skip(journal.malformed(item))?;
            }
        }
        match (remaining_routes(&mut updates), message) {
            (Some((position, routes)), Some(item)) => live.push(Live {
                item,
                routes,
                position,
            }),
            (Some((position, _)), None) => orphans.push(&items[position]),
            (None, _) => {}
        }
    }
    live.sort_unstable_by_key(|it| it.position);
    Ok((live, orphans))
}

fn read_update(item: &Item) -> Option<(QueueId, Update)> {
    let mut from = item.fields();
    let queue = QueueId(from.u64()?);
    let update = match item.kind {
        kind::REFERENCE => Update::Reference,
        kind::ACKNOWLEDGE => Update::Acknowledge,
        kind::DELIVERY_COUNT => Update::DeliveryCount(from.i32()?.try_into().unwrap_or(0)),
        _ => Update::Scheduled(from.i64()?.try_into().unwrap_or(0)),
    };
    Some((queue, update))
}

/// Applies the updates of one message. Returns the position of the first reference that remains, and the routes.
fn remaining_routes(updates: &mut [(QueueId, usize, Update)]) -> Option<(usize, Routes)> {
    updates.sort_unstable_by_key(|(queue, position, _)| (*queue, *position));
    let (mut first, mut routes) = (usize::MAX, Routes::new());
    for of_queue in updates.chunk_by(|a, b| a.0 == b.0) {
        let mut reference: Option<(usize, Route)> = None;
        for &(queue, position, update) in of_queue {
            match (update, &mut reference) {
                (Update::Reference, _) => reference = Some((position, new_route(queue))),
                (Update::Acknowledge, _) => reference = None,
                (Update::DeliveryCount(count), Some((_, route))) => route.count = count,
                (Update::Scheduled(at), Some((_, route))) => route.scheduled = at,
                (_, None) => {}
            }
        }
        if let Some((position, route)) = reference {
            first = first.min(position);
            routes.push(route);
        }
    }
    (!routes.is_empty()).then_some((first, routes))
}

pub(crate) fn new_route(queue: QueueId) -> Route {
    Route {
        queue,
        count: 0,
        scheduled: 0,
    }
}
