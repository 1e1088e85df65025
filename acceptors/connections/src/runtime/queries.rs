// SPDX-License-Identifier: Apache-2.0
//! The tasks that wait for the answers to management queries.

use std::sync::Arc;

use hind_model::id::Ticket;
use hind_model::management::{Answer, Cause, Fault};
use parking_lot::Mutex;
use rustc_hash::FxHashMap;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// Queries that the node has at a time. Further ones wait in their tasks.
const QUERIES_MAX: usize = 256;

type Waiter = (oneshot::Sender<Result<Answer, Fault>>, OwnedSemaphorePermit);

/// The queries that the node has not answered.
///
/// A query keeps its permit until the node answers, even if its task has given up, so that abandoned requests cannot pile
/// up in the node.
#[derive(Debug)]
pub(super) struct Queries {
    permits: Arc<Semaphore>,
    waiters: Mutex<Waiters>,
}

#[derive(Debug, Default)]
struct Waiters {
    by_ticket: FxHashMap<Ticket, Waiter>,
    last: u64,
}

impl Default for Queries {
    fn default() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(QUERIES_MAX)),
            waiters: Mutex::default(),
        }
    }
}

impl Queries {
    /// Calls `submit` with a new ticket, and waits for its answer.
    pub async fn ask(&self, submit: impl FnOnce(Ticket)) -> Result<Answer, Fault> {
        let permit = Arc::clone(&self.permits).acquire_owned().await;
        let permit = permit.map_err(|_| stopped())?;
        let (sender, answer) = oneshot::channel();
        let ticket = {
            let mut waiters = self.waiters.lock();
            // Checked under the lock, or the waiter could be added after `close` has removed all.
            if self.permits.is_closed() {
                return Err(stopped());
            }
            waiters.last += 1;
            let ticket = Ticket(waiters.last);
            waiters.by_ticket.insert(ticket, (sender, permit));
            ticket
        };
        submit(ticket);
        answer.await.unwrap_or_else(|_| Err(stopped()))
    }

    pub fn answer(&self, ticket: Ticket, answer: Result<Answer, Fault>) {
        let waiter = self.waiters.lock().by_ticket.remove(&ticket);
        if let Some((sender, _permit)) = waiter {
            // The task may have given up.
            let _ = sender.send(answer);
        }
    }

    /// Fails all present and future queries: the node has no more turns.
    pub fn close(&self) {
        self.permits.close();
        self.waiters.lock().by_ticket.clear();
    }
}

/// Closes the queries when it is dropped.
#[derive(Debug)]
pub(super) struct CloseOnDrop<'a>(pub &'a Queries);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

fn stopped() -> Fault {
    Fault::new(Cause::Passive, "The broker is stopping or restarting")
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use hind_model::json::Json;

    use super::*;

    fn poll<T>(future: std::pin::Pin<&mut impl Future<Output = T>>) -> Poll<T> {
        future.poll(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn abandoned_queries_hold_their_permits_only_until_the_node_answers() {
        let queries = Queries::default();
        let mut tickets = Vec::new();
        for _ in 0..2 * QUERIES_MAX {
            assert!(poll(pin!(queries.ask(|it| tickets.push(it)))).is_pending());
        }
        assert_eq!(tickets.len(), QUERIES_MAX);
        for ticket in tickets {
            queries.answer(ticket, Ok(Answer::Value(Json::Null)));
        }
        assert_eq!(queries.permits.available_permits(), QUERIES_MAX);
        assert!(queries.waiters.lock().by_ticket.is_empty());
    }

    #[test]
    fn closing_fails_waiting_and_later_queries() {
        let queries = Queries::default();
        let mut waiting = pin!(queries.ask(|_| ()));
        assert!(poll(waiting.as_mut()).is_pending());
        drop(CloseOnDrop(&queries));
        assert_eq!(poll(waiting), Poll::Ready(Err(stopped())));
        assert_eq!(poll(pin!(queries.ask(|_| ()))), Poll::Ready(Err(stopped())));
    }
}
