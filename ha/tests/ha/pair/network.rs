// SPDX-License-Identifier: Apache-2.0
//! The links between the two: streams that deliver in order, fall silent, or end.

use std::collections::VecDeque;

use hind_ha::peer::{LinkId, Message};

/// One link. Side 0 is the primary's, side 1 the standby's.
#[derive(Debug)]
pub struct Link {
    pub id: LinkId,
    /// What is on its way to each side, with the time of its arrival.
    pub to: [VecDeque<(u64, Message)>; 2],
    /// The side has been told that it is gone, or has ended it itself.
    pub over: [bool; 2],
    /// Something between the two has ended it: both are told.
    pub reset: bool,
    /// Nothing passes any more in either direction, and nobody is told.
    pub dead: bool,
}

/// What lies between the two.
#[derive(Debug, Default)]
pub struct Network {
    pub links: Vec<Link>,
    /// Nothing passes towards this side.
    pub cut: [bool; 2],
    next: u64,
}

impl Network {
    pub fn open(&mut self) -> LinkId {
        self.next += 1;
        let id = LinkId(self.next);
        self.links.push(Link {
            id,
            to: Default::default(),
            over: [false; 2],
            reset: false,
            dead: false,
        });
        id
    }

    pub fn link(&mut self, id: LinkId) -> Option<&mut Link> {
        self.links.iter_mut().find(|link| link.id == id)
    }

    /// Whether the standby can open a link.
    pub fn is_open(&self) -> bool {
        self.cut == [false; 2]
    }

    /// A message arrives after `at`, behind everything sent before.
    pub fn send(&mut self, from: usize, id: LinkId, message: Message, at: u64) {
        if let Some(link) = self.link(id)
            && !link.over[from]
            && !link.dead
        {
            let queue = &mut link.to[1 - from];
            let at = queue.back().map_or(at, |(last, _)| at.max(*last));
            queue.push_back((at, message));
        }
    }
}
