// SPDX-License-Identifier: Apache-2.0
//! What a link to another site adds to its [`Sender`].

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::command::{Command, ConsumerCommand, Credit, Outcome as EngineOutcome};
use hind_model::event::Delivery;
use hind_model::site::{Link, PolicyKind, Resource, SiteCommand};
use hind_model::time::Instant;

use super::{error_text, mirror, stamp};
use crate::codec::{DeliveryState, Outcome};
use crate::context::Context;
use crate::disposition::{Settlement, decide};
use crate::fault::condition;
use crate::link::sender::Sender;
use crate::ticket::OutcomeKind;

/// How long a link sends nothing after the other site has refused a message.
const BACK_OFF: Duration = Duration::from_secs(1);
/// The conditions of a rejection that concern the message itself, so that it goes to the dead-letter address.
const FINAL: [&str; 4] = [
    "amqp:decode-error",
    condition::INVALID_FIELD,
    condition::MESSAGE_SIZE_EXCEEDED,
    condition::NOT_IMPLEMENTED,
];

/// Why a link sends to another site.
#[derive(Debug)]
pub(crate) enum Outbound {
    /// This broker has attached it, for a policy.
    Own(Own),
    /// The other site's federation has attached it to this resource.
    Served(Resource),
}

/// A link on which this broker sends by its own policy.
#[derive(Debug)]
pub(crate) struct Own {
    pub link: Arc<Link>,
    /// The deliveries that the other site has not settled.
    pub unsettled: u32,
    /// It sends no further message.
    pub is_closing: bool,
    /// When it continues after a refusal.
    pub resumes: Option<Instant>,
    /// Set if it is the link of a mirror.
    pub mirror: Option<mirror::Outgoing>,
}

impl Outbound {
    pub fn own(link: Arc<Link>, mirror: Option<mirror::Outgoing>) -> Self {
        Self::Own(Own {
            link,
            unsettled: 0,
            is_closing: false,
            resumes: None,
            mirror,
        })
    }

    /// Prepares a delivery, and appends its delivery annotations. `false`: it is not sent. Unless this settles it, it returns to
    /// its queue when the link has closed.
    pub fn admit(
        &mut self,
        delivery: &mut Delivery,
        is_settled: bool,
        annotations: &mut BytesMut,
        cx: &mut Context<'_>,
    ) -> bool {
        let Self::Own(own) = self else {
            return true;
        };
        if own.is_closing {
            return false;
        }
        if let Some(target) = &own.mirror {
            let Some(message) = mirror::write(&delivery.message, target, annotations) else {
                let accept = decide(delivery.delivery, EngineOutcome::Accepted, None);
                cx.submit_consumer(delivery.consumer, accept);
                let credit = Credit {
                    messages: 1,
                    bytes: 0,
                };
                cx.submit_consumer(delivery.consumer, ConsumerCommand::Credit(credit));
                return false;
            };
            (delivery.message, delivery.attempts) = (message, 0);
        }
        let headers = &own.link.policy.headers;
        if !headers.is_empty() {
            stamp::set_headers(Arc::make_mut(&mut delivery.message), headers);
        }
        match is_settled {
            true => cx.submit(Command::Site(SiteCommand::Moved(own.link.id))),
            false => own.unsettled += 1,
        }
        true
    }
}

/// What the other site's outcome means for a delivery. A site that is full or refuses the link is no fault of the message, so
/// that counts no delivery attempt.
pub(crate) fn settlement(
    sender: &mut Sender,
    state: Option<&DeliveryState<'_>>,
    cx: &mut Context<'_>,
) -> Settlement {
    let outcome = match state {
        Some(DeliveryState::Outcome(outcome)) => outcome,
        _ => &Outcome::Released,
    };
    let error = match outcome {
        Outcome::Rejected(error) => error.as_ref(),
        _ => None,
    };
    let mut settlement = Settlement::of(outcome, cx.options);
    let is_accepted = settlement.kind == OutcomeKind::Accepted;
    let is_kept = !is_accepted && error.is_none_or(|it| !FINAL.contains(&it.condition.0));
    let Some(Outbound::Own(own)) = sender.site.as_deref_mut() else {
        if settlement.kind == OutcomeKind::Modified {
            settlement.engine_outcome = EngineOutcome::Released;
        }
        return settlement;
    };
    own.unsettled = own.unsettled.saturating_sub(1);
    // A mirror must not skip an event.
    if is_kept || !is_accepted && own.link.policy.kind == PolicyKind::Mirror {
        (settlement.engine_outcome, settlement.undeliverable_here) =
            (EngineOutcome::Released, false);
        if own.resumes.is_none() {
            let reason =
                error.map_or_else(|| "the other broker gave no reason".to_owned(), error_text);
            cx.submit(Command::Site(SiteCommand::Refused(
                own.link.id,
                reason.into(),
            )));
            let at = cx.now.monotonic.after(BACK_OFF);
            own.resumes = Some(at);
            cx.wake_at(at);
            sender.hold(true, cx);
        }
    } else if is_accepted {
        cx.submit(Command::Site(SiteCommand::Moved(own.link.id)));
    }
    settlement
}

/// Ends the pause after a refusal, or schedules its end.
pub(crate) fn expire(sender: &mut Sender, cx: &mut Context<'_>) {
    if let Some(Outbound::Own(own)) = sender.site.as_deref_mut()
        && let Some(at) = own.resumes
    {
        if at > cx.now.monotonic {
            return cx.wake_at(at);
        }
        own.resumes = None;
        let is_closing = own.is_closing;
        sender.hold(is_closing, cx);
    }
}
