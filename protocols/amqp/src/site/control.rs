// SPDX-License-Identifier: Apache-2.0
//! One end of a federation's control link or event link. Its messages are for the brokers, and pass through no queue.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::message::Message;
use hind_model::site::REACH;

use super::names::bare_attach;
use super::{Entries, capability};
use crate::codec::{
    Attach, Flow, Role, Source, Symbol, Symbols, Target, TargetOrCoordinator, Transfer, Value,
};
use crate::context::Context;
use crate::endpoint::Endpoint;
use crate::terminus::DELETE_ON_CLOSE;

/// The link property with the version of the federation protocol.
pub(crate) const VERSION: &str = "federation_version";
/// The address on which the other site needs the `send` permission.
pub(crate) const CONTROL_ADDRESS: &str = "$ACTIVEMQ_ARTEMIS_FEDERATION";
/// The credit of a receiver, which is renewed after each message.
const CREDIT: u32 = 10;
/// The longest message, in bytes.
const MESSAGE_MAX: usize = 256 * 1024;
/// The most events that wait for credit. Further ones are dropped: the other site is not reading them.
const PENDING_MAX: usize = 10_000;

/// Whether the other end of a control link takes a [`REACH`].
pub(crate) fn takes_reach(attach: &Attach<'_>) -> bool {
    attach.properties.is_some_and(|it| it.get(REACH).is_some())
}

/// What the link carries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    Policies,
    Events,
}

impl Purpose {
    /// `None` for any other link.
    pub fn of(attach: &Attach<'_>) -> Option<Self> {
        attach
            .desired_capabilities
            .0
            .iter()
            .find_map(|it| match *it {
                capability::CONTROL if attach.role == Role::Sender => Some(Self::Policies),
                capability::EVENTS => Some(Self::Events),
                _ => None,
            })
    }

    pub fn capability(self) -> &'static str {
        match self {
            Self::Policies => capability::CONTROL,
            Self::Events => capability::EVENTS,
        }
    }

    /// Sends the attach frame that begins such a link.
    pub fn attach(
        self,
        name: &str,
        is_sender: bool,
        properties: &Entries,
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) {
        let (mut source, mut target) = (Box::<Source<'_>>::default(), Box::<Target<'_>>::default());
        let (capabilities, expiry) = (
            Symbols(vec!["temporary-topic"]),
            Some(Symbol("link-detach")),
        );
        if is_sender {
            (target.dynamic, target.dynamic_node_properties) = (true, Some(DELETE_ON_CLOSE));
            (target.capabilities, target.expiry_policy) = (capabilities, expiry);
        } else {
            (source.dynamic, source.dynamic_node_properties) = (true, Some(DELETE_ON_CLOSE));
            (source.capabilities, source.expiry_policy) = (capabilities, expiry);
        }
        let attach = Attach {
            snd_settle_mode: Some(u8::from(self == Self::Events)),
            source: Some(source),
            target: Some(TargetOrCoordinator::Target(target)),
            desired_capabilities: Symbols(vec![self.capability()]),
            properties: properties.filled(),
            ..bare_attach(name, endpoint.handle, is_sender)
        };
        cx.send(endpoint.channel, &attach);
    }

    /// Answers the other site's attach frame. The dynamic node gets the link's name.
    pub fn answer(self, attach: &Attach<'_>, endpoint: Endpoint, cx: &mut Context<'_>) {
        let is_sender = attach.role == Role::Receiver;
        let (mut source, mut target) = (attach.source.clone(), attach.target.clone());
        let address = Some(Value::String(attach.name));
        match (&mut source, &mut target) {
            (Some(source), _) if is_sender => source.address = address,
            (_, Some(TargetOrCoordinator::Target(target))) => target.address = address,
            _ => {}
        }
        let mut properties = Entries::default();
        properties.symbol(VERSION, Value::Int(2));
        if takes_reach(attach) {
            properties.symbol(REACH, Value::Int(1));
        }
        let answer = Attach {
            snd_settle_mode: attach.snd_settle_mode.filter(|mode| *mode <= 2),
            source,
            target,
            offered_capabilities: Symbols(vec![self.capability()]),
            properties: properties.filled().filter(|_| self == Self::Policies),
            ..bare_attach(attach.name, endpoint.handle, is_sender)
        };
        cx.send(endpoint.channel, &answer);
    }
}

/// An attached control or event link.
#[derive(Debug)]
pub(crate) struct Control {
    pub purpose: Purpose,
    pub is_sender: bool,
    /// Its messages are sent settled.
    pub is_settled: bool,
    /// The link's `delivery-count`.
    count: u32,
    credit: u32,
    /// A sender's messages that wait for credit.
    pending: VecDeque<Arc<Message>>,
    /// The message that is arriving, with its `delivery-id` unless it is settled.
    arriving: Option<(Option<u32>, BytesMut)>,
}

impl Control {
    /// This broker's end of the link for which the other site has sent `attach`.
    pub fn new(purpose: Purpose, attach: &Attach<'_>) -> Self {
        let is_sender = attach.role == Role::Receiver;
        Self {
            purpose,
            is_sender,
            is_settled: attach.snd_settle_mode == Some(1),
            count: attach
                .initial_delivery_count
                .filter(|_| !is_sender)
                .unwrap_or(0),
            credit: if is_sender { 0 } else { CREDIT },
            pending: VecDeque::new(),
            arriving: None,
        }
    }

    pub fn state(&self, handle: u32) -> Flow<'static> {
        Flow {
            handle: Some(handle),
            delivery_count: Some(self.count),
            link_credit: Some(self.credit),
            ..Flow::default()
        }
    }

    /// Applies the other site's flow frame [AMQP 2.6.7].
    pub fn flow(&mut self, flow: &Flow<'_>) {
        if let Some(credit) = flow.link_credit.filter(|_| self.is_sender) {
            let unseen = self.count.wrapping_sub(flow.delivery_count.unwrap_or(0));
            self.credit = credit.saturating_sub(unseen);
        }
    }

    pub fn push(&mut self, message: Arc<Message>) {
        if self.pending.len() < PENDING_MAX {
            self.pending.push_back(message);
        }
    }

    /// The next message for which there is credit.
    pub fn take(&mut self) -> Option<Arc<Message>> {
        let message = self.pending.pop_front_if(|_| self.credit > 0)?;
        (self.credit, self.count) = (self.credit - 1, self.count.wrapping_add(1));
        Some(message)
    }

    /// Adds a transfer. Returns a message that is complete, with its `delivery-id` unless it is settled.
    ///
    /// # Errors
    /// The message is too long.
    pub fn receive(
        &mut self,
        transfer: &Transfer<'_>,
        payload: &[u8],
    ) -> Result<Option<(Option<u32>, BytesMut)>, String> {
        let (number, mut bytes) = self.arriving.take().unwrap_or_else(|| {
            self.count = self.count.wrapping_add(1);
            (transfer.delivery_id, BytesMut::new())
        });
        if bytes.len() + payload.len() > MESSAGE_MAX {
            return Err(format!("it is longer than {MESSAGE_MAX} bytes"));
        }
        bytes.extend_from_slice(payload);
        let message = Some((number.filter(|_| !transfer.settled), bytes));
        if transfer.more && !transfer.aborted {
            self.arriving = message;
            return Ok(None);
        }
        Ok(message.filter(|_| !transfer.aborted))
    }
}
