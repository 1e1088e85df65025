// SPDX-License-Identifier: Apache-2.0
//! What was asked of the engine and is not answered yet, by ticket.

use std::collections::{BTreeMap, VecDeque};

use hind_model::id::Ticket;

/// Tickets from here on are those of questions that may stay open for any time.
const PATIENT: u64 = 1 << 63;

/// Something the engine will answer, and what is then to be said.
#[derive(Debug)]
pub(crate) struct Request<T> {
    /// The session that has asked.
    pub session: u32,
    /// What it waits for.
    pub expected: T,
}

/// Open requests in the order in which they were made, which is nearly that of their answers.
///
/// *Invariants*: the front is open; ticket `first + n` is at place `n`.
#[derive(Debug)]
pub(crate) struct Requests<T> {
    first: u64,
    open: VecDeque<Option<Request<T>>>,
    /// Those that may wait long and would keep everything behind them in the list.
    patient: BTreeMap<u64, Request<T>>,
    next_patient: u64,
    /// Sessions that wait until everything up to a ticket is answered, whoever has asked it; by ticket.
    waiting: VecDeque<(Ticket, u32)>,
}

impl<T> Default for Requests<T> {
    fn default() -> Self {
        Self {
            first: 1,
            open: VecDeque::new(),
            patient: BTreeMap::new(),
            next_patient: PATIENT,
            waiting: VecDeque::new(),
        }
    }
}

impl<T> Requests<T> {
    /// A ticket for something that is answered soon.
    pub fn open(&mut self, session: u32, expected: T) -> Ticket {
        self.open.push_back(Some(Request { session, expected }));
        Ticket(self.first + self.open.len() as u64 - 1)
    }

    /// A ticket for something that may have to wait for others, for ever perhaps.
    pub fn open_patient(&mut self, session: u32, expected: T) -> Ticket {
        let ticket = self.next_patient;
        self.next_patient += 1;
        self.patient.insert(ticket, Request { session, expected });
        Ticket(ticket)
    }

    /// The last ticket given for something that is answered soon; 0: none yet.
    pub fn last(&self) -> Ticket {
        Ticket(self.first + self.open.len() as u64 - 1)
    }

    /// Whether everything up to that ticket is answered.
    pub fn is_answered_to(&self, ticket: Ticket) -> bool {
        ticket.0 < self.first
    }

    /// A session waits until everything that has been asked by now is answered.
    pub fn wait(&mut self, session: u32) {
        let entry = (self.last(), session);
        if self.waiting.back() != Some(&entry) {
            self.waiting.push_back(entry);
        }
    }

    /// The next session that has waited for what is answered now.
    pub fn next_relieved(&mut self) -> Option<u32> {
        let (ticket, _) = self.waiting.front()?;
        if !self.is_answered_to(*ticket) {
            return None;
        }
        self.waiting.pop_front().map(|(_, session)| session)
    }

    /// It is answered. `None`: it was answered before.
    pub fn take(&mut self, ticket: Ticket) -> Option<Request<T>> {
        if ticket.0 >= PATIENT {
            return self.patient.remove(&ticket.0);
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
        let patient = requests.open_patient(9, 90);
        for at in [1, 0, 3, 2] {
            let found = requests
                .take(tickets[at])
                .map(|it| (it.session, it.expected));
            assert_eq!(found, Some((at as u32, at as u32 * 10)));
            assert!(requests.take(tickets[at]).is_none());
        }
        assert!(requests.open.is_empty());
        assert_eq!(requests.open(7, 70), Ticket(5));
        assert_eq!(requests.take(patient).map(|it| it.expected), Some(90));
        assert!(requests.take(patient).is_none() && requests.take(Ticket(0)).is_none());
    }
}
