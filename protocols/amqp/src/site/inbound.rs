// SPDX-License-Identifier: Apache-2.0
//! What a link from another site adds to its [`Receiver`](crate::link::receiver::Receiver).

use std::sync::Arc;
use std::time::Duration;

use hind_model::backoff::Backoff;
use hind_model::command::Command;
use hind_model::message::Message;
use hind_model::site::{Link, PolicyKind, Scope, SiteCommand};
use hind_model::time::Instant;

use super::stamp;
use crate::context::Context;
use crate::options::Options;

/// The pauses before a link asks for credit after a refusal. The engine cannot withhold credit for every cause of one, such as the
/// policy `DROP` or a page limit, and the other site sends a released message again at once.
const AFTER_REFUSAL: Backoff = Backoff::doubling(Backoff::MIN, Duration::from_secs(1));

/// The policy and the demand of a link on which this broker receives.
#[derive(Debug)]
pub(crate) struct Inbound {
    pub link: Arc<Link>,
    /// It has no demand or is closing, so its credit is not renewed.
    pub is_paused: bool,
    /// It pulls batches, and has asked the engine for the next one.
    is_starved: bool,
    /// The pauses after refusals since a message was last stored.
    pauses: u32,
    /// The end of the present one, and whether a request for credit waits for it.
    back_off: Option<(Instant, bool)>,
}

impl Inbound {
    pub fn new(link: Arc<Link>) -> Self {
        Self {
            link,
            is_paused: false,
            is_starved: false,
            pauses: 0,
            back_off: None,
        }
    }

    /// Whether it takes a batch only when its queue is empty.
    pub fn pulls(&self) -> bool {
        let policy = &self.link.policy;
        policy.tuning.credits == Some(0) && policy.scope == Scope::Queue
    }

    /// Its credit, and the rest at which that is renewed.
    pub fn credits(&self, options: &Options) -> (u32, u32) {
        let tuning = &self.link.policy.tuning;
        if self.pulls() {
            return (tuning.pull_batch, 0);
        }
        let credits = tuning
            .credits
            .filter(|it| *it > 0)
            .unwrap_or(options.credits);
        let low = tuning
            .low_credits
            .unwrap_or(options.low_credits.min(credits / 2));
        (credits, low.min(credits - 1))
    }

    /// Whether [`Inbound::stamp`] counts a hop.
    pub fn counts_hops(&self) -> bool {
        (self.link.policy.scope, self.link.policy.kind) == (Scope::Address, PolicyKind::Federation)
    }

    /// The batch is used up.
    pub fn starve(&mut self, cx: &mut Context<'_>) {
        if !std::mem::replace(&mut self.is_starved, true) {
            cx.submit(Command::Site(SiteCommand::Starved(self.link.id)));
        }
    }

    /// The next batch is granted.
    pub fn feed(&mut self) {
        self.is_starved = false;
    }

    /// The engine has stored a message.
    pub fn stored(&mut self, cx: &mut Context<'_>) {
        self.pauses = 0;
        cx.submit(Command::Site(SiteCommand::Moved(self.link.id)));
    }

    /// The engine has refused a message for lack of space.
    pub fn back_off(&mut self, cx: &mut Context<'_>) {
        if self.back_off.is_none() {
            let until = cx.now.monotonic.after(AFTER_REFUSAL.fail(&mut self.pauses));
            self.back_off = Some((until, false));
            cx.wake_at(until);
        }
    }

    /// Notes a request for credit if the link is backing off, and returns whether it is.
    pub fn postpone_request(&mut self) -> bool {
        if let Some((_, is_requested)) = &mut self.back_off {
            *is_requested = true;
        }
        self.back_off.is_some()
    }

    /// Ends the back-off, or schedules its end. Returns whether a postponed request is due.
    pub fn expire(&mut self, cx: &mut Context<'_>) -> bool {
        let ended = self.back_off.take_if(|it| it.0 <= cx.now.monotonic);
        if let Some((until, _)) = self.back_off {
            cx.wake_at(until);
        }
        ended.is_some_and(|(_, is_requested)| is_requested)
    }

    /// Adds to a message what the policy asks for.
    pub fn stamp(&self, message: &mut Arc<Message>, cx: &Context<'_>) {
        let policy = &self.link.policy;
        if let Some(destination) = self.link.destination_within(&message.address) {
            Arc::make_mut(message).address = destination;
        }
        if policy.scope == Scope::Address {
            let message = Arc::make_mut(message);
            stamp::set_publisher(message, &cx.remote_open.container_id);
            if self.counts_hops() {
                stamp::count_hop(message);
            }
        }
        if !policy.headers.is_empty() {
            stamp::set_headers(Arc::make_mut(message), &policy.headers);
        }
    }
}
