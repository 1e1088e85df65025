// SPDX-License-Identifier: Apache-2.0
//! The steps that take a message to other sites: mirrors, federations and AMQP bridges.

use hind_model::message::Message;
use hind_model::selector::Selector;
use hind_model::site::Direction;

use super::DryRun;
use crate::address::registry::Address;
use crate::management::explain::wording::excerpt;
use crate::management::explain::{Scene, policies};
use crate::queue::Queue;
use crate::routing::plan::view::View;
use crate::routing::plan::{Hop, InHistory};

impl DryRun<'_> {
    /// Lists what each mirror does with a message that this node keeps.
    pub(super) fn describe_mirrors(&mut self, view: &View<'_>, hop: &Hop, address: &Address) {
        let (store, is_stream) = (self.look.store, hop.history == InHistory::Stream);
        if hop.queues.is_empty() && !is_stream || !store.mirrors_concern(address) {
            return;
        }
        for mirror in &store.mirrors().sources {
            let mut queues = hop
                .queues
                .logged
                .iter()
                .chain(&hop.queues.volatile)
                .filter_map(|id| view.queue(*id));
            // A queue that the send would create is not in the store yet.
            let is_mirrored = |it: &Queue| {
                store.queue(it.id()).is_none_or(|it| store.is_mirrored(it))
                    && mirror.settings.selects(it.address_name())
            };
            let (passes, text) = match policies::mirror_exclusion(mirror, &address.record.name) {
                Some(reason) => (false, reason),
                None if !is_stream && !queues.any(is_mirrored) => (false, "The message's queues are temporary, or on a wildcard that its address-filter leaves out.".to_owned()),
                None => (true, match (mirror.connection, mirror.is_sync) {
                    (Some(_), false) => "It copies the message to its target.",
                    (Some(_), true) => "It copies the message to its target, and the producer waits for that.",
                    (None, false) => "It copies the message when its target is connected.",
                    (None, true) => "Its target is not connected, and the producer would wait for it.",
                }.to_owned()),
            };
            self.step("mirror", &mirror.name, passes, text);
        }
    }

    /// Lists the broker connections that may take a message from its queue.
    pub(super) fn describe_sites(&mut self, message: &Message, queue: &Queue) {
        for verdict in policies::verdicts(Scene::new(self.look), queue, Direction::To) {
            if !self.may_examine() {
                return;
            }
            let (passes, text) = match verdict.policy {
                Err(reason) => (
                    Some(false),
                    format!("It leaves the message here: {reason}."),
                ),
                Ok(policy)
                    if Selector::parse(&policy.filter)
                        .unwrap_or_default()
                        .is_some_and(|it| !it.matches(message)) =>
                {
                    (
                        Some(false),
                        format!(
                            "The filter of policy {} does not match: {}",
                            excerpt(&policy.name),
                            excerpt(&policy.filter)
                        ),
                    )
                }
                Ok(policy) => (
                    None,
                    format!(
                        "Policy {} selects the message. It crosses if that policy's link is attached and has credit.",
                        excerpt(&policy.name)
                    ),
                ),
            };
            self.step("site", verdict.connection, passes, text);
        }
    }
}
