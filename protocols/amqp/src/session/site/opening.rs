// SPDX-License-Identifier: Apache-2.0
//! Attaches the links that this broker begins: first the local end, and then the other site's [AMQP 2.6.3].

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{Command, ConsumerCommand, ConsumerOpen, Credit, Settling, Subscription};
use hind_model::site::{Direction, Link as SiteLink, PolicyKind, Scope, SiteCommand};
use hind_model::time::Instant;

use super::{Link, Session};
use crate::codec::{Attach, Role};
use crate::context::Context;
use crate::convert::Target;
use crate::endpoint::Endpoint;
use crate::link::attach::message_size_max;
use crate::link::receiver::Receiver;
use crate::link::sender::Sender;
use crate::site::control::Purpose;
use crate::site::inbound::Inbound;
use crate::site::names::{Names, local_target, qualified, required_capability};
use crate::site::outbound::Outbound;
use crate::site::{capability, identity, mirror};
use crate::terminus::Node;

/// A link that is not attached at both ends yet.
#[derive(Debug)]
pub(in crate::session) struct Opening {
    pub(super) what: What,
    /// Whether this broker has sent its attach frame.
    is_sent: bool,
    /// The time limit for the other site's answer.
    until: Option<Instant>,
    /// Why the link is closed as soon as it is attached.
    failure: Option<String>,
}

#[derive(Clone, Debug)]
pub(super) enum What {
    /// A link of a policy.
    Own(Arc<SiteLink>),
    /// A control or event link of this broker's federation.
    Control(Purpose),
    /// The other site's control link with its encoded attach, while the engine checks the permission.
    Offered(Bytes),
}

impl Opening {
    pub(super) fn new(what: What) -> Self {
        Self {
            what,
            is_sent: false,
            until: None,
            failure: None,
        }
    }

    /// The attach frame has gone out.
    pub(super) fn sent(&mut self, limit: Option<Duration>, cx: &mut Context<'_>) {
        (self.is_sent, self.until) = (true, limit.map(|it| cx.now.monotonic.after(it)));
        self.expire(cx);
    }

    /// A link without an answer cannot be detached and begun again, so the connection ends.
    pub(super) fn expire(&mut self, cx: &mut Context<'_>) {
        match self.until {
            Some(until) if until <= cx.now.monotonic => {
                cx.fail(
                    "the other broker did not answer the attach of a link within attach-timeout",
                );
            }
            Some(until) => cx.wake_at(until),
            None => {}
        }
    }

    /// The engine has closed the link's consumer. An earlier such event is about the last link with this handle.
    pub(in crate::session) fn lose_consumer(&mut self, why: String) {
        if self.is_sent && self.has_consumer() {
            self.failure = Some(why);
        }
    }

    /// Whether the engine has a request of this link.
    pub(in crate::session) fn awaits_engine(&self) -> bool {
        !self.is_sent
    }

    pub(in crate::session) fn has_consumer(&self) -> bool {
        matches!(&self.what, What::Own(link) if link.policy.direction == Direction::To)
    }
}

impl Session {
    fn names<'a>(&self, link: &'a SiteLink, cx: &Context<'a>) -> Names<'a> {
        let site = self.site.as_deref();
        let federation = site.and_then(|it| it.federation.as_ref());
        Names {
            link,
            node_id: cx.node_id,
            serial: site.map_or(0, |it| it.serial),
            is_first_version: federation.is_some_and(|it| it.is_first_version),
            can_share: cx.remote_open.has_shared_subscriptions,
        }
    }

    /// Begins a link with its local end: a consumer, or the permission to send.
    pub(super) fn open_own(&mut self, link: Arc<SiteLink>, cx: &mut Context<'_>) {
        let (Some(handle), Some(site)) = (self.allocate(), &mut self.site) else {
            let why = "the other broker's handle-max allows no further link";
            return cx.submit(Command::Site(SiteCommand::Failed(link.id, why.into())));
        };
        site.handles.insert(link.id, handle);
        site.own.insert(handle, Arc::clone(&link));
        let endpoint = self.endpoint(handle);
        match link.policy.direction {
            Direction::From => {
                let ticket = endpoint.request().ticket();
                cx.submit(Command::Site(SiteCommand::MaySend(
                    self.id,
                    local_target(&link),
                    ticket,
                )));
            }
            Direction::To => {
                let open = consumer(&self.names(&link, cx), endpoint);
                cx.submit_consumer(endpoint.consumer(), ConsumerCommand::Open(Box::new(open)));
            }
        }
        let opening = Opening::new(What::Own(link));
        self.links[handle as usize] = Some(Link::Opening(Box::new(opening)));
    }

    /// The engine has set up the local end, or has refused that.
    pub(in crate::session) fn prepared(
        &mut self,
        handle: u32,
        refusal: Option<String>,
        cx: &mut Context<'_>,
    ) {
        let Some(Link::Opening(opening)) = self.link(handle) else {
            return;
        };
        let link = match opening.what.clone() {
            What::Own(link) => link,
            What::Offered(encoded) => return self.answer_control(handle, &encoded, refusal, cx),
            What::Control(_) => return,
        };
        if refusal.is_some() {
            self.site_link_ended(handle, refusal.as_deref(), cx);
            return self.free(handle);
        }
        opening.sent(link.policy.tuning.attach_timeout, cx);
        let names = self.names(&link, cx);
        let name = names.name();
        names.attach(&name, self.endpoint(handle), cx);
        self.await_answer(name, link.policy.direction == Direction::To, handle);
    }

    pub(super) fn await_answer(&mut self, name: String, is_sender: bool, handle: u32) {
        if let Some(site) = &mut self.site {
            site.serial += 1;
            site.awaited.insert((name, is_sender), handle);
        }
    }

