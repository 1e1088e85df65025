// SPDX-License-Identifier: Apache-2.0
//! What a queue is for, and what it therefore means that the queue has messages and no consumer.

use hind_model::address::routing_type::RoutingType;
use hind_model::finding::Cause;
use hind_model::settings::EngineSettings;

use super::report::{Culprit, Report};
use super::wording::{counted, duration, excerpt};
use super::{Subject, dead_letters};
use crate::routing::undelivered::Undeliverable;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Purpose {
    /// It is healthy when it is empty, and needs no consumer.
    DeadLetters,
    /// It is healthy with messages, and needs no consumer.
    Expired,
    /// The temporary queue of a requester, or its non-durable subscription.
    Temporary,
    /// A late reply has created it under the name of a temporary queue that is gone.
    FormerReplies,
    Subscription,
    Work,
}

impl Subject<'_> {
    pub(super) fn purpose(&self) -> Purpose {
        let queue = self.queue;
        if self.takes(Undeliverable::Dead) {
            Purpose::DeadLetters
        } else if self.takes(Undeliverable::Expired) {
            Purpose::Expired
        } else if queue.is_temporary() {
            Purpose::Temporary
        } else if queue.routing() == RoutingType::Multicast {
            Purpose::Subscription
        } else if queue.record().auto_created && EngineSettings::is_generated_name(queue.name()) {
            Purpose::FormerReplies
        } else {
            Purpose::Work
        }
    }

    /// Whether address settings name the queue's address for such messages.
    fn takes(&self, kind: Undeliverable) -> bool {
        let name = &**self.queue.address_name();
        let others = self
            .store
            .settings()
            .address_settings
            .values()
            .take(self.examined_max());
        let mut others = others.filter_map(|it| match kind {
            Undeliverable::Dead => it.dead_letter_address.as_ref()?.as_deref(),
            Undeliverable::Expired => it.expiry_address.as_ref()?.as_deref(),
        });
        kind.address(&self.address.settings) == Some(name) || others.any(|it| it == name)
    }
}

/// Reports a queue that has messages and no consumer.
pub(super) fn check_unconsumed(of: Subject<'_>, report: &mut Report) {
    let (messages, purpose) = (counted(of.messages, "message"), of.purpose());
    let (context, remedy) = match purpose {
        Purpose::DeadLetters => return dead_letters::report(of, report),
        Purpose::Expired => {
            let retry = of.shell.manage(&of.resource(), "retryMessages", &[]);
            return report.notes.push(format!(
                "This is an expiry queue, which needs no consumer. It keeps {messages}; `{retry}` sends them back."
            ));
        }
        Purpose::Temporary => (
            " It is temporary, and ends with the connection that has created it.".to_owned(),
            "Let the client that has created the queue consume from it.",
        ),
        Purpose::FormerReplies => (
            " Its name is that of a temporary queue, so these are probably replies whose requester has disconnected.".to_owned(),
            "Let the requester wait for its replies, or use a reply queue that outlasts its connection. Give replies a time to live.",
        ),
        Purpose::Subscription => (
            format!(" It is a subscription to {}, and grows until its subscriber returns.", excerpt(of.queue.address_name())),
            "Start the subscriber, with the same client id and subscription name.",
        ),
        Purpose::Work => (String::new(), "Start the application that consumes from it."),
    };
    let last = match of.queue.usage().left_at {
        Some(at) => format!(" The last one left {} ago.", duration(of.age(at))),
        None => String::new(),
    };
    let text = format!("The queue holds {messages} and has no consumer.{last}{context}");
    report.add(Cause::NoConsumer, text, remedy);
    if purpose == Purpose::FormerReplies {
        report.blame(Culprit::FormerReplyQueues);
    }
}
