// SPDX-License-Identifier: Apache-2.0
//! The columns of `listQueueStates`, which Artemis does not have: some of `listQueues`, with each queue's state and rates.

use hind_model::json::Json;

use super::queues::attribute;
use super::{Column, List, Shown};
use crate::management::explain;
use crate::management::operation::{Arguments, Call, Look, Outcome};
use crate::management::pending_reply::Content;
use crate::queue::Queue;

const QUEUE_STATES: List<Queue> = List {
    columns: &[
        attribute("name", "getName"),
        attribute("address", "getAddress"),
        attribute("routingType", "getRoutingType"),
        attribute("paused", "isPaused"),
        attribute("enabled", "isEnabled"),
        attribute("temporary", "isTemporary"),
        attribute("internalQueue", "isInternalQueue"),
        attribute("messageCount", "getMessageCount"),
        attribute("deliveringCount", "getDeliveringCount"),
        attribute("consumerCount", "getConsumerCount"),
        attribute("messagesAdded", "getMessagesAdded"),
        attribute("messagesAcked", "getMessagesAcknowledged"),
        column("state", |of| explain::state_of(of).into()),
        column("inRate", |of| rate(of, 0)),
        column("outRate", |of| rate(of, 1)),
    ],
    sorted_by: "name",
};

const fn column(name: &'static str, value: fn(Look<'_, Queue>) -> Json) -> Column<Queue> {
    let shown = Shown::Text;
    Column { name, shown, value }
}

fn rate(of: Look<'_, Queue>, place: usize) -> Json {
    of.management.rates.of(of.at).map(|it| it[place]).into()
}

impl Call<'_, '_> {
    /// `listQueueStates(options, page, pageSize)`.
    pub(in crate::management) fn list_queue_states(&mut self, with: Arguments<'_>) -> Outcome {
        let mut listing = QUEUE_STATES.listing(with)?;
        listing.row_units = explain::QUICK_UNITS;
        let rates = &mut self.management.rates;
        rates.begin_sampling(self.turn.now.monotonic);
        if rates.continue_sampling(self.router.store) {
            return self.start_list(listing);
        }
        self.later = Some(Content::List(Box::new(listing)));
        Ok(Json::Null)
    }
}
