// SPDX-License-Identifier: Apache-2.0
//! The credit of one consumer, which its client counts in bytes of frames and the engine in bytes of messages.

/// Unlimited credit: more than can be used up, and small enough that sums do not overflow.
const UNLIMITED: i64 = i64::MAX / 4;

/// The remaining credit of a consumer as the client and the engine count it, in bytes.
///
/// The engine is sent only differences, so deliveries that are in flight cannot distort the balance. A correction is sent only
/// when the client has granted credit, or when one side would stop delivering and the other would not.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Balance {
    /// The credit by the client's count, in bytes of frames.
    client: i64,
    /// The credit by the engine's count.
    engine: i64,
    /// The client has granted credit since the last correction.
    has_new_grant: bool,
}

impl Balance {
    /// Adds a grant from the client: −1 is unlimited, and 0 withdraws the remaining credit.
    pub fn granted(&mut self, credits: i32) {
        self.client = match credits {
            ..0 => UNLIMITED,
            0 => 0,
            _ => (self.client + i64::from(credits)).min(UNLIMITED),
        };
        self.has_new_grant = true;
    }

    /// The engine has delivered a message of that size.
    pub fn charged(&mut self, size: u64) {
        self.engine -= i64::try_from(size).unwrap_or(i64::MAX / 16);
    }

    /// A frame of that size has gone to the client.
    pub fn sent(&mut self, size: usize) {
        self.client -= size as i64;
    }

    /// Whether the client has credit left.
    pub fn is_open(&self) -> bool {
        self.client > 0
    }

    /// The difference to send to the engine, if a correction is needed.
    pub fn correction(&mut self) -> Option<i64> {
        let disagree = (self.client > 0) != (self.engine > 0);
        if !disagree && !std::mem::take(&mut self.has_new_grant) {
            return None;
        }
        self.has_new_grant = false;
        let difference = self.client - self.engine;
        self.engine = self.client;
        (difference != 0).then_some(difference)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Delivers while the engine has credit, applying every correction, and returns the number of messages.
    fn delivers(balance: &mut Balance, engine: &mut i64, charge: u64, frame: usize) -> usize {
        let mut delivered = 0;
        *engine += balance.correction().unwrap_or(0);
        while *engine > 0 && delivered < 1000 {
            *engine -= charge as i64;
            balance.charged(charge);
            balance.sent(frame);
            delivered += 1;
            *engine += balance.correction().unwrap_or(0);
        }
        delivered
    }

    #[test]
    fn a_window_is_counted_in_frame_bytes_whatever_the_engine_charges() {
        for (charge, frame) in [(100, 100), (60, 110), (110, 60), (1, 1000)] {
            let (mut balance, mut engine) = (Balance::default(), 0);
            for _ in 0..50 {
                balance.granted(1000);
                let expected = (balance.client.max(0) as usize).div_ceil(frame);
                let delivered = delivers(&mut balance, &mut engine, charge, frame);
                assert_eq!(delivered, expected, "{charge} for {frame}");
            }
        }
    }

    #[test]
    fn a_window_of_zero_is_one_message_at_a_time() {
        let (mut balance, mut engine) = (Balance::default(), 0);
        for _ in 0..10 {
            balance.granted(1);
            assert_eq!(delivers(&mut balance, &mut engine, 90, 120), 1);
            balance.granted(119);
            assert_eq!(delivers(&mut balance, &mut engine, 90, 120), 0);
        }
    }

    #[test]
    fn unlimited_credit_can_be_taken_back() {
        let (mut balance, mut engine) = (Balance::default(), 0);
        balance.granted(-1);
        assert_eq!(delivers(&mut balance, &mut engine, 90, 120), 1000);
        balance.granted(0);
        assert_eq!(delivers(&mut balance, &mut engine, 90, 120), 0);
        balance.granted(1);
        assert_eq!(delivers(&mut balance, &mut engine, 90, 120), 1);
    }

    #[test]
    fn one_correction_covers_many_deliveries() {
        let mut balance = Balance::default();
        balance.granted(1 << 20);
        assert_eq!(balance.correction(), Some(1 << 20));
        for _ in 0..500 {
            balance.charged(1000);
            balance.sent(1100);
            assert_eq!(balance.correction(), None);
        }
    }
}
