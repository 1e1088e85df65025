// SPDX-License-Identifier: Apache-2.0
//! The names that queues of subscriptions have: those that Artemis gives them, so that whoever comes from there finds his
//! messages (manual, chapter AMQP, Topic Subscriptions).

use std::sync::Arc;

use hind_model::address::subscription_name;
use hind_model::command::Subscription;

use crate::codec::{Attach, Source};
use crate::context::Context;

/// Several clients share it.
const SHARED: &str = "shared";
/// Clients of other containers, too.
const GLOBAL: &str = "global";

/// What a link that receives from a topic is to have for a queue.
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

/// The queue of a subscription that a client takes up again by its name.
pub(crate) fn recovered(attach: &Attach<'_>, cx: &Context<'_>) -> Arc<str> {
    let name = Name {
        link: attach.name,
        shared: true,
        global: attach.desired_capabilities.0.contains(&GLOBAL),
        volatile: false,
    };
    name.queue(cx)
}

/// What a subscription is called by.
#[derive(Clone, Copy, Debug)]
struct Name<'a> {
    link: &'a str,
    shared: bool,
    global: bool,
    volatile: bool,
}

impl Name<'_> {
    fn queue(self, cx: &Context<'_>) -> Arc<str> {
        let container = &*cx.terms.container_id;
        let container = Some(container).filter(|name| !name.is_empty() && !self.global);
        // Several links of one subscription have numbers behind their name.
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
