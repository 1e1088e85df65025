// SPDX-License-Identifier: Apache-2.0
//! Attaches a link whose source is a stream. Its position is its offset, so it has neither a subscription nor a retained terminus.

use std::sync::Arc;

use hind_model::address::name::QUALIFIER;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{ConsumerOpen, ResourceCommand, Subscription};
use hind_model::event::Refusal;
use hind_model::history::stream::{CONSUMER, rabbitmq_queue};

use super::{Attaching, AwaitedReply, read};
use crate::codec::{Attach, Source};
use crate::context::Context;
use crate::endpoint::Endpoint;
use crate::fault::{Fault, Scope};
use crate::link::stream;
use crate::refusal;

impl Attaching {
    /// Opens the consumer of a stream, a queue or a topic.
    pub(super) fn find_source(
        &mut self,
        open: Box<ConsumerOpen>,
        attach: &Attach<'_>,
        source: &Source<'_>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        if stream::is_requested(attach, source, &open.address) {
            return self.open_stream(open, endpoint, cx);
        }
        if rabbitmq_queue(&open.address).is_some() && !open.address.contains(QUALIFIER) {
            let queue = Arc::clone(&open.address);
            let query = ResourceCommand::QueryQueue { queue };
            cx.submit_resource(endpoint.session, query, endpoint.request());
            self.step = AwaitedReply::Alias(open);
        } else {
            self.open_node(open, endpoint, cx);
        }
        Ok(())
    }

    /// Opens the consumer of a stream.
    pub(super) fn open_stream(
        &mut self,
        mut open: Box<ConsumerOpen>,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        make_stream(&mut open, &read(&self.encoded)).map_err(|it| {
            Fault::refused(
                Scope::Link(endpoint.handle),
                refusal::condition(&it),
                it.to_string(),
            )
        })?;
        (self.is_stream, self.expiry) = (true, None);
        self.open(open, false, endpoint, cx);
        Ok(())
    }
}

fn make_stream(open: &mut ConsumerOpen, attach: &Attach<'_>) -> Result<(), Refusal> {
    let source = attach.source.as_ref().ok_or(Refusal::Unknown("source"))?;
    // RabbitMQ's clients may ask for a durable source by default, but a JMS subscriber relies on its subscription.
    if open.routing == Some(RoutingType::Multicast) && open.subscription != Subscription::Temporary
    {
        let why = format!("a stream has no durable or shared subscriptions; use {CONSUMER}");
        return Err(Refusal::InvalidStream(why));
    }
    open.address = stream::name(attach, source, &open.address)?.into();
    open.selector = stream::selector(source)?;
    (open.routing, open.subscription) = (None, Subscription::Temporary);
    (open.browse, open.no_local) = (false, false);
    Ok(())
}
