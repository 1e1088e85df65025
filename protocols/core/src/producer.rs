// SPDX-License-Identifier: Apache-2.0
//! Messages in, and the credit for them.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{self, Command, SessionCommand};
use hind_model::event::Refusal;

use crate::answers::Expected;
use crate::codec::Head;
use crate::codec::packet::producer::{ProducerCredits, Send};
use crate::context::Context;
use crate::convert;
use crate::session::Session;

/// Where a session sends to: mostly there where it sent last.
#[derive(Debug, Default)]
pub(crate) struct LastAddress {
    /// Where messages without an address go: what the client said, else the first address it sent to.
    default: Option<Destination>,
    /// The last address as it stood in the message, and what it means.
    last: Option<(Bytes, Destination)>,
}

/// An address, and what its prefix says of routing.
type Destination = (Arc<str>, Option<RoutingType>);

fn destination(name: &str, cx: &Context<'_>) -> Destination {
    let name = cx.name(name);
    (name.bare.into(), name.routing)
}

impl LastAddress {
    pub fn new(default: Option<&str>, cx: &Context<'_>) -> Self {
        Self {
            default: default.map(|name| destination(name, cx)),
            last: None,
        }
    }

    /// Where a message goes; `None`: nobody knows.
    pub fn of(&mut self, head: &Head, cx: &Context<'_>) -> Option<Destination> {
        let Some(address) = head.address() else {
            return self.default.clone();
        };
        if let Some((encoded, destination)) = &self.last
            && *encoded == address.as_bytes()
        {
            return Some(destination.clone());
        }
        let found = destination(&address.to_text()?, cx);
        self.last = Some((Bytes::copy_from_slice(address.as_bytes()), found.clone()));
        self.default.get_or_insert_with(|| found.clone());
        Some(found)
    }
}

/// How much credit a producer gets that has asked for so much, where nothing is to hold it back.
///
/// With what it asks for by default, a producer waits for the broker after every 32 KiB, and both work in small pieces. Java's
/// clients count what they got beyond what they asked for, and ask for that much more from then on: so they keep asking for
/// what they are given here, as if their window was that large. Who asks for less than by default wants to be held back.
pub(crate) fn ample(asked: i32) -> i32 {
    /// Half of `producerWindowSize`, as clients have it unless told otherwise.
    const DEFAULT: i32 = 32 * 1024;
    const AMPLE: i32 = 512 * 1024;
    if asked < DEFAULT {
        asked
    } else {
        asked.max(AMPLE)
    }
}

impl Session {
    pub(crate) fn send(&mut self, send: &Send, cx: &mut Context<'_>) {
        let correlation = send.correlation.0;
        let Some((address, routing)) = self.addresses.of(&send.message.head, cx) else {
            return self.send_nowhere(send.requires_response, correlation, cx);
        };
        let (message, wanted) =
            convert::admitted(&send.message, address, cx.dialect, &mut cx.out.scratch);
        let transaction = self.transaction_of_sends(cx);
        let ticket = self.ticket_if(send.requires_response, correlation, cx);
        let send = command::Send {
            message: message.into(),
            retain: false,
            packet: None,
            routing: routing.or(wanted),
            transaction,
            upload: None,
            ticket,
        };
        cx.ask(Command::Send(self.id(), send));
    }

    /// A message without an address, in a session that has none either.
    pub(crate) fn send_nowhere(
        &mut self,
        is_awaited: bool,
        correlation: Option<i64>,
        cx: &mut Context<'_>,
    ) {
        if is_awaited {
            let refusal = Refusal::InvalidName("the message has no address".to_owned());
            self.say_refused(correlation, &refusal, cx);
        }
    }

    /// Credit is given when there is room on the address.
    pub(crate) fn request_credits(&mut self, request: ProducerCredits, cx: &mut Context<'_>) {
        let address = cx.name(&request.address).bare.into();
        let ticket = cx.patient_ticket(&self.channel, Expected::Room(request));
        let room = SessionCommand::Room {
            address,
            patient: false,
            ticket,
        };
        cx.ask(Command::Session(self.id(), room));
    }
}
