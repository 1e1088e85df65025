// SPDX-License-Identifier: Apache-2.0
//! The messages of a queue, counted by the queue that they came from.

use hind_model::json::Json;
use hind_model::message::Message;
use hind_model::message::properties::ORIGINAL_QUEUE;
use hind_model::ordered::OrderedMap;

use crate::management::details::Death;

/// The reasons that are counted for one origin. A client can set any.
const REASONS_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Origins {
    by_queue: OrderedMap<String, Origin>,
    /// An origin or a reason is left out.
    pub is_truncated: bool,
}

#[derive(Debug, Default)]
struct Origin {
    count: u64,
    reasons: Vec<(String, u64)>,
    /// The latest time of a [`Death`]; 0 if none is known.
    latest: u64,
}

impl Origins {
    /// Counts a message, unless its origin would be one more than `origins_max`.
    pub fn add(&mut self, message: &Message, origins_max: usize) {
        let name = message.properties.text(ORIGINAL_QUEUE).unwrap_or_default();
        if !self.by_queue.contains_key(name) && self.by_queue.len() < origins_max {
            self.by_queue.insert(name.to_owned(), Origin::default());
        }
        let Some(origin) = self.by_queue.get_mut(name) else {
            self.is_truncated = true;
            return;
        };
        origin.count += 1;
        let Some(death) = Death::of(message) else {
            return;
        };
        origin.latest = origin.latest.max(death.time.unwrap_or(0));
        let reasons = &mut origin.reasons;
        match reasons.iter().position(|(own, _)| own == death.reason) {
            Some(index) => reasons[index].1 += 1,
            None if reasons.len() < REASONS_MAX => reasons.push((death.reason.to_owned(), 1)),
            None => self.is_truncated = true,
        }
    }

    pub fn into_json(self) -> Json {
        let reason = |(reason, count): (String, u64)| {
            Json::object([("deadReason", reason.into()), ("count", count.into())])
        };
        let row = |(name, origin): (String, Origin)| {
            let reasons = origin.reasons.into_iter().map(reason).collect();
            Json::object([
                ("originalQueue", name.into()),
                ("count", origin.count.into()),
                ("reasons", Json::List(reasons)),
                ("lastDeadTime", origin.latest.into()),
            ])
        };
        Json::List(self.by_queue.into_iter().map(row).collect())
    }
}
