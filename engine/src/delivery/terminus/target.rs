// SPDX-License-Identifier: Apache-2.0
//! A target terminus: remembers accepted deliveries until the sender settles them, so that a lost reply causes no
//! duplicate.

use hind_model::event::Refusal;
use hind_model::ordered::OrderedSet;
use hind_model::terminus::{Resumed, Tag, TerminusAttach};

use super::Termini;
use super::termini::Terminus;
use crate::keys::ConsumerKey;
use crate::settings::ClusteredSettings;

impl Terminus {
    /// Forgets the deliveries that the sender no longer lists, which it has settled [AMQP 2.6.13], and reports the rest.
    pub(super) fn resume_target(&mut self, attach: &TerminusAttach) -> Resumed {
        if !attach.is_incomplete {
            let named: OrderedSet<&Tag> = attach.unsettled.iter().map(|(tag, _)| tag).collect();
            self.accepted.retain(|tag| named.contains(tag));
        }
        Resumed::listing(self.accepted.iter().cloned(), attach.room)
    }
}

impl Termini {
    /// Whether the target of this link may record one more delivery.
    pub(crate) fn admit_transfer(
        &self,
        settings: &ClusteredSettings,
        link: ConsumerKey,
    ) -> Result<(), Refusal> {
        match self.of(link) {
            Some(_) => self.check_memory(settings),
            // The link that holds the terminus now was told that this delivery has not arrived, and sends it again.
            None => Err(Refusal::LinkStolen),
        }
    }
}
