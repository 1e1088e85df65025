// SPDX-License-Identifier: Apache-2.0
//! A client's flow control: the credit that it holds as a producer, and the credit that it returns as a consumer.

/// The producer credit of one address, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ProducerCredit {
    /// What may still be sent; negative after an overdraft.
    pub balance: i64,
    /// The address is full, and its policy is FAIL.
    pub is_refused: bool,
    /// Requested and not answered yet. A grant beyond the request makes it negative, which widens the window.
    pub(super) requested: i64,
}

impl ProducerCredit {
    /// How much to request before `size` bytes are sent, so that half a window remains.
    pub(super) fn wanted(&mut self, size: i64, window: i64) -> Option<i32> {
        let half = (window / 2).max(1);
        if self.balance.saturating_add(self.requested) >= size + half {
            return None;
        }
        let wanted = (size.max(half) - self.balance.min(0)).saturating_sub(self.requested);
        let wanted = i32::try_from(wanted.max(0)).unwrap_or(i32::MAX);
        self.requested += i64::from(wanted);
        (wanted > 0).then_some(wanted)
    }

    /// Takes the answer to a request.
    pub(super) fn answered(&mut self, credits: i32, is_refused: bool) {
        let credits = i64::from(credits.max(0));
        self.requested = self.requested.saturating_sub(credits);
        if is_refused {
            self.is_refused = true;
        } else {
            self.balance = self.balance.saturating_add(credits);
        }
    }
}

/// The credit that a consumer has used, which it returns whenever half its window is spent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ConsumerWindow {
    size: i32,
    spent: usize,
}

impl ConsumerWindow {
    /// A window of `size` bytes; −1: unlimited.
    pub const fn new(size: i32) -> Self {
        Self { size, spent: 0 }
    }

    /// The credit of a new consumer. A window of 0 allows one message at a time.
    pub const fn initial(&self) -> i32 {
        if self.size == 0 { 1 } else { self.size }
    }

    /// Counts a delivery that cost `size` bytes. Returns the credit to grant now, if any.
    pub fn spend(&mut self, size: usize) -> Option<i32> {
        let window = usize::try_from(self.size).ok()?;
        self.spent += size;
        (self.spent >= window / 2)
            .then(|| i32::try_from(std::mem::take(&mut self.spent)).unwrap_or(i32::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_grant_beyond_the_request_widens_the_window_once() {
        const GIVEN: i32 = 524_288;
        let mut credit = ProducerCredit::default();
        let mut asked = Vec::new();
        for _ in 0..10_000 {
            if let Some(wanted) = credit.wanted(1_000, 65_536) {
                asked.push(wanted);
                credit.answered(wanted.max(GIVEN), false);
            }
            credit.balance -= 1_000;
            assert!((0..=2 * i64::from(GIVEN)).contains(&credit.balance));
        }
        assert_eq!(asked[0], 32_768);
        assert!(asked[1..].iter().all(|wanted| *wanted == GIVEN));
    }

    #[test]
    fn an_overdraft_is_requested_once_on_top_of_the_window() {
        let mut credit = ProducerCredit {
            balance: -5_000,
            ..ProducerCredit::default()
        };
        assert_eq!(credit.wanted(0, 1_000), Some(5_500));
        assert_eq!(credit.wanted(0, 1_000), None);
        credit.answered(5_500, false);
        assert_eq!((credit.balance, credit.wanted(0, 1_000)), (500, None));
    }
}
