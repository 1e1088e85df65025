// SPDX-License-Identifier: Apache-2.0
//! The bounded queue between the node's turn and the export thread.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use hind_model::trace::Span;
use parking_lot::{Condvar, Mutex};

/// Spans that wait for their export. A full queue drops new ones.
#[derive(Debug)]
pub(crate) struct SpanQueue {
    capacity: usize,
    batch_size: usize,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    spans: VecDeque<Span>,
    dropped: u64,
    is_closed: bool,
}

impl SpanQueue {
    pub fn new(capacity: usize, batch_size: usize) -> Self {
        Self {
            capacity,
            batch_size,
            state: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Empties `spans` into the queue.
    pub fn put(&self, spans: &mut Vec<Span>) {
        let mut state = self.state.lock();
        let before = state.spans.len();
        let taken = spans.len().min(self.capacity - before);
        state.dropped += (spans.len() - taken) as u64;
        state.spans.extend(spans.drain(..).take(taken));
        if before == 0 || (before..state.spans.len()).contains(&(self.batch_size - 1)) {
            self.changed.notify_one();
        }
    }

    /// Waits for a span, and then up to `delay` for a whole batch, which it appends. Returns false if the queue is closed and
    /// empty.
    pub fn take(&self, delay: Duration, batch: &mut Vec<Span>) -> bool {
        let mut state = self.state.lock();
        let is_below = |count| move |it: &mut State| it.spans.len() < count && !it.is_closed;
        self.changed.wait_while(&mut state, is_below(1));
        self.changed
            .wait_while_for(&mut state, is_below(self.batch_size), delay);
        let count = state.spans.len().min(self.batch_size);
        batch.extend(state.spans.drain(..count));
        count > 0
    }

    /// Waits until `deadline`. Returns false at once if the queue is closed.
    pub fn pause_until(&self, deadline: Instant) -> bool {
        let mut state = self.state.lock();
        self.changed
            .wait_while_until(&mut state, |it| !it.is_closed, deadline);
        !state.is_closed
    }

    /// The number of spans that were ever dropped.
    pub fn dropped(&self) -> u64 {
        self.state.lock().dropped
    }

    pub fn close(&self) {
        self.state.lock().is_closed = true;
        self.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use hind_model::id::MessageId;
    use hind_model::trace::Step;

    use super::*;

    const NEVER: Duration = Duration::from_secs(3600);

    fn spans(ids: std::ops::Range<u64>) -> Vec<Span> {
        let span = |id| Span {
            trace: 1,
            id,
            parent: 1,
            state: None,
            step: Step::Wait,
            end: Default::default(),
            duration: Duration::ZERO,
            address: "a".into(),
            queue: None,
            message: MessageId(id),
            user_id: None,
        };
        ids.map(span).collect()
    }

    #[test]
    fn a_full_queue_drops_and_counts_new_spans_and_a_closed_one_gives_the_rest() {
        let (queue, mut offered, mut batch) = (SpanQueue::new(5, 3), spans(0..8), Vec::new());
        queue.put(&mut offered);
        assert_eq!((offered.len(), queue.dropped()), (0, 3));
        assert!(queue.take(NEVER, &mut batch));
        assert_eq!(batch, spans(0..3));
        queue.close();
        assert!(queue.take(NEVER, &mut batch) && !queue.take(NEVER, &mut batch));
        assert_eq!(batch, spans(0..5));
        assert!(!queue.pause_until(Instant::now() + NEVER));
    }

    #[test]
    fn the_span_that_completes_a_batch_wakes_the_exporter() {
        let (queue, mut batch) = (SpanQueue::new(100, 50), Vec::new());
        std::thread::scope(|scope| {
            scope.spawn(|| queue.take(NEVER, &mut batch));
            (0..50).for_each(|id| queue.put(&mut spans(id..id + 1)));
        });
        assert_eq!(batch, spans(0..50));
    }
}
