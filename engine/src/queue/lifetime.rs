// SPDX-License-Identifier: Apache-2.0
//! A queue's address, owner and users, which decide when it is deleted and whose messages enter.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, MessageId};
use hind_model::time::{Instant, Now};

use super::Queue;
use super::browse::Browser;
use super::consumer::Consumer;
use crate::address::usage::Usage;
use crate::keys::ConsumerKey;
use crate::wall_time::WallTime;

impl Queue {
    /// Binds the queue to its address.
    pub(crate) fn bind(&mut self, address: Arc<str>, is_paused: bool) {
        self.address = address;
        self.follow_address_pause(is_paused);
    }

    /// Marks it for deletion when this connection closes.
    pub(crate) fn end_with_connection(&mut self, client: ConnectionId) {
        self.owner = Some(client);
    }

    /// Marks it for deletion when its last consumer closes.
    pub(crate) fn end_with_last_consumer(&mut self) {
        self.temporary = true;
    }

    /// Its owner has closed, and it stays for its remaining consumers.
    pub(crate) fn outlive_owner(&mut self) {
        self.owner = None;
    }

    /// Journals its messages from `logged_from` on.
    pub(crate) fn begin_storing(&mut self, logged_from: MessageId) {
        (self.durable, self.logged_from) = (true, logged_from);
    }

    /// Decides whether a stored queue is durable, or ends with the last member of its shared subscription.
    pub(crate) fn set_durable(&mut self, is_durable: bool) {
        (self.temporary, self.is_stored_for_others) = (!is_durable, !is_durable);
    }

    /// Records whether the configuration names it.
    pub(crate) fn set_configured(&mut self, is_configured: bool) {
        self.configured = is_configured;
    }

    /// Shows it as internal, until the broker stops.
    pub(crate) fn mark_internal(&mut self) {
        self.internal = true;
    }

    /// From now on, only the broker puts messages on it.
    pub(crate) fn close_to_routing(&mut self) {
        self.is_unroutable = true;
    }

    /// From now on, only the broker puts messages on it, and only its owner gets them.
    pub(crate) fn reserve_for_archive(&mut self) {
        (self.is_unroutable, self.carries_archive) = (true, true);
    }

    /// Keeps out the messages that this client publishes; `None` admits all.
    pub(crate) fn exclude_publisher(&mut self, client_id: Option<Arc<str>>) {
        self.excludes = client_id;
    }

    /// Adds a consumer that a client has opened.
    pub(crate) fn open_consumer(&mut self, key: ConsumerKey, consumer: Consumer, now: Instant) {
        let is_alone = self.consumers.is_empty() && self.routing() == RoutingType::Multicast;
        self.no_local_of = (is_alone && consumer.no_local).then_some(key.0);
        self.add_consumer(key, consumer);
        self.start_dispatch_delay(now);
        self.usage = Usage::default();
        self.newest_user = self.newest_user.max(key.0);
    }

    /// Whether a connection that is newer than this one has had a consumer.
    pub(crate) fn was_used_after(&self, connection: ConnectionId) -> bool {
        self.newest_user > connection
    }

    /// Adds a browser.
    pub(crate) fn open_browser(&mut self, key: ConsumerKey, browser: Browser) {
        self.browsers.insert(key, browser);
    }

    /// Removes a consumer or a browser. Only a consumer is returned.
    pub(crate) fn close_consumer(&mut self, key: ConsumerKey) -> Option<Consumer> {
        self.browsers.remove(&key);
        let consumer = self.remove_consumer(key)?;
        self.no_local_of = None;
        Some(consumer)
    }

    /// Lets a consumer receive, once its opening is durable. Returns false if it has closed.
    pub(crate) fn activate_consumer(&mut self, key: ConsumerKey) -> bool {
        let Some(consumer) = self.consumers.get_mut(&key) else {
            return false;
        };
        consumer.active = true;
        self.consumer_changed(key);
        true
    }

    /// A consumer, to be changed. If that changes [`Consumer::can_receive`], call [`Queue::consumer_changed`].
    pub(crate) fn consumer_mut(&mut self, key: ConsumerKey) -> Option<&mut Consumer> {
        Some(self.consumers.get_mut(&key)?)
    }

    /// A browser, to be changed. The queue keeps no index of its state.
    pub(crate) fn browser_mut(&mut self, key: ConsumerKey) -> Option<&mut Browser> {
        self.browsers.get_mut(&key)
    }

    /// Counts a terminus, which uses the queue until it ends.
    pub(crate) fn add_source(&mut self) {
        self.sources += 1;
    }

    /// Undoes [`Queue::add_source`].
    pub(crate) fn remove_source(&mut self) {
        self.sources -= 1;
    }

    /// Records that its last consumer has left.
    pub(crate) fn note_unused(&mut self, now: Now) {
        self.unused_since = Some(WallTime::of(now).stamp());
        self.usage.left_at = Some(now.monotonic);
    }

    pub(crate) fn usage(&self) -> &Usage {
        &self.usage
    }

    pub(crate) fn usage_mut(&mut self) -> &mut Usage {
        &mut self.usage
    }

    /// Makes its record use another queue's allocations for equal texts. Queues that are created in bulk differ only in their names.
    pub(crate) fn share_texts_with(&mut self, other: &Self) {
        let (record, other) = (&mut self.record, &other.record);
        for (own, theirs) in [
            (&mut record.filter, &other.filter),
            (&mut record.user, &other.user),
        ] {
            if own == theirs {
                *own = theirs.clone();
            }
        }
        if record.options == other.options {
            record.options = other.options.clone();
        }
    }
}