    /// Handles an attach frame that answers one of this broker. Returns `false` for any other.
    pub(in crate::session) fn answered(
        &mut self,
        attach: &Attach<'_>,
        cx: &mut Context<'_>,
    ) -> bool {
        let is_sender = attach.role == Role::Receiver;
        let site = self.site.as_mut();
        let Some(handle) =
            site.and_then(|it| it.awaited.remove(&(attach.name.to_owned(), is_sender)))
        else {
            return false;
        };
        self.handles.insert(attach.handle, handle);
        self.detached.remove(&attach.handle);
        let Some(Link::Opening(opening)) = self.link(handle) else {
            return true;
        };
        let (what, failure) = (opening.what.clone(), opening.failure.take());
        // Without its terminus the link is refused, and a detach frame with the reason follows.
        match what {
            _ if is_sender && attach.target.is_none() || !is_sender && attach.source.is_none() => {}
            What::Own(link) => self.install(handle, link, attach, failure, cx),
            What::Control(purpose) => self.control_answered(handle, purpose, attach, cx),
            What::Offered(_) => {}
        }
        true
    }

    fn install(
        &mut self,
        handle: u32,
        link: Arc<SiteLink>,
        attach: &Attach<'_>,
        failure: Option<String>,
        cx: &mut Context<'_>,
    ) {
        let (id, endpoint) = (link.id, self.endpoint(handle));
        let missing =
            required_capability(&link).filter(|it| !attach.offered_capabilities.0.contains(it));
        let failure = failure
            .or_else(|| {
                missing.map(|it| format!("the other broker does not offer the capability {it}"))
            })
            .or_else(|| lacks_selector(&link, attach));
        let is_mirror = link.policy.kind == PolicyKind::Mirror;
        let target = is_mirror.then(|| mirror::node_of(attach, cx.node_id));
        let failure = failure.or_else(|| target.clone()?.err().map(str::to_owned));
        let target = target.and_then(Result::ok);
        let is_hind = attach.offered_capabilities.0.contains(&capability::HIND);
        let dialect = mirror::dialect_of(attach);
        if let Some(node) = target.clone() {
            cx.submit(Command::Site(SiteCommand::MirrorTarget(node, dialect)));
        }
        let agreed = |theirs| {
            cx.agreed_tunnel(theirs)
                .filter(|_| link.policy.tuning.tunnels_core)
        };
        self.links[handle as usize] = Some(match link.policy.direction {
            Direction::To => {
                let mut sender = Sender::new(endpoint.consumer());
                sender.is_settled = link.policy.tuning.presettle;
                sender.tunnel = agreed(&attach.offered_capabilities);
                sender.message_size_max = message_size_max(attach);
                sender.names_messages = is_hind && !is_mirror;
                let target = target.map(|node| mirror::Outgoing::new(node, dialect));
                sender.site = Some(Box::new(Outbound::own(link, target)));
                Link::Sender(Box::new(sender))
            }
            Direction::From => {
                let node = Node {
                    address: local_target(&link),
                    routing: Some(link.routing),
                    priority: None,
                };
                let target = match link.wildcard.and(link.local.queue.as_ref()) {
                    Some(_) => Target::Within(node),
                    None => Target::Node(node),
                };
                let count = attach.initial_delivery_count.unwrap_or(0);
                let mut receiver = Receiver::new(target, count);
                receiver.tunnel = agreed(&attach.desired_capabilities);
                receiver.arriving = Some(identity::Arriving::new(attach));
                receiver.site = Some(Box::new(Inbound::new(link)));
                Link::Receiver(Box::new(receiver))
            }
        });
        if let Some(why) = failure {
            return self.fail_link(handle, why, cx);
        }
        cx.submit(Command::Site(SiteCommand::Attached(id)));
        if self
            .site
            .as_ref()
            .is_some_and(|it| it.is_finishing || it.closing.contains_key(&handle))
        {
            return self.quiesce(handle, cx);
        }
        if let Some(Link::Receiver(receiver)) = self.link(handle) {
            receiver.renew_if_low(endpoint.channel, handle, endpoint.session, cx);
        }
    }
}

/// A server leaves a filter that it does not apply out of its answer [AMQP 3.5.3]. The local queue would then get, and maybe
/// discard, messages that belong to others.
fn lacks_selector(link: &SiteLink, attach: &Attach<'_>) -> Option<String> {
    let is_lacking = link.policy.direction == Direction::From
        && !link.selector.is_empty()
        && attach
            .source
            .as_ref()
            .is_some_and(|it| it.filter.is_none_or(|map| map.0.count == 0));
    is_lacking.then(|| {
        "the other broker does not apply selectors; remove the filter, or set ignoreQueueConsumerFilters and ignoreQueueFilters".to_owned()
    })
}

/// The consumer of a link on which this broker sends. For an address it has a subscription of its own, which excludes what the
/// other site has sent.
fn consumer(names: &Names<'_>, endpoint: Endpoint) -> ConsumerOpen {
    let link = names.link;
    let is_subscriber = link.policy.scope == Scope::Address;
    let priority = link
        .priority
        .unwrap_or(0)
        .clamp(i8::MIN.into(), i8::MAX.into());
    ConsumerOpen {
        session: endpoint.session,
        address: qualified(&link.local),
        routing: is_subscriber.then_some(RoutingType::Multicast),
        subscription: match is_subscriber {
            true => Subscription::Named {
                queue: names.subscription().into(),
                durable: link.policy.durable_subscriptions,
                shared: false,
            },
            false => Subscription::Existing,
        },
        selector: link.selector.to_string(),
        browse: false,
        no_local: is_subscriber,
        priority: priority as i8,
        credit: Credit::messages(0),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket: endpoint.request().ticket(),
    }
}
