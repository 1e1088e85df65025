// SPDX-License-Identifier: Apache-2.0
//! How a [`Sender`] to another site takes that site's outcomes: it settles, or keeps the message and backs off.

use std::time::Duration;

use hind_model::command::{Command, Outcome as EngineOutcome};
use hind_model::site::{PolicyKind, SiteCommand};

use crate::codec::{DeliveryState, Outcome};
use crate::context::Context;
use crate::disposition::Settlement;
use crate::fault::condition;
use crate::link::sender::Sender;
use crate::site::error_text;
use crate::site::outbound::Outbound;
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
