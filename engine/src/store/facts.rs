// SPDX-License-Identifier: Apache-2.0
//! What has happened to bindings, consumers and permissions, until the engine passes it on.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::security::permissions::Permission;
use hind_model::selector::Selector;

use crate::capacity::release_capacity;
use crate::journal::record::{AddressRecord, QueueRecord};
use crate::keys::ConsumerKey;
use crate::queue::consumer::Consumer;
use crate::store::state::State;

/// Something that notifications, advisories, the cluster or other sites must learn of. It holds what they need, because its
/// subject may be gone by then. `from` is the client that has caused it.
#[derive(Debug)]
pub(crate) enum Fact {
    /// An address was created, or has changed from `before`.
    AddressPut {
        record: AddressRecord,
        before: Option<Box<AddressRecord>>,
        from: Option<ConnectionId>,
    },
    AddressDeleted {
        record: AddressRecord,
        from: Option<ConnectionId>,
    },
    QueueCreated {
        queue: Box<Binding>,
        from: Option<ConnectionId>,
        /// It continues a subscription from another node, and so gets no retroactive messages.
        is_moved: bool,
    },
    /// The filter, routing type, durability or precedence of a queue may have changed.
    QueueChanged(QueueId),
    /// An operator or the configuration has given a queue another filter.
    FilterChanged(QueueId),
    QueueDeleted {
        queue: Box<Binding>,
        from: Option<ConnectionId>,
    },
    /// A consumer has opened on this queue. It has no details if it is not announced.
    ConsumerOpened(ConsumerKey, QueueId, Option<Box<Subscriber>>),
    /// A consumer or a browser has closed.
    ConsumerClosed(ConsumerKey, Option<Box<Subscriber>>),
    /// A user was denied a permission on an address.
    Denied {
        user: Arc<str>,
        permission: Permission,
        address: Arc<str>,
    },
}

/// A queue as others are told of it.
#[derive(Debug)]
pub(crate) struct Binding {
    pub record: QueueRecord,
    pub address: Arc<str>,
    pub is_durable: bool,
    pub has_temporary_address: bool,
}

/// A consumer as others are told of it.
#[derive(Debug)]
pub(crate) struct Subscriber {
    pub queue: Box<Binding>,
    pub session: SessionId,
    /// Its own selector, and the one that other brokers are told; empty for none.
    pub selector: Arc<str>,
    pub announced_selector: Arc<str>,
    /// It has named its queue by an FQQN.
    pub is_qualified: bool,
    /// The queue's consumers after the change.
    pub consumers: usize,
}

/// An address or a queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subject {
    Address(AddressId),
    Queue(QueueId),
}

/// The facts that have not been passed on, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Facts {
    all: VecDeque<Fact>,
    /// How many of them [`Facts::preview`] has returned.
    previewed: usize,
}

impl Facts {
    pub(super) fn push(&mut self, fact: Fact) {
        self.all.push_back(fact);
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// The next fact that this method has not returned yet. It stays to be taken.
    pub fn preview(&mut self) -> Option<&Fact> {
        let next = self.all.get(self.previewed)?;
        self.previewed += 1;
        Some(next)
    }

    /// Removes the oldest fact, which must have been previewed.
    pub fn take(&mut self) -> Option<Fact> {
        self.previewed = self.previewed.checked_sub(1)?;
        let fact = self.all.pop_front();
        if self.all.is_empty() {
            release_capacity(&mut self.all);
        }
        fact
    }

    /// Marks the queue that was created last as one that has moved here.
    pub fn mark_moved(&mut self) {
        if let Some(Fact::QueueCreated { is_moved, .. }) = self.all.back_mut() {
            *is_moved = true;
        }
    }
}

impl Fact {
    /// What may now want another link to a site.
    pub fn subject(&self) -> Option<Subject> {
        match self {
            Self::AddressPut { record, .. } | Self::AddressDeleted { record, .. } => {
                Some(Subject::Address(record.id))
            }
            Self::QueueCreated { queue, .. } | Self::QueueDeleted { queue, .. } => {
                Some(Subject::Queue(queue.record.id))
            }
            Self::QueueChanged(id) => Some(Subject::Queue(*id)),
            Self::ConsumerOpened(_, _, it) | Self::ConsumerClosed(_, it) => {
                Some(Subject::Queue(it.as_ref()?.queue.record.id))
            }
            Self::FilterChanged(_) | Self::Denied { .. } => None,
        }
    }
}

impl Binding {
    pub fn of(state: &State, id: QueueId) -> Option<Box<Self>> {
        let queue = state.queues.get(id)?;
        let address = state.addresses.get(queue.address_id());
        Some(Box::new(Self {
            record: queue.record().clone(),
            address: Arc::clone(queue.address_name()),
            is_durable: queue.is_durable(),
            has_temporary_address: address.is_some_and(|it| it.record.temporary),
        }))
    }

    /// The address of an anycast queue, and the name of a multicast one.
    pub fn routing_name(&self) -> &Arc<str> {
        match self.record.routing {
            RoutingType::Anycast => &self.address,
            RoutingType::Multicast => &self.record.name,
        }
    }
}

impl Subscriber {
    /// A consumer that is on this queue, or has just left it.
    pub fn of(state: &State, queue: QueueId, consumer: &Consumer) -> Option<Box<Self>> {
        let text = |it: Option<&Selector>| it.map(|it| it.text().into()).unwrap_or_default();
        Some(Box::new(Self {
            queue: Binding::of(state, queue)?,
            session: consumer.session,
            selector: text(consumer.selector.as_ref()),
            announced_selector: text(consumer.announced_selector()),
            is_qualified: consumer.is_qualified,
            consumers: state.queues.get(queue)?.consumers().len(),
        }))
    }
}

impl Subject {
    /// The next one in the order of ids, addresses first.
    pub fn next(self, state: &State) -> Option<Self> {
        let queue_after = |id| state.queues.next_after(id).map(|it| Self::Queue(it.id()));
        match self {
            Self::Address(id) => match state.addresses.next_after(id) {
                Some(next) => Some(Self::Address(next.record.id)),
                None => queue_after(QueueId(0)),
            },
            Self::Queue(id) => queue_after(id),
        }
    }
}
