// SPDX-License-Identifier: Apache-2.0
//! The interface through which the runtime drives the node.

use std::sync::Arc;

use hind_engine::garbage::Garbage;
use hind_engine::journal::checksum::BodyChecksum;
use hind_engine::management::query::Answered;
use hind_ha::Node;
use hind_ha::effect::Effects;
use hind_ha::input::Input;
use hind_ha::status::NodeStatus;
use hind_model::id::ConnectionId;
use hind_model::time::{Instant, Now};
use hind_model::topology::ScaleDownGroups;
use hind_model::trace::{Sampler, Span};

/// The node as the runtime sees it: it takes inputs and appends effects.
pub trait NodeInterface: Send {
    /// Handles the inputs in order, as one turn.
    fn handle(&mut self, now: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects);
    /// Takes the checksums of bodies that the next turn may store.
    #[doc(hidden)]
    fn supply_checksums(&mut self, _checksums: Vec<BodyChecksum>) {}
    /// Exchanges what the last turn no longer needs for an empty [`Garbage`].
    #[doc(hidden)]
    fn swap_garbage(&mut self, _empty: &mut Garbage) {}
    /// When [`Input::Time`] must come at the latest, as things stand at `now`.
    fn deadline(&self, now: Now) -> Option<Instant>;
    /// What health probes and metrics show of the node. It is called after every turn.
    fn status(&self) -> NodeStatus {
        NodeStatus::default()
    }
    /// Where this broker is reached (`host:port`), if it belongs to a pair.
    fn pair_address(&self) -> Option<Arc<str>> {
        None
    }
    /// Whether it has a cluster connection, but no credentials for it.
    #[doc(hidden)]
    fn lacks_cluster_credentials(&self) -> bool {
        false
    }
    /// How many pages and large bodies are known to be unavailable.
    #[doc(hidden)]
    fn unavailable_files(&self) -> usize {
        0
    }
    /// The scale-down groups of the nodes in the latest topology.
    fn scale_down_groups(&self) -> ScaleDownGroups {
        ScaleDownGroups::default()
    }
    /// The addresses of the other brokers of this node, as far as they are known.
    #[doc(hidden)]
    fn known_brokers(&self) -> Vec<Arc<str>> {
        Vec::new()
    }
    /// Bytes given to the disk and not yet stored.
    fn backlog(&self) -> u64;
    /// If another broker is known to be active in place of this one: when the request that proved it was sent.
    fn served_elsewhere(&self) -> Option<Instant> {
        None
    }
    /// Whether this broker may become active soon, so that a client should wait instead of being redirected.
    fn may_serve_soon(&self) -> bool {
        true
    }
    /// Reports each connection that is no longer to be read from (true), or is to be read from again.
    fn take_throttles(&mut self, _report: &mut dyn FnMut(ConnectionId, bool)) {}
    /// Reports each answer to an [`Input::Query`].
    fn take_answers(&mut self, _report: &mut dyn FnMut(Answered)) {}
    /// Makes spans for the messages that the sampler chooses.
    #[doc(hidden)]
    fn start_tracing(&mut self, _sampler: Sampler, _seed: u64) {}
    /// The spans that are still to be exported.
    #[doc(hidden)]
    fn finished_spans(&mut self) -> Option<&mut Vec<Span>> {
        None
    }
    /// An estimate of the memory in use, in bytes.
    fn footprint(&self) -> u64 {
        0
    }
}

impl NodeInterface for Node {
    fn handle(&mut self, now: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects) {
        self.handle_all(now, inputs, effects);
    }

    fn supply_checksums(&mut self, checksums: Vec<BodyChecksum>) {
        Node::supply_checksums(self, checksums);
    }

    fn swap_garbage(&mut self, empty: &mut Garbage) {
        Node::swap_garbage(self, empty);
    }

    fn deadline(&self, now: Now) -> Option<Instant> {
        Node::deadline(self, now)
    }

    fn status(&self) -> NodeStatus {
        Node::status(self)
    }

    fn pair_address(&self) -> Option<Arc<str>> {
        Node::pair_address(self).cloned()
    }

    fn lacks_cluster_credentials(&self) -> bool {
        Node::lacks_cluster_credentials(self)
    }

    fn unavailable_files(&self) -> usize {
        Node::unavailable_files(self)
    }

    fn scale_down_groups(&self) -> ScaleDownGroups {
        Node::scale_down_groups(self)
    }

    fn known_brokers(&self) -> Vec<Arc<str>> {
        Node::known_brokers(self)
    }

    fn backlog(&self) -> u64 {
        Node::backlog(self)
    }

    fn served_elsewhere(&self) -> Option<Instant> {
        Node::served_elsewhere(self)
    }

    fn may_serve_soon(&self) -> bool {
        Node::may_serve_soon(self)
    }

    fn take_throttles(&mut self, report: &mut dyn FnMut(ConnectionId, bool)) {
        Node::take_throttles(self).for_each(|(id, is_throttled)| report(id, is_throttled));
    }

    fn take_answers(&mut self, report: &mut dyn FnMut(Answered)) {
        Node::take_answers(self).for_each(report);
    }

    fn start_tracing(&mut self, sampler: Sampler, seed: u64) {
        Node::start_tracing(self, sampler, seed);
    }

    fn finished_spans(&mut self) -> Option<&mut Vec<Span>> {
        Node::finished_spans(self)
    }

    fn footprint(&self) -> u64 {
        Node::footprint(self)
    }
}
