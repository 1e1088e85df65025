// SPDX-License-Identifier: Apache-2.0
//! Maps a link to the queue of its topic subscription. The names are Artemis's, so that a subscriber finds its messages
//! after a migration (manual, chapter AMQP, Topic Subscriptions).

use std::sync::Arc;

use hind_model::address::subscription_name;
use hind_model::command::Subscription;

use crate::codec::{Attach, Source};
use crate::context::Context;

/// The capability of a subscription that several links share.
const SHARED: &str = "shared";
/// The capability of a subscription that is shared across containers.
const GLOBAL: &str = "global";

/// The kind of subscription that a source asks for. It applies if the address is a topic.
pub(crate) fn of(attach: &Attach<'_>, source: &Source<'_>, cx: &Context<'_>) -> Subscription {
    let can = |capability| source.capabilities.0.contains(&capability);
    let (shared, global) = (can(SHARED), can(GLOBAL));
    let durable = source.durable.unwrap_or(0) > 0;
    if !durable && !shared {
        return Subscription::Temporary;
    }
    let name = Name {
        link: attach.name,
        shared,
        global,
        volatile: !durable,
    };
    Subscription::Named {
        queue: name.queue(cx),
        durable,
        shared,
    }
}

/// The queue of a subscription that the client recovers by its link name.
pub(crate) fn recovered(attach: &Attach<'_>, cx: &Context<'_>) -> Arc<str> {
    let name = Name {
        link: attach.name,
        shared: true,
        global: attach.desired_capabilities.0.contains(&GLOBAL),
        volatile: false,
    };
    name.queue(cx)
}

/// The parts of a subscription's name.
#[derive(Clone, Copy, Debug)]
struct Name<'a> {
    link: &'a str,
    shared: bool,
    global: bool,
    volatile: bool,
}

impl Name<'_> {
    fn queue(self, cx: &Context<'_>) -> Arc<str> {
        let container = &*cx.remote_open.container_id;
        let container = Some(container).filter(|name| !name.is_empty() && !self.global);
        // The links of one shared subscription are told apart by a suffix after `|`.
        let bare = || self.link.split('|').next().unwrap_or(self.link);
        if cx.options.core_subscription_names {
            return subscription_name::core(container, bare(), !self.volatile).into();
        }
        let link = if self.shared { bare() } else { self.link };
        let mut queue = subscription_name::unescaped(container, link);
        if self.shared && self.volatile {
            queue.push_str(":shared-volatile");
        }
        if self.shared && self.global {
            queue.push_str(":global");
        }
        queue.into()
    }
}
