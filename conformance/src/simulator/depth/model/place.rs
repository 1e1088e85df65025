// SPDX-License-Identifier: Apache-2.0
//! The model's record of one queue: an anycast queue, or the queue of a topic subscription.

use super::Model;

/// The index of a [`Place`] in the model.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PlaceId(pub usize);

/// The kind of queue that a [`Place`] stands for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// An anycast queue, made when first used.
    Queue,
    /// A durable subscription.
    Durable,
    /// A subscription that ends with its connection.
    Temporary,
}

/// A queue as the model tracks it. A durable subscription that is deleted and created again is a new place.
#[derive(Clone, Debug)]
pub struct Place {
    /// The queue's name; of a temporary one only the broker knows it.
    pub name: String,
    /// The address it is bound to; that of a subscription may be a wildcard.
    pub address: &'static str,
    /// The kind of queue.
    pub kind: Kind,
    /// It certainly exists.
    pub established: bool,
    /// Its deletion was requested, so its messages may be lost.
    pub deleted: bool,
    /// The deletion of a subscription of the same name was sent over a link that has gone, and may still take effect.
    pub haunted: bool,
    /// A consumer was once asked for.
    pub consumed: bool,
    /// How many of its consumers ended abnormally; each may have caused deliveries that no client saw.
    pub breaks: u32,
    /// How many consumers of it are on their way out.
    pub closing: u32,
    /// Messages sent before this one may have been handed out and given back, so their order is not promised.
    pub disturbed_below: usize,
    /// Messages sent before this one may have been lost on the way to an automatic consumer.
    pub lost_below: usize,
}

impl Place {
    /// A place that is not yet known to exist.
    pub fn new(name: String, address: &'static str, kind: Kind) -> Self {
        Self {
            name,
            address,
            kind,
            established: false,
            deleted: false,
            haunted: false,
            consumed: false,
            breaks: 0,
            closing: 0,
            disturbed_below: 0,
            lost_below: 0,
        }
    }

    /// A durable subscription that gets whatever is sent now.
    pub fn is_subscribed(&self) -> bool {
        self.kind == Kind::Durable && self.established && !self.deleted && !self.haunted
    }
}

impl Model {
    /// The place of a durable subscription that is about to be asked for: the one of that name, if it has not been ended.
    pub fn durable_place(&mut self, name: String, address: &'static str) -> PlaceId {
        let existing = self.place_named(&name);
        let before = existing.map(|place| &self.places[place.0]);
        let haunted = before.is_some_and(|it| it.haunted || it.deleted && it.closing > 0);
        let place = existing.filter(|place| !self.places[place.0].deleted);
        let place = place.unwrap_or_else(|| self.new_place(name, address, Kind::Durable));
        self.places[place.0].haunted |= haunted;
        place
    }
}
