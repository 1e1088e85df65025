// SPDX-License-Identifier: Apache-2.0
//! What a consumer reads: one engine consumer for each part of its destination.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::subscription_name;
use hind_model::advisory;
use hind_model::command::{ConsumerOpen, Credit, Settling, Subscription};
use hind_model::event::{QueueFacts, Refusal};
use hind_model::history::stream;
use hind_model::id::SessionId;
use hind_model::selector::no_local;

use crate::advisory::Announcement;
use crate::codec::{ConsumerInfo, Destination, Throwable};
use crate::destination::{self, Address};
use crate::options::Options;
use crate::refusal::{ILLEGAL_STATE, missing, throwable};
use crate::ticket::UNREPORTED;

/// One part of a new consumer's destination.
#[derive(Debug)]
pub(crate) struct Source {
    /// The part, as the client names it.
    pub destination: Destination,
    /// The arguments for the engine, still without a ticket.
    pub open: ConsumerOpen,
    /// The filter that the queue of a durable subscription must have.
    filter: String,
    /// The queue of a durable subscription that has changed, which must be deleted first.
    pub outdated: Option<Arc<str>>,
    /// The consumer wants all messages of its queue.
    pub is_exclusive: bool,
    pub announcement: Option<Announcement>,
}

/// The sources of a `ConsumerInfo`. There are none for an advisory topic while advisories are off.
pub(crate) fn sources(
    info: &ConsumerInfo,
    session: SessionId,
    client_id: &str,
    options: &Options,
) -> Result<Vec<Source>, Throwable> {
    let whole = info
        .destination
        .as_ref()
        .ok_or_else(|| missing("destination"))?;
    let selector = info.selector.as_deref().unwrap_or_default();
    let mut sources = Vec::new();
    if let Some(source) = of_stream(info, whole, session, options)? {
        return Ok(vec![source]);
    }
    for destination in destination::split(whole)? {
        if destination.name.starts_with(advisory::PREFIX) && !options.support_advisory {
            continue;
        }
        let virtual_queue = options.virtual_topics.queue(&destination);
        let mapped = virtual_queue.as_ref().map_or(&destination, |it| &it.fqqn);
        let address = Address::for_consumer(mapped, options);
        let is_qualified = split_fqqn(&address.name).1.is_some();
        let mut routing = Some(address.routing);
        let subscription = match (address.routing, &info.subscription_name) {
            _ if virtual_queue.is_some() => {
                routing = Some(RoutingType::Multicast);
                let filtered = virtual_queue.is_some_and(|it| it.is_selector_aware);
                Subscription::Qualified { filtered }
            }
            (RoutingType::Anycast, _) if address.is_temporary => Subscription::Existing,
            // The queue of an FQQN may be a subscription, so its address decides the routing type.
            (RoutingType::Anycast, _) if is_qualified => {
                routing = None;
                Subscription::Qualified { filtered: false }
            }
            (RoutingType::Multicast, Some(name)) if !is_qualified => {
                let mut queue = subscription_name::core(Some(client_id), name, true);
                if destination::is_composite(whole) {
                    queue.push_str(&address.name);
                }
                Subscription::Named {
                    queue: queue.into(),
                    durable: true,
                    // As in Artemis, the queue has no `max-consumers`; `reconcile` refuses a second subscriber.
                    shared: true,
                }
            }
            _ => Subscription::Temporary,
        };
        let is_own_queue = address.routing == RoutingType::Multicast && !is_qualified;
        let retained = info.retroactive && is_own_queue && subscription == Subscription::Temporary;
        let open = ConsumerOpen {
            routing,
            subscription,
            retained,
            ..consumer_open(info, session, address.name)
        };
        let filter = no_local::add(selector, info.no_local.then_some(client_id)).into_owned();
        sources.push(Source {
            is_exclusive: info.exclusive,
            announcement: Announcement::of(info, &destination, options),
            destination,
            open,
            filter,
            outdated: None,
        });
    }
    if sources.iter().map(|it| it.filter.len()).sum::<usize>() > SELECTOR_BYTES_MAX {
        return Err(Refusal::LimitReached("size of the selectors of one consumer").into());
    }
    Ok(sources)
}

/// The source of a destination with the options of a stream, in which neither a comma nor a wildcard has its usual meaning.
fn of_stream(
    info: &ConsumerInfo,
    whole: &Destination,
    session: SessionId,
    options: &Options,
) -> Result<Option<Source>, Refusal> {
    let Some((name, suffix)) = stream::split(destination::without_options(&whole.name)) else {
        return Ok(None);
    };
    let invalid = |why: &str| Err(Refusal::InvalidStream(why.to_owned()));
    if name.contains(',') {
        return invalid("a composite destination cannot be a stream");
    }
    if info.subscription_name.is_some() {
        return invalid("a stream has no durable subscriptions; use x-stream-consumer");
    }
    let plain = Destination {
        kind: whole.kind,
        name: name.into(),
    };
    let address = [&Address::for_consumer(&plain, options).name, suffix].concat();
    Ok(Some(Source {
        destination: whole.clone(),
        open: consumer_open(info, session, address.into()),
        filter: String::new(),
        outdated: None,
        is_exclusive: false,
        announcement: None,
    }))
}

fn consumer_open(info: &ConsumerInfo, session: SessionId, address: Arc<str>) -> ConsumerOpen {
    ConsumerOpen {
        session,
        address,
        routing: None,
        subscription: Subscription::Temporary,
        selector: info.selector.as_deref().unwrap_or_default().to_owned(),
        browse: info.browser,
        no_local: info.no_local,
        priority: info.priority,
        credit: Credit::messages(info.prefetch_size.max(0).into()),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket: UNREPORTED,
    }
}

/// The most bytes that the copies of a selector take, one for each part of a composite destination.
const SELECTOR_BYTES_MAX: usize = 1024 * 1024;

impl Source {
    /// The queue of the durable subscription, if it is one.
    pub fn durable_queue(&self) -> Option<&Arc<str>> {
        match &self.open.subscription {
            Subscription::Named { queue, .. } => Some(queue),
            _ => None,
        }
    }

    /// Compares a durable subscription with its queue. Another topic or selector replaces the subscription [JMS 2.0 8.3.3],
    /// unless the queue is in the configuration.
    pub fn reconcile(&mut self, queue: &QueueFacts) -> Result<(), Throwable> {
        if queue.consumers > 0 {
            let message = "Cannot create a subscriber on the durable subscription since it already has subscriber(s)";
            return Err(throwable(ILLEGAL_STATE, message));
        }
        if queue.configured {
            self.open.address = Arc::clone(&queue.name);
            self.open.subscription = Subscription::Existing;
            self.open.selector.clear();
        } else if queue.exists
            && (queue.address != self.open.address || *queue.filter != self.filter)
        {
            self.outdated = Some(Arc::clone(&queue.name));
        }
        Ok(())
    }
}
