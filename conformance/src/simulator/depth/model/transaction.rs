// SPDX-License-Identifier: Apache-2.0
//! The model's record of one transaction, local or XA.

use super::{Ack, ConnectionNumber, Copy, Fate, Model, PlaceId, SubscriptionId, Uid};
use crate::simulator::check::Violation;

/// The index of a [`Transaction`] in the model.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TransactionNumber(pub usize);

/// The state of a transaction, as far as its client knows.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Stage {
    /// Nothing of it may be seen.
    #[default]
    Open,
    /// COMMIT was sent.
    Committing,
    /// COMMIT was confirmed.
    Committed,
    /// It was given up, or died with its connection.
    Aborted,
    /// The connection ended between COMMIT and its receipt: all of it or nothing.
    InDoubt,
    /// PREPARE was sent: nothing of it may be seen before it commits, whatever becomes of the connection.
    Prepared,
}

/// The sends and acknowledgements of a transaction, and its state.
#[derive(Clone, Default, Debug)]
pub struct Transaction {
    /// Its state.
    pub stage: Stage,
    /// Messages sent in it.
    pub sends: Vec<Uid>,
    /// Messages acknowledged in it.
    pub acknowledges: Vec<(Uid, PlaceId)>,
    /// One of them has come again, so it did not commit.
    pub came_again: bool,
    /// How often the broker had ended when COMMIT was last sent.
    pub committed_after: u32,
    /// The broker has confirmed that it is prepared, so only its manager decides its outcome.
    pub is_certain: bool,
}

impl Model {
    /// A transaction is about to begin.
    pub fn beginning(&mut self, connection: ConnectionNumber) -> TransactionNumber {
        let stage = if self.is_live(connection) {
            Stage::Open
        } else {
            Stage::Aborted
        };
        self.transactions.push(Transaction {
            stage,
            ..Transaction::default()
        });
        let number = TransactionNumber(self.transactions.len() - 1);
        self.connections[connection.0].transactions.push(number);
        number
    }

    /// A COMMIT is about to be sent: from now on what it holds may be seen.
    pub fn committing(&mut self, number: TransactionNumber) {
        let transaction = &mut self.transactions[number.0];
        if !matches!(transaction.stage, Stage::Open | Stage::Prepared) {
            return;
        }
        transaction.stage = Stage::Committing;
        transaction.committed_after = self.crashes;
        for uid in self.transactions[number.0].sends.clone() {
            let order = self.take_order();
            let copies = self.destinations(self.messages[uid.0].sending.place);
            let message = &mut self.messages[uid.0];
            message.order = order;
            message.copies = copies;
            message.fate = Fate::Pending;
            if !message.sending.persistent {
                // A prepared branch has outlived crashes with it; now that is over.
                self.volatile.push(uid);
            }
            self.pending.insert(uid);
        }
    }

    /// The receipt of a COMMIT has come, or the news that a branch to be committed is not prepared any more.
    pub fn committed(&mut self, number: TransactionNumber) {
        self.transactions[number.0].stage = Stage::Committed;
        let before_crash = self.transactions[number.0].committed_after != self.crashes;
        for uid in self.transactions[number.0].sends.clone() {
            // What is not persistent ended with the broker that committed it.
            if !before_crash || self.messages[uid.0].sending.persistent {
                self.sent(uid);
            }
        }
        for (uid, place) in self.transactions[number.0].acknowledges.clone() {
            self.copy_mut(uid, place).ack = Ack::Durable;
        }
    }

    /// The outcome of a COMMIT will never arrive; a full address may have refused the whole transaction.
    pub fn commit_outcome_lost(&mut self, number: TransactionNumber) {
        if self.may_fail(number) {
            self.doubt(|message| message.sending.transaction == Some(number));
        }
    }

    /// Whether the message was acknowledged in a transaction whose COMMIT may just be refused, because something sent in it
    /// found an address full: the broker undoes it, and then says so.
    pub fn may_be_undone(&self, copy: &Copy) -> bool {
        let Ack::InTransaction(number) = copy.ack else {
            return false;
        };
        let stage = self.transactions[number.0].stage;
        matches!(stage, Stage::Committing | Stage::InDoubt) && self.may_fail(number)
    }

    /// Whether something sent in the transaction may find its address full, so that it cannot be committed.
    pub fn may_fail(&self, number: TransactionNumber) -> bool {
        let mut sends = self.transactions[number.0].sends.iter();
        sends.any(|uid| self.may_be_refused(*uid))
    }

    /// Whether the message may find its address full, and be refused for that.
    pub fn may_be_refused(&self, uid: Uid) -> bool {
        let place = self.messages[uid.0].sending.place;
        self.limits.as_ref().is_some_and(|it| it.refuses(place))
    }

