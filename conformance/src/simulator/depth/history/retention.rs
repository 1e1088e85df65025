// SPDX-License-Identifier: Apache-2.0
//! Follows the extent of each history on the active broker, and checks that retention deletes neither early nor late.

use hind_engine::address::histories::History;
use hind_ha::Node;
use hind_model::time::Now;

use super::ledger::Ledger;
use super::{ADDRESSES, Limit};
use crate::simulator::check::Violation;
use crate::simulator::counters::Counters;
use crate::simulator::depth::amqp::message::has_several_sections;
use crate::simulator::depth::model::{Model, Uid};

/// A page takes messages up to this part of a limit.
const PAGES_PER_LIMIT: u64 = 8;
/// The allowance for a message's headers in a page, in bytes.
const HEADERS: u64 = 1_000;

/// The allowance for the last blocks of a page and its large bodies, in bytes.
const PADDING: u64 = 8 * 4_096;

/// The bounds of a history, and when its messages were added.
#[derive(Debug, Default)]
pub struct Extent {
    /// The highest offset that has been its oldest. A crash may bring earlier ones back.
    pub first: u64,
    /// The offset after the last that readers may get.
    pub end: u64,
    /// By offset, the earliest and the latest time at which the message may have been added, ms since 1970.
    times: Vec<(u64, u64)>,
}

impl Extent {
    /// The offset of its next message.
    pub fn next(&self) -> u64 {
        self.times.len() as u64
    }

    /// The offset from which all messages are certainly of this time or later.
    pub fn first_since(&self, time: u64) -> u64 {
        self.times.partition_point(|(earliest, _)| *earliest < time) as u64
    }

    /// Whether a message is certainly older than this time.
    pub fn is_before(&self, offset: u64, time: u64) -> bool {
        let times = self.times.get(offset as usize);
        times.is_some_and(|(_, latest)| *latest < time)
    }
}

/// The observer of all histories.
#[derive(Debug)]
pub struct Retention {
    limit: Limit,
    /// The process that was observed last, and the time of that, ms since 1970.
    last: (u64, u64),
    /// The process that has been told of a nearly full disk.
    pub short: Option<u64>,
}

impl Retention {
    /// An observer of histories with this limit.
    pub fn new(limit: Limit) -> Self {
        Self {
            limit,
            last: (0, 0),
            short: None,
        }
    }

    /// Looks at the active broker after its turns.
    ///
    /// # Errors
    /// A history has lost messages within its limit, or exceeds the limit while the broker is idle.
    pub fn observe(
        &mut self,
        node: &Node,
        incarnation: u64,
        now: Now,
        ledgers: &mut [Ledger],
        model: &Model,
        counters: &mut Counters,
    ) -> Result<(), Violation> {
        let (observed, since) = std::mem::replace(&mut self.last, (incarnation, now.wall));
        let histories = &node.engine().state().histories;
        for (name, Ledger { extent, .. }) in ADDRESSES.into_iter().zip(ledgers) {
            let Some(history) = histories.named(name) else {
                (extent.end, extent.times) = (0, Vec::new());
                continue;
            };
            let bounds = history.bounds();
            if observed != incarnation {
                // The offsets that were not durable may have been given again.
                let unsure = extent.times.iter_mut().skip(extent.end as usize);
                unsure.for_each(|(_, latest)| *latest = now.wall);
            }
            extent.times.resize(bounds.next as usize, (since, now.wall));
            extent.end = history.end();
            let has_deleted = bounds.first > extent.first;
            extent.first = extent.first.max(bounds.first);
            if model.forked {
                continue;
            }
            if has_deleted {
                let reason = match self.short == Some(incarnation) {
                    true => Some("history.deleted_for_disk"),
                    false => self.reason_to_delete(
                        extent,
                        history,
                        histories.disk_bytes(),
                        model,
                        now.wall,
                    ),
                };
                counters.hit(reason.ok_or_else(|| self.broken("is trimmed within", history))?);
            }
            let has_work = || (node.engine().deadline(now)).is_some_and(|at| at <= now.monotonic);
            if self.is_exceeded(extent, history, histories.disk_bytes(), now.wall)
                && node.is_running_jobs()
                && !has_work()
            {
                return Err(self.broken("exceeds", history));
            }
        }
        Ok(())
    }

    /// The counter of the limit that the last deleted page may have exceeded.
    fn reason_to_delete(
        &self,
        extent: &Extent,
        history: &History,
        total: u64,
        model: &Model,
        wall: u64,
    ) -> Option<&'static str> {
        let had_more = |left, max: u64| left + max / PAGES_PER_LIMIT + largest_unit(model) > max;
        match self.limit {
            Limit::None => None,
            Limit::Age(age) => (extent.first <= extent.first_since(wall + 1 - age))
                .then_some("history.deleted_by_age"),
            Limit::Bytes(max) => {
                had_more(history.bytes(), max).then_some("history.deleted_by_size")
            }
            Limit::Total(max) => {
                had_more(total + PADDING, max).then_some("history.deleted_by_total")
            }
        }
    }

    fn is_exceeded(&self, extent: &Extent, history: &History, total: u64, wall: u64) -> bool {
        match self.limit {
            Limit::None => false,
            Limit::Age(age) => {
                extent.is_before(history.bounds().first, wall - age - age / PAGES_PER_LIMIT)
            }
            // The newest page stays whatever its size.
            Limit::Bytes(max) => history.bytes() > max && history.pages().nth(1).is_some(),
            Limit::Total(max) => total > max,
        }
    }

    fn broken(&self, how: &str, history: &History) -> Violation {
        let (bounds, bytes, limit) = (history.bounds(), history.bytes(), self.limit);
        Violation::new(
            "retention",
            format!("{bounds:?} with {bytes} bytes {how} {limit:?}"),
        )
    }
}

/// The bytes by which a page may exceed its size: those of the largest message or transaction.
fn largest_unit(model: &Model) -> u64 {
    let size = |uid: usize| {
        let message = &model.messages[uid];
        let forms = 1 + u64::from(message.of_amqp && has_several_sections(Uid(uid)));
        forms * message.sending.size as u64 + HEADERS
    };
    let transactions = model.transactions.iter();
    let transactions = transactions.map(|it| it.sends.iter().map(|uid| size(uid.0)).sum());
    let all = (0..model.messages.len()).map(size).chain(transactions);
    all.max().unwrap_or(0)
}
