// SPDX-License-Identifier: Apache-2.0
//! Changing a queue that is there.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::QueueId;
use hind_model::selector::Selector;

use crate::engine::{Engine, Turn};
use crate::storage::record::Record;

/// What is to be another about a queue; `None`: nothing, it stays as it is.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueUpdate {
    /// Its routing type, which its address must have.
    pub routing: Option<RoutingType>,
    /// What enters from now on; empty: everything.
    pub filter: Option<Arc<str>>,
    /// Who it is said to belong to.
    pub user: Option<Arc<str>>,
    /// The rest.
    pub options: QueueOptionsOverrides,
}

impl Engine {
    /// Changes a queue; messages and consumers stay. Refused, nothing has changed.
    ///
    /// # Errors
    /// [`Refusal::QueueMissing`], [`Refusal::InvalidSelector`], [`Refusal::RoutingTypeMismatch`] if the address does not
    /// have the routing type, [`Refusal::MaxConsumers`] if it has more consumers than it is to have.
    pub fn update_queue(
        &mut self,
        id: QueueId,
        update: QueueUpdate,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let queue = self.state.queues.get(id);
        let queue = queue.ok_or_else(|| Refusal::QueueMissing(id.to_string().into()))?;
        let mut record = queue.record.clone();
        if let Some(routing) = update.routing {
            let address = self.state.addresses.get(record.address);
            if !address.is_some_and(|address| address.has(routing)) {
                return Err(Refusal::RoutingTypeMismatch(queue.address.clone()));
            }
            record.routing = routing;
        }
        if let Some(filter) = update.filter {
            Selector::parse(&filter)
                .map_err(|error| Refusal::InvalidSelector(error.to_string()))?;
            record.filter = filter;
        }
        let options = update.options.over(queue.options.clone());
        let too_many = |max: u32| queue.consumers.len() > max as usize;
        if options.max_consumers.is_some_and(too_many) {
            return Err(Refusal::MaxConsumers(queue.name().clone()));
        }
        record.options = options.to_record();
        record.user = update.user.unwrap_or(record.user);
        let durable = queue.durable;
        if record == queue.record {
            return Ok(());
        }
        match durable {
            true => self.commit(None, &[Record::Queue(record)], true, turn),
            false => self.state.put_queue(record, false),
        }
        self.mark_dirty(id);
        Ok(())
    }
}