    /// A message comes again: if a COMMIT was refused that acknowledged it, the broker counts that as a failure.
    pub(super) fn count_if_undone(&mut self, uid: Uid, place: PlaceId) {
        let undone = self.copy(uid, place);
        if undone.is_some_and(|copy| self.may_be_undone(copy)) {
            self.copy_mut(uid, place).failures += 1;
        }
    }

    /// An ABORT is about to be sent, or the transaction ends with its connection: nothing of it must ever be seen.
    pub fn aborting(&mut self, number: TransactionNumber) {
        if self.transactions[number.0].stage != Stage::Open {
            return;
        }
        self.transactions[number.0].stage = Stage::Aborted;
        for uid in self.transactions[number.0].sends.clone() {
            self.refused(uid);
        }
        for (uid, place) in self.transactions[number.0].acknowledges.clone() {
            self.fail(uid, place);
        }
    }
}

impl Model {
    /// Notes a redelivery, which proves that a transaction that acknowledged the message did not commit.
    pub(super) fn came_again(&mut self, uid: Uid, ack: Ack) {
        if let Ack::InTransaction(transaction) = ack
            && !self.may_be_another(uid)
        {
            self.transactions[transaction.0].came_again = true;
        }
    }
}

/// Branches of distributed transactions. In the end their manager learns what has become of each.
impl Model {
    /// PREPARE is about to be sent.
    pub fn preparing(&mut self, number: TransactionNumber) {
        let stage = &mut self.transactions[number.0].stage;
        if *stage == Stage::Open {
            *stage = Stage::Prepared;
        }
    }

    /// The broker says that the branch is prepared, for the first time or still.
    ///
    /// # Errors
    /// Part of it has happened, or been undone.
    pub fn prepared(&mut self, number: TransactionNumber) -> Result<(), Violation> {
        let transaction = &mut self.transactions[number.0];
        transaction.stage = Stage::Prepared;
        transaction.is_certain = true;
        let undone = transaction.came_again;
        let sends = transaction.sends.clone();
        let seen = sends.iter().find(|uid| self.messages[uid.0].was_seen());
        if undone || seen.is_some() {
            let what = format!("{number:?} is prepared, but {seen:?} was seen, or it was undone");
            return Err(Violation::new("transactions", what));
        }
        for uid in sends {
            self.messages[uid.0].fate = Fate::InTransaction;
            self.pending.remove(&uid);
        }
        Ok(())
    }

    /// Whether an unanswered COMMIT can still wait in the broker, because that has not crashed since.
    pub fn may_still_commit(&self, number: TransactionNumber) -> bool {
        self.transactions[number.0].committed_after == self.crashes
    }

    /// The broker says that a branch whose PREPARE was not answered is not prepared.
    pub fn not_prepared(&mut self, number: TransactionNumber) {
        if self.end_branch(number) {
            for (uid, place) in self.transactions[number.0].acknowledges.clone() {
                // It is unknown whether the broker has counted an attempt.
                self.places[place.0].breaks += 1;
                let copy = self.copy_mut(uid, place);
                if copy.ack == Ack::InTransaction(number) {
                    copy.ack = Ack::None;
                    copy.holder = None;
                }
            }
        }
    }

    /// A branch is about to be rolled back, prepared or not.
    pub fn rolling_back(&mut self, number: TransactionNumber) {
        if self.end_branch(number) {
            for (uid, place) in self.transactions[number.0].acknowledges.clone() {
                let copy = self.copy(uid, place);
                if copy.is_some_and(|copy| copy.ack == Ack::InTransaction(number)) {
                    self.fail(uid, place);
                }
            }
        }
    }

    /// Marks the branch as rolled back. Returns `false` if it already was.
    fn end_branch(&mut self, number: TransactionNumber) -> bool {
        let stage = std::mem::replace(&mut self.transactions[number.0].stage, Stage::Aborted);
        if stage == Stage::Aborted {
            return false;
        }
        for uid in self.transactions[number.0].sends.clone() {
            self.refused(uid);
        }
        true
    }

    /// Whether a prepared branch has acknowledged the message and not been rolled back, so that it must not be
    /// delivered.
    pub fn is_locked(&self, copy: &Copy) -> bool {
        let Ack::InTransaction(number) = copy.ack else {
            return false;
        };
        let transaction = &self.transactions[number.0];
        transaction.is_certain && transaction.stage != Stage::Aborted
    }

    /// A client has discarded its buffered messages, and the broker requeues them.
    pub fn given_back(&mut self, subscription: SubscriptionId, uids: &[Uid]) {
        let place = self.subscriptions[subscription.0].place;
        for uid in uids {
            self.copy_mut(*uid, place).holder = None;
        }
        self.disturb(place);
    }
}
