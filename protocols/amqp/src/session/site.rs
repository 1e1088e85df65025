// SPDX-License-Identifier: Apache-2.0
//! The session of a connection between two sites: it carries out the engine's [`SiteOrder`]s.

mod federation;
mod opening;

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::command::{Command, Metadata, SessionCommand};
use hind_model::event::Refusal;
use hind_model::outgoing::{Order, OutgoingId};
use hind_model::protocol;
use hind_model::security::rights::PeerRole;
use hind_model::site::{Link as SiteLink, LinkId, SiteCommand, SiteOrder, SiteTask};
use hind_model::time::Instant;

use super::{Link, Session};
use crate::codec::Flow;
use crate::context::{Context, Ending};
use crate::fault::{Fault, Scope, condition};
use crate::link::site_outcome;
use crate::site::outbound::Outbound;
use crate::site::served::Served;
use crate::site::{identity, mirror, policy};
use federation::Federation;
pub(super) use opening::Opening;

/// What a session knows about the other site.
///
/// *Invariant*: `handles` and `own` hold the same links, from the engine's order to attach until the report of their end.
#[derive(Debug, Default)]
pub(super) struct Site {
    /// Set if this broker has made the connection.
    dialled: Option<(OutgoingId, SiteTask)>,
    federation: Option<Federation>,
    handles: BTreeMap<LinkId, u32>,
    own: BTreeMap<u32, Arc<SiteLink>>,
    /// The links whose attach frame the other site has not answered: their name, and whether this broker sends.
    awaited: BTreeMap<(String, bool), u32>,
    /// The links that complete their messages in flight, each with its time limit.
    closing: BTreeMap<u32, Instant>,
    /// The connection closes when `closing` is empty.
    is_finishing: bool,
    /// The number of links that were begun.
    serial: u64,
}

impl Session {
    /// Whether this broker has made the connection.
    pub fn is_dialled(&self) -> bool {
        self.site.as_ref().is_some_and(|it| it.dialled.is_some())
    }

    pub fn has_site(&self) -> bool {
        self.site.is_some()
    }

    /// Whether this session carries out an order.
    pub fn takes(&self, order: &Order) -> bool {
        match order {
            Order::Site(SiteOrder::MirrorReply(_) | SiteOrder::MirrorStatus(_)) => {
                self.mirror_state().is_some()
            }
            _ => self.has_site(),
        }
    }

