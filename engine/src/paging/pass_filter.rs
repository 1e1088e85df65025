// SPDX-License-Identifier: Apache-2.0
//! Decides how far one read of a page goes, and which of its messages a queue looks at.

use hind_model::id::QueueId;
use hind_model::message::Message;

use super::depage::Pass;
use super::intake::origin_at;
use crate::address::pages::Page;
use crate::queue::Queue;
use crate::queue::page_cursor::{Place, Purpose};
use crate::queue::page_summary::{Block, Summarizer};
use crate::state::State;

use crate::store::Store;

/// Examines the messages of one [`Pass`] in order. A search evaluates selectors until its budget is spent.
pub(super) struct PassFilter<'a> {
    state: &'a State,
    queue: &'a Queue,
    page: &'a Page,
    pass: Pass,
    until: u32,
    budget: usize,
    summarizer: Option<Summarizer<'a>>,
}

/// What a [`PassFilter`] leaves to be recorded.
pub(super) struct PassSummary {
    work: usize,
    blocks: Vec<Block>,
}

/// The most evaluations of selectors in one step of a search.
pub(super) fn search_budget(state: &State) -> usize {
    state.work().portion().saturating_mul(4)
}

/// About how many bytes of a page from `from` on a search or a read for due messages can use.
pub(super) fn useful_length(state: &State, queue: &Queue, purpose: Purpose, from: Place) -> u64 {
    let Some(page) = state.pages().get(from.page) else {
        return 0;
    };
    let messages = match (purpose, queue.summaries().block_at(from)) {
        (Purpose::Search, Some(block)) => u64::from(block.end.index - from.index),
        (Purpose::Search, None) => (search_budget(state) / queue.search_cost(from).max(1)) as u64,
        _ => u64::from(queue.cursor().parts.until.saturating_sub(from.index)),
    };
    let average = page.written / u64::from(page.in_file.max(1));
    average.saturating_mul(messages.saturating_add(1))
}

impl<'a> PassFilter<'a> {
    /// `None` if the queue or the page is gone.
    pub fn new(state: &'a State, pass: Pass) -> Option<Self> {
        let queue = state.queues().get(pass.queue)?;
        let page = state.pages().get(pass.from.page)?;
        let (summaries, is_search) = (queue.summaries(), pass.purpose == Purpose::Search);
        let summarizer = is_search.then(|| summaries.summarizer(pass.from)).flatten();
        let until = match (pass.purpose, &summarizer) {
            (Purpose::Next, _) => u32::MAX,
            (Purpose::Due, _) => queue.cursor().parts.until,
            (Purpose::Search, Some(summarizer)) => summarizer.until,
            // The next block may be skipped.
            (Purpose::Search, None) => {
                (summaries.block_at(pass.from)).map_or(u32::MAX, |it| it.end.index)
            }
        };
        Some(Self {
            state,
            queue,
            page,
            pass,
            until: until.min(page.visible()),
            budget: search_budget(state),
            summarizer,
        })
    }

    pub fn pass(&self) -> Pass {
        self.pass
    }

    /// The index at which the pass ends at the latest.
    pub fn until(&self) -> u32 {
        self.until
    }

    pub fn ends_before(&self, index: u32) -> bool {
        index >= self.until || self.budget == 0
    }

    pub fn is_pending(&self, index: u32) -> bool {
        let share = self.page.share(self.pass.queue);
        share.is_some_and(|it| it.pending.contains(index))
    }

    /// Whether [`PassFilter::passes`] holds for every message.
    pub fn passes_all(&self) -> bool {
        self.pass.purpose != Purpose::Search
    }

    /// Whether the queue may need a pending message.
    pub fn passes(&mut self, at: Place, message: &Message) -> bool {
        if self.passes_all() {
            return true;
        }
        if let Some(summarizer) = &mut self.summarizer {
            summarizer.add(at, message);
        }
        self.budget = self.budget.saturating_sub(1);
        let origin = origin_at(self.state, at);
        let takers = (self.queue).searching_for(self.pass.from, message, origin, &mut self.budget);
        !takers.is_empty()
    }

    /// Ends the pass before `end`.
    pub fn finish(self, end: Place) -> PassSummary {
        PassSummary {
            work: search_budget(self.state) - self.budget,
            blocks: self.summarizer.map(|it| it.finish(end)).unwrap_or_default(),
        }
    }
}

impl PassSummary {
    pub fn record(self, store: &mut Store, id: QueueId) {
        store.spend_each(self.work);
        if let Some(queue) = store.queue_mut(id) {
            queue.add_summaries(self.blocks);
        }
    }
}
