// SPDX-License-Identifier: Apache-2.0
//! The credit that a federation's consumer grants to the other broker, in bytes of frames.

/// The default of `consumerWindowSize`.
pub(super) const SIZE: i64 = 1024 * 1024;
/// The largest window. It also stands for an unlimited one, which would let a backlog of the other broker fill the memory.
const SIZE_MAX: i64 = 16 * 1024 * 1024;
/// By how much the other broker may overdraw before a message: it counts some packets as smaller than their frames.
const OVERDRAFT_MAX: i64 = 64 * 1024 * 1024;

/// What a [`Window`] needs next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    /// Send this credit; 0 withdraws what is left.
    Grant(i32),
    /// Ask the engine whether the address has capacity, and call [`Window::has_capacity`] when it has.
    Capacity,
    /// Ask the engine for the next batch, which it grants by [`Window::pull`].
    Batch,
}

/// Credit returns when a message is stored and its address has capacity, so a slow disk or a full address leaves the messages
/// at the other broker. The parts of a large message return theirs at once: it must be able to end.
#[derive(Debug)]
pub(super) struct Window {
    size: i64,
    /// Set if it takes a batch only when the local queue is empty.
    batch: Option<Batch>,
    /// Granted and not used, without regard to withdrawals.
    balance: i64,
    /// Credit that can be granted once the address has capacity.
    owed: i64,
    /// The cost of the parts of large messages that has not been granted again.
    owed_for_parts: i64,
    capacity: Capacity,
    is_paused: bool,
    /// The other broker may hold credit for new messages.
    is_open: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Batch {
    /// This much of it is left.
    Running(i64),
    Requested,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Capacity {
    Unknown,
    Requested,
    Available,
}

impl Window {
    /// A window of `size`; negative: unlimited.
    pub fn new(size: i64) -> Self {
        let size = if size < 0 { SIZE_MAX } else { size };
        let size = size.clamp(1, SIZE_MAX);
        Self {
            size,
            batch: None,
            balance: 0,
            owed: size,
            owed_for_parts: 0,
            capacity: Capacity::Unknown,
            is_paused: false,
            is_open: false,
        }
    }

    /// Takes a batch of `size` whenever the local queue is empty, instead of keeping a window open.
    pub fn pull_batches_of(&mut self, size: i64) {
        (self.size, self.owed) = (size.clamp(1, SIZE_MAX), 0);
        self.batch = Some(Batch::Running(0));
    }

    /// Whether the stored messages amount to half a window.
    pub fn has_owed_batch(&self) -> bool {
        self.owed * 2 >= self.size
    }

    /// Whether the other broker has ignored its credit.
    pub fn is_overdrawn(&self) -> bool {
        self.balance < -OVERDRAFT_MAX
    }

    /// A packet has arrived. `is_part`: it belongs to a large message.
    pub fn received(&mut self, cost: usize, is_part: bool) {
        self.balance -= cost as i64;
        self.owed_for_parts += if is_part { cost as i64 } else { 0 };
        if let Some(Batch::Running(left)) = &mut self.batch {
            *left -= cost as i64;
        }
    }

    /// A message that was not large is stored.
    pub fn stored(&mut self, cost: usize) {
        if self.batch.is_none() {
            self.owed += cost as i64;
        }
    }

    /// A large message is complete. Its credit would let further ones in without a look at the address.
    pub fn large_ended(&mut self) {
        let owed = std::mem::take(&mut self.owed_for_parts);
        self.stored(owed as usize);
    }

    pub fn pause(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    pub fn pull(&mut self) {
        if self.batch.is_some() {
            (self.batch, self.owed) = (Some(Batch::Running(self.size)), self.size);
        }
    }

    pub fn has_capacity(&mut self) {
        self.capacity = Capacity::Available;
    }

    /// `is_within_large`: a large message is arriving. `is_settled`: every complete message is stored.
    pub fn next(&mut self, is_within_large: bool, is_settled: bool) -> Option<Need> {
        if is_within_large {
            let owed = std::mem::take(&mut self.owed_for_parts);
            self.is_open |= owed > 0;
            return (owed > 0).then(|| self.grant(owed));
        }
        let is_spent = matches!(self.batch, Some(Batch::Running(..=0) | Batch::Requested));
        if (self.is_paused || is_spent) && std::mem::take(&mut self.is_open) {
            self.owed = if is_spent { 0 } else { self.size };
            return Some(Need::Grant(0));
        }
        if self.is_paused {
            return None;
        }
        if is_spent {
            let is_due = is_settled && self.batch != Some(Batch::Requested);
            return is_due.then(|| {
                self.batch = Some(Batch::Requested);
                Need::Batch
            });
        }
        match self.capacity {
            _ if !self.has_owed_batch() => None,
            Capacity::Requested => None,
            Capacity::Unknown => {
                self.capacity = Capacity::Requested;
                Some(Need::Capacity)
            }
            Capacity::Available => {
                let owed = std::mem::take(&mut self.owed);
                (self.capacity, self.is_open) = (Capacity::Unknown, true);
                Some(self.grant(owed))
            }
        }
    }

    fn grant(&mut self, credit: i64) -> Need {
        let credit = i32::try_from(credit).unwrap_or(i32::MAX);
        self.balance += i64::from(credit);
        Need::Grant(credit)
    }
}
