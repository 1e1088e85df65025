// SPDX-License-Identifier: Apache-2.0
//! A run: consecutive sends of one session to one address that has one queue. The router authorises and plans only the first.
//!
//! A run has the same records and events as its sends would have one by one. It ends within its turn, and before any other command, so
//! only its own messages can change what was planned: they can fill the address or the disk.

use std::sync::Arc;

use hind_model::command::Send;
use hind_model::id::{AddressId, MessageId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::security::permissions::Permission;

use super::Router;
use super::origin::{Custody, Origin};
use super::plan::admission::Limits;
use super::plan::{Arrival, Given, InHistory, Planner, limit_expiration};
use super::sender::Sender;
use super::target::{check_message, is_management_request};
use crate::cluster::mqtt_exchange::is_shared_mqtt;
use crate::keys::SessionKey;
use crate::store::Store;
use crate::turn::Turn;

/// What the messages of a run have in common.
#[derive(Debug)]
pub(crate) struct Run {
    sender: Sender<'static>,
    arrival: Arrival,
    name: Arc<str>,
    is_durable: bool,
    queue: QueueId,
    /// The address of the queue, which may be a wildcard.
    queue_address: AddressId,
    is_logged: bool,
    /// The work of one plan.
    work: usize,
}

/// Whether nothing in a send but its address and its routing type can affect its plan.
#[inline]
fn is_plain(send: &Send) -> bool {
    let properties = &send.message.properties;
    !send.retain
        && send.packet.is_none()
        && send.transaction.is_none()
        && send.upload.is_none()
        && !properties.has_directives()
        && properties.mark().is_none()
}

/// Whether a feature of the whole broker examines or changes each message.
fn examines_each_message(store: &Store) -> bool {
    let settings = store.settings();
    let audit = settings.audit;
    audit.base
        || audit.resource
        || audit.message
        || settings.populate_validated_user
        || settings.reject_empty_validated_user
        || settings.address_settings.has_stamps()
        || !store.plugins().is_empty()
        || !store.commits_plainly()
}

impl Run {
    /// Whether a send of this session can be the next of the run.
    #[inline]
    pub fn includes(&self, session: SessionId, send: &Send) -> bool {
        session == self.sender.session
            && send.routing == self.arrival.routing
            && send.message.durable == self.is_durable
            && send.message.address == self.name
            && is_plain(send)
    }

    /// Whether two sends can be in one run, as far as they alone can tell.
    #[inline]
    pub fn may_join(first: &Send, second: &Send) -> bool {
        first.message.address == second.message.address && is_plain(first) && is_plain(second)
    }
}

impl Router<'_> {
    /// Authorises and plans a send for itself and the following ones. `None`: each needs a plan of its own, and nothing has changed.
    ///
    /// The connection's last send must have gone to the same address, so that nothing has to be created or authorised anew.
    pub(crate) fn begin_run(
        &mut self,
        caller: SessionKey,
        first: &Send,
        turn: &Turn<'_>,
    ) -> Option<Run> {
        let (from, name) = (caller.connection, &first.message.address);
        let sender = Sender::of(self.clients, caller, &first.message);
        let is_simple = sender.origin == Origin::Client
            && sender.custody == Custody::Producer
            && !examines_each_message(self.store)
            && !self.cluster.split.is_possible()
            && !self.cluster.split.is_joining()
            && !is_management_request(self.store.settings(), first)
            && !is_shared_mqtt(
                self.store,
                self.clients,
                from,
                caller.session,
                &first.message,
            )
            && !(self.store.settings().address_settings.has_history() && name.starts_with('/'));
        let target = self.last_target(from, first).filter(|_| is_simple)?;
        let arrival = sender.arrival(target, first.routing);
        let (queue, work) = self.only_queue(first, arrival, turn)?;
        let queue = self.store.queue(queue)?;
        let run = Run {
            sender,
            arrival,
            name: Arc::clone(name),
            is_durable: first.message.durable,
            queue: queue.id(),
            queue_address: queue.address_id(),
            is_logged: queue.logs_next(first.message.durable, self.store.last_id())?,
            work,
        };
        // A refusal is left to the ordinary path, which records it.
        let is_allowed = (self.clients).was_granted(self.store, caller, Permission::Send, name)
            && check_message(self.store, self.clients, from, caller.session, first).is_ok();
        is_allowed.then_some(run)
    }

    /// The queue for every message with this arrival, and the work of a plan. `None`: that depends on the message, or it goes elsewhere too.
    fn only_queue(
        &self,
        first: &Send,
        arrival: Arrival,
        turn: &Turn<'_>,
    ) -> Option<(QueueId, usize)> {
        let view = self.view();
        let address = view.address(arrival.target.address)?;
        let [queue] = *self.store.addresses().cached_reach(address.record.id)? else {
            return None;
        };
        let mut remote = self.cluster.bindings.matching_queues(&address.record.name);
        if !view.queue(queue)?.takes_all()
            || view.has_diverts(arrival.target)
            || address.settings.enable_ingress_timestamp
            || remote.next().is_some()
        {
            return None;
        }
        let mut planner = Planner::new(self.view(), turn.now);
        let hop = planner.plan(Arc::clone(&first.message), arrival, None, Given::default());
        let is_only = hop.queues.iter().eq([queue])
            && hop.limits == Limits::NONE
            && hop.history == InHistory::No
            && hop.nodes.is_empty()
            && hop.copies.is_empty();
        is_only.then_some((queue, planner.advances.work))
    }

    /// Whether the run's next message would meet no limit, and go into no page.
    #[inline]
    pub(crate) fn has_capacity_for(&mut self, run: &Run, send: &Send, turn: &mut Turn<'_>) -> bool {
        self.flow.check_disk_budget(self.store, self.clients, turn);
        self.view().limits(&send.message, run.arrival, true) == Limits::NONE
            && !self.store.would_page(run.queue_address)
    }

    /// Carries out a send that the run [includes](Run::includes) and [has capacity for](Router::has_capacity_for).
    #[inline]
    pub(crate) fn send_in_run(
        &mut self,
        run: &Run,
        mut message: Arc<Message>,
        turn: &mut Turn<'_>,
    ) {
        let (from, address) = (run.sender.from, run.arrival.target.address);
        self.own.system_topics.statistics.received += 1;
        self.clients.count_granted(self.store);
        self.check_producer_clock(&run.sender, address, &message, turn.now);
        let own = Arc::make_mut(&mut message);
        own.id = MessageId(self.store.new_id(turn));
        if let Some(address) = self.store.address_mut(address) {
            limit_expiration(own, &address.settings, turn.wall());
            address.routed += 1;
        }
        self.pages
            .wait_for_pages(self.store, self.clients, from, address, turn);
        self.store.spend_each(run.work);
        self.store
            .commit_plainly(from, message, run.queue, run.is_logged, turn);
    }
}
