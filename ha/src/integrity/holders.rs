// SPDX-License-Identifier: Apache-2.0
//! Which other brokers may have a copy of a page or large body.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_engine::journal::file::{FIRST_HISTORY_PAGE, File};

use crate::identity::{BrokerId, NodeState};
use crate::pair::Source;
use crate::peer::Hello;

const REMEMBERED_MAX: usize = 256;

/// The brokers that this one has met since it started, with their addresses, in the order of their last `Hello`.
#[derive(Debug, Default)]
pub(crate) struct Holders(VecDeque<(BrokerId, Arc<str>)>);

impl Holders {
    pub fn met(&mut self, hello: &Hello) {
        self.0.retain(|(broker, _)| *broker != hello.broker);
        self.0.push_back((hello.broker, Arc::clone(&hello.address)));
        if self.0.len() > REMEMBERED_MAX {
            self.0.pop_front();
        }
    }

    /// A broker that may have the file and is not among `sources`: it was in sync during an epoch that ended after the file was
    /// begun.
    pub fn absent(&self, own: &NodeState, file: File, sources: &[Source]) -> Option<BrokerId> {
        let id = match file {
            File::Page(page) => page.0 % FIRST_HISTORY_PAGE.0,
            File::Body(body) => body.0,
        };
        let first = own.history.iter().rposition(|it| it.highest_id < id);
        let epochs = own.history[first.unwrap_or(0)..].iter().rev();
        let mut holders = epochs.flat_map(|it| it.in_sync.iter().copied());
        holders.find(|broker| {
            *broker != own.broker_id
                && !sources.iter().any(|it| it.broker == *broker)
                && !self.is_replaced(*broker)
        })
    }

    /// Whether another broker has come from this one's address since. A broker gets a new id when it gives up its files.
    fn is_replaced(&self, broker: BrokerId) -> bool {
        let mut later = self.0.iter().skip_while(|(it, _)| *it != broker);
        let address = later.next().map(|(_, address)| address);
        later.any(|(_, it)| Some(it) == address)
    }
}
