// SPDX-License-Identifier: Apache-2.0
//! A target remembers what it has accepted until the sender knows, so that nothing is sent twice for want of an answer.

use std::collections::BTreeSet;

use hind_model::event::Refusal;
use hind_model::terminus::{Resumed, Tag, TerminusAttach};

use super::Termini;
use super::termini::Terminus;
use crate::consumer_key::ConsumerKey;
use crate::context::Context;

impl Terminus {
    /// What the sender does not name any more it has settled [AMQP 2.6.13].
    pub(super) fn resume_target(&mut self, attach: &TerminusAttach) -> Resumed {
        if !attach.is_incomplete {
            let named: BTreeSet<&Tag> = attach.unsettled.iter().map(|(tag, _)| tag).collect();
            self.accepted.retain(|tag| named.contains(tag));
        }
        Resumed::listing(self.accepted.iter().cloned(), attach.room)
    }
}

impl Termini {
    /// Whether the target of this link may record one more delivery.
    pub(crate) fn admit_transfer(&self, cx: &Context, link: ConsumerKey) -> Result<(), Refusal> {
        match self.of(link) {
            Some(_) => self.check_memory(cx),
            // The link that holds the terminus now was told that this delivery has not arrived, and sends it again.
            None => Err(Refusal::LinkStolen),
        }
    }
}