    /// The flow state of a mirror's link. The source leaves out its delivery count, which can be ahead of its transfers.
    fn mirror_state(&self) -> Option<Flow<'static>> {
        (0..)
            .zip(&self.links)
            .find_map(|(handle, link)| match link {
                Some(Link::Receiver(receiver)) if receiver.mirror.is_some() => {
                    Some(receiver.state(handle))
                }
                Some(Link::Sender(sender))
                    if sender.site.as_ref().is_some_and(|it| it.is_mirror()) =>
                {
                    Some(Flow {
                        handle: Some(handle),
                        ..Flow::default()
                    })
                }
                _ => None,
            })
    }

    /// Tells the engine what the session is for.
    pub fn mark(&self, role: PeerRole, key: &str, value: &Arc<str>, out: &mut protocol::Outbound) {
        let metadata = Metadata {
            key: key.into(),
            value: Arc::clone(value),
            unique: false,
            ticket: None,
        };
        let metadata = SessionCommand::Metadata(Box::new(metadata));
        out.commands.push(Command::Peer(self.id, role));
        out.commands.push(Command::Session(self.id, metadata));
    }

    /// Begins the work of a connection that this broker has made.
    pub fn start_site(&mut self, dialled: (OutgoingId, SiteTask), cx: &mut Context<'_>) {
        self.site.get_or_insert_default().dialled = Some(dialled);
        self.start_federation(cx);
    }

    /// Carries out an order of the engine.
    pub fn order(&mut self, order: Order, cx: &mut Context<'_>) {
        let for_mirror = match &order {
            Order::Site(SiteOrder::MirrorReply(reply)) => Some((reply, mirror::reply::REPLY)),
            Order::Site(SiteOrder::MirrorStatus(status)) => Some((status, mirror::reply::STATUS)),
            _ => None,
        };
        if let Some((bytes, last)) = for_mirror
            && let Some(state) = self.mirror_state()
        {
            for part in mirror::reply::parts(bytes, last, cx.remote_open.frame_size_max) {
                self.send_flow(
                    &Flow {
                        properties: Some(part.map()),
                        ..state.clone()
                    },
                    cx,
                );
            }
        }
        let Some(site) = self.site.as_mut().filter(|it| !it.is_finishing) else {
            return;
        };
        let order = match order {
            Order::Site(order) => order,
            Order::Finish => {
                site.is_finishing = true;
                for handle in Vec::from_iter(site.own.keys().copied()) {
                    self.quiesce(handle, cx);
                }
                return;
            }
            _ => return,
        };
        let handle = |id| site.handles.get(&id).copied();
        match order {
            SiteOrder::Attach(link) => self.open_own(link, cx),
            SiteOrder::Pause(id, is_paused) if let Some(handle) = handle(id) => {
                self.pause(handle, is_paused, cx);
            }
            SiteOrder::Pull(id) if let Some(handle) = handle(id) => {
                let endpoint = self.endpoint(handle);
                if let Some(Link::Receiver(receiver)) = self.link(handle) {
                    receiver.pull(endpoint, cx);
                }
            }
            SiteOrder::Close(id) if let Some(handle) = handle(id) => self.quiesce(handle, cx),
            SiteOrder::Reach(reach) => self.send_reach(&reach, cx),
            SiteOrder::Added(resource) => self.send_event(policy::write_added(&resource), cx),
            SiteOrder::Receipts(receipts) => {
                let properties = identity::write_receipts(&receipts);
                self.send_flow(
                    &Flow {
                        properties: Some(properties.map()),
                        ..Flow::default()
                    },
                    cx,
                );
            }
            // The link has failed, and that report is on its way.
            SiteOrder::Pause(..) | SiteOrder::Pull(_) | SiteOrder::Close(_) => {}
            SiteOrder::MirrorReply(_) | SiteOrder::MirrorStatus(_) => {}
        }
    }

    fn pause(&mut self, handle: u32, is_paused: bool, cx: &mut Context<'_>) {
        let endpoint = self.endpoint(handle);
        if let Some(Link::Receiver(receiver)) = self.link(handle)
            && receiver.pause(is_paused, endpoint, cx)
        {
            let state = receiver.state(handle);
            self.send_flow(&state, cx);
        }
    }

    /// Begins no further message on a link. [`Session::proceed`] closes it when those in flight are complete.
    fn quiesce(&mut self, handle: u32, cx: &mut Context<'_>) {
        if let Some(site) = &mut self.site
            && let Some(link) = site.own.get(&handle)
        {
            let until = cx.now.monotonic.after(link.policy.tuning.quiesce_timeout);
            site.closing.entry(handle).or_insert(until);
            cx.wake_at(until);
        }
        if let Some(Link::Sender(sender)) = self.link(handle)
            && let Some(Outbound::Own(own)) = sender.site.as_deref_mut()
        {
            own.is_closing = true;
            sender.hold(true, cx);
        }
        self.pause(handle, true, cx);
    }

    /// Follows each frame, event and deadline of a session that has a site: closes what is complete.
    pub fn proceed(&mut self, cx: &mut Context<'_>) {
        let Some(site) = self.site.as_mut() else {
            return;
        };
        let (links, is_finishing) = (&self.links, site.is_finishing);
        let is_complete = |handle: u32, until: Instant| match links.get(handle as usize) {
            Some(Some(Link::Opening(_))) => is_finishing,
            _ if until <= cx.now.monotonic => true,
            Some(Some(Link::Receiver(receiver))) => receiver.is_quiet(),
            Some(Some(Link::Sender(sender))) => {
                !matches!(sender.site.as_deref(), Some(Outbound::Own(own)) if own.unsettled > 0)
            }
            _ => false,
        };
        // Only the first ones are examined, so that many closing links do not slow down every frame.
        let mut complete = Vec::new();
        let mut pending = 0;
        for (&handle, &until) in &site.closing {
            match is_complete(handle, until) {
                true => complete.push(handle),
                false => pending += 1,
            }
            if pending == 64 {
                break;
            }
        }
        for handle in &complete {
            site.closing.remove(handle);
        }
        if is_finishing {
            // Closing the links would delete the subscriptions that the next connection needs.
            if site.closing.is_empty() {
                *cx.ending = Some(Box::new(Ending::Finished));
            }
            return;
        }
        for handle in complete {
            self.detach_locally(handle, None, cx);
            self.pump(cx);
        }
    }

    /// Runs the timers of a link.
    pub(super) fn expire_site(&mut self, handle: u32, cx: &mut Context<'_>) {
        let closing = self.site.as_ref().and_then(|it| it.closing.get(&handle));
        if let Some(until) = closing.filter(|until| **until > cx.now.monotonic) {
            cx.wake_at(*until);
        }
        let endpoint = self.endpoint(handle);
        match self.link(handle) {
            Some(Link::Opening(opening)) => opening.expire(cx),
            Some(Link::Receiver(receiver)) => receiver.expire(endpoint, cx),
            Some(Link::Sender(sender)) => site_outcome::expire(sender, cx),
            _ => {}
        }
    }

    /// Reports the end of a link, if the engine has ordered it. `failure` is `None` for a link that this broker has closed in
    /// order: that one is reported when the other site has detached too.
    pub(super) fn site_link_ended(
        &mut self,
        handle: u32,
        failure: Option<&str>,
        cx: &mut Context<'_>,
    ) {
        let Some(site) = &mut self.site else {
            return;
        };
        if let Some(federation) = &mut site.federation
            && federation.link_ended(handle)
            && site.dialled.is_some()
        {
            cx.fail(failure.unwrap_or("the federation's control link was closed"));
        }
        let Some(link) = site.own.remove(&handle) else {
            return;
        };
        site.handles.remove(&link.id);
        site.closing.remove(&handle);
        cx.submit(Command::Site(match failure {
            Some(why) => SiteCommand::Failed(link.id, why.into()),
            None => SiteCommand::Closed(link.id),
        }));
    }

    /// Whether the engine has ordered the link with this handle.
    pub(super) fn is_own(&self, handle: u32) -> bool {
        self.site
            .as_ref()
            .is_some_and(|it| it.own.contains_key(&handle))
    }

    /// Detaches a link that the engine has ordered, which tries it again later.
    pub(super) fn fail_link(&mut self, handle: u32, why: String, cx: &mut Context<'_>) {
        let fault = Fault::refused(Scope::Link(handle), condition::DETACH_FORCED, why);
        self.close_link(handle, &fault, cx);
    }

    /// Tells the engine what the other site's federation has lost with a link, so that it is told when that is back.
    pub(super) fn note_missing(&mut self, handle: u32, refusal: &Refusal, cx: &mut Context<'_>) {
        let is_missing = matches!(
            refusal,
            Refusal::QueueMissing(_) | Refusal::AddressMissing(_)
        );
        let resource = match self.link(handle) {
            // If a link has created its queue, and that is missing all the same, another attempt would fail too.
            Some(Link::Attaching(attaching)) => (attaching.served.as_ref().map(Served::resource))
                .filter(|_| {
                    attaching.is_served_as_found || matches!(refusal, Refusal::AddressMissing(_))
                }),
            Some(Link::Sender(sender)) => match sender.site.as_deref() {
                Some(Outbound::Served(resource)) => Some(resource.clone()),
                _ => None,
            },
            _ => None,
        };
        let has_federation = self.site.as_ref().is_some_and(|it| it.federation.is_some());
        if let Some(resource) = resource.filter(|_| is_missing && has_federation) {
            cx.submit(Command::Site(SiteCommand::Missing(Box::new(resource))));
        }
    }
}
