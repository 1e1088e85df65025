// SPDX-License-Identifier: Apache-2.0
//! The model's record of one message on one queue.

use super::{Model, PlaceId, SubscriptionId, TransactionNumber, Uid};

/// What the clients know of a message on one place.
#[derive(Clone, Debug)]
pub struct Copy {
    /// The queue that holds the copy.
    pub place: PlaceId,
    /// The place certainly existed when the message was sent, so the message has to be there.
    pub required: bool,
    /// The subscription it was last delivered to, until it is known to have been given back.
    pub holder: Option<SubscriptionId>,
    /// The acknowledgement of the last delivery.
    pub ack: Ack,
    /// How often it was seen.
    pub deliveries: u32,
    /// How often a client has reported a failed delivery.
    pub failures: u32,
    /// The crash count when it last failed, if it did.
    pub failed_epoch: Option<u32>,
    /// How often it has failed since that crash.
    pub failures_in_epoch: u32,
    /// Whether a client has rejected it.
    pub condemned: Condemned,
    /// A page it may have been in was damaged.
    pub damaged: bool,
    /// How it left the place other than by an acknowledgement.
    pub end: Option<End>,
    /// The crash count when it was found at the dead letter or expiry address.
    pub end_epoch: u32,
    /// It was acknowledged before it was redelivered. That is allowed after a split brain, and the merge removes it.
    pub over_before: bool,
}

/// The state of an acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ack {
    /// Not asked for.
    None,
    /// Asked for, not confirmed: it may have happened.
    Issued,
    /// Asked for in a transaction that has not been confirmed.
    InTransaction(TransactionNumber),
    /// Confirmed: the message never comes again.
    Durable,
}

/// Whether a client has rejected a message, which dead-letters it at once.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Condemned {
    /// No client has rejected it.
    No,
    /// The rejection was sent.
    Perhaps,
    /// The rejection was confirmed.
    Certainly,
}

/// How a message leaves a place without being acknowledged there.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// It was found at the dead-letter address.
    DeadLettered,
    /// It was found at the expiry address.
    Expired,
}

impl Copy {
    /// A copy that has not been delivered yet.
    pub fn new(place: PlaceId, required: bool) -> Self {
        Self {
            place,
            required,
            holder: None,
            ack: Ack::None,
            deliveries: 0,
            failures: 0,
            failed_epoch: None,
            failures_in_epoch: 0,
            condemned: Condemned::No,
            damaged: false,
            end: None,
            end_epoch: 0,
            over_before: false,
        }
    }

    /// Whether it was, or may have been, acknowledged, dead-lettered or expired.
    pub fn is_over(&self) -> bool {
        self.ack != Ack::None || self.end.is_some() || self.over_before
    }
}

impl Model {
    /// A client is about to reject a message.
    pub fn condemning(&mut self, subscription: SubscriptionId, uid: Uid) {
        self.rejecting(subscription, &[uid]);
        self.condemn(subscription, uid, Condemned::Perhaps);
    }

    /// The broker has confirmed the rejection.
    pub fn condemned(&mut self, subscription: SubscriptionId, uid: Uid) {
        self.condemn(subscription, uid, Condemned::Certainly);
    }

    fn condemn(&mut self, subscription: SubscriptionId, uid: Uid, condemned: Condemned) {
        let place = self.subscriptions[subscription.0].place;
        self.copy_mut(uid, place).condemned = condemned;
    }
}
