// SPDX-License-Identifier: Apache-2.0
//! The requests that wait for a reply from the engine, by ticket.

use std::collections::{BTreeMap, VecDeque};

use hind_model::id::Ticket;

/// The first ticket of the unordered requests, which may stay open indefinitely.
const UNORDERED: u64 = 1 << 63;

/// A request that waits for the engine's reply.
#[derive(Debug)]
pub(crate) struct Request<T> {
    /// The session that made it.
    pub session: u32,
    /// What to do with the reply.
    pub expected: T,
}

/// Open requests in the order in which they were made, which is nearly that of their replies.
///
/// *Invariants*: the front is open; ticket `first + n` is at index `n`.
#[derive(Debug)]
pub(crate) struct Requests<T> {
    first: u64,
    open: VecDeque<Option<Request<T>>>,
    /// Requests that may wait long. In `open` they would keep all later entries from being removed.
    unordered: BTreeMap<u64, Request<T>>,
    next_unordered: u64,
    /// Sessions that wait until all requests of the connection up to a ticket are answered, in ticket order.
    waiting: VecDeque<(Ticket, u32)>,
}

impl<T> Default for Requests<T> {
    fn default() -> Self {
        Self {
            first: 1,
            open: VecDeque::new(),
            unordered: BTreeMap::new(),
            next_unordered: UNORDERED,
            waiting: VecDeque::new(),
        }
    }
}

impl<T> Requests<T> {
    /// A ticket for a request that is answered soon.
    pub fn open(&mut self, session: u32, expected: T) -> Ticket {
        self.open.push_back(Some(Request { session, expected }));
        Ticket(self.first + self.open.len() as u64 - 1)
    }

    /// A ticket for a request that may stay open indefinitely.
    pub fn open_unordered(&mut self, session: u32, expected: T) -> Ticket {
        let ticket = self.next_unordered;
        self.next_unordered += 1;
        self.unordered.insert(ticket, Request { session, expected });
        Ticket(ticket)
    }

    /// The last ticket from [`Requests::open`]; 0: none yet.
    pub fn last(&self) -> Ticket {
        Ticket(self.first + self.open.len() as u64 - 1)
    }

    /// Whether everything up to that ticket is answered.
    pub fn is_answered_up_to(&self, ticket: Ticket) -> bool {
        ticket.0 < self.first
    }

    /// Registers a session that waits until all requests made so far are answered.
    pub fn wait(&mut self, session: u32) {
        let entry = (self.last(), session);
        if self.waiting.back() != Some(&entry) {
            self.waiting.push_back(entry);
        }
    }

    /// The next session whose wait is over.
    pub fn next_ready(&mut self) -> Option<u32> {
        let (ticket, _) = self.waiting.front()?;
        if !self.is_answered_up_to(*ticket) {
            return None;
        }
        self.waiting.pop_front().map(|(_, session)| session)
    }

    /// Removes an answered request. `None`: it was answered before.
    pub fn take(&mut self, ticket: Ticket) -> Option<Request<T>> {
        if ticket.0 >= UNORDERED {
            return self.unordered.remove(&ticket.0);
        }
        let at = usize::try_from(ticket.0.checked_sub(self.first)?).ok()?;
        let taken = self.open.get_mut(at)?.take();
        while let Some(None) = self.open.front() {
            self.open.pop_front();
            self.first += 1;
        }
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_find_their_requests_in_any_order_and_once() {
        let mut requests = Requests::default();
        let tickets: Vec<_> = (0..4).map(|n| requests.open(n, n * 10)).collect();
        let unordered = requests.open_unordered(9, 90);
        for at in [1, 0, 3, 2] {
            let found = requests
                .take(tickets[at])
                .map(|it| (it.session, it.expected));
            assert_eq!(found, Some((at as u32, at as u32 * 10)));
            assert!(requests.take(tickets[at]).is_none());
        }
        assert!(requests.open.is_empty());
        assert_eq!(requests.open(7, 70), Ticket(5));
        assert_eq!(requests.take(unordered).map(|it| it.expected), Some(90));
        assert!(requests.take(unordered).is_none() && requests.take(Ticket(0)).is_none());
    }
}
