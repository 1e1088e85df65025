// SPDX-License-Identifier: Apache-2.0
//! What a link to another site adds to its [`Sender`](crate::link::sender::Sender).

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::{Command, ConsumerCommand, Credit, Outcome as EngineOutcome};
use hind_model::event::Delivery;
use hind_model::site::{Link, Resource, SiteCommand};
use hind_model::time::Instant;

use super::{mirror, stamp};
use crate::context::Context;
use crate::disposition::decide;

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

    pub const fn is_mirror(&self) -> bool {
        matches!(
            self,
            Self::Own(Own {
                mirror: Some(_),
                ..
            })
        )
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
