// SPDX-License-Identifier: Apache-2.0
//! The performatives of the transport and SASL layers [AMQP 2.7, 5.3.3].

use hind_model::value::amqp::{Cursor, Encoder, Malformed, Map, Value};

use super::Composite;
use super::composite::{Field, Role, Symbol, Symbols, composite};
use super::state::DeliveryState;
use super::terminus::{Source, TargetOrCoordinator};

composite! {
    /// Negotiates the parameters of a connection [AMQP 2.7.1].
    Open<'a> = 0x10 {
        /// The id of the sending container.
        container_id: &'a str,
        /// The name of the target host.
        hostname: Option<&'a str>,
        /// The largest frame that the sender accepts, in bytes; `None`: no limit.
        max_frame_size: Option<u32>,
        /// The highest channel number that the sender accepts; `None`: 65,535.
        channel_max: Option<u16>,
        /// Milliseconds without a frame after which the sender closes the connection.
        idle_time_out: Option<u32>,
        outgoing_locales: Symbols<'a>,
        incoming_locales: Symbols<'a>,
        /// The extensions that the sender supports.
        offered_capabilities: Symbols<'a>,
        /// The extensions that the sender may use if the peer supports them.
        desired_capabilities: Symbols<'a>,
        properties: Option<Map<'a>>,
    }
    /// Begins a session on a channel [AMQP 2.7.2].
    Begin<'a> = 0x11 {
        /// The peer's channel, if this frame answers the peer's begin.
        remote_channel: Option<u16>,
        next_outgoing_id: u32,
        /// The number of transfers that the sender can receive.
        incoming_window: u32,
        /// The number of transfers that the sender can send.
        outgoing_window: u32,
        /// The highest handle that the sender accepts; `None`: no limit.
        handle_max: Option<u32>,
        offered_capabilities: Symbols<'a>,
        desired_capabilities: Symbols<'a>,
        properties: Option<Map<'a>>,
    }
    /// Attaches a link to a session [AMQP 2.7.3].
    Attach<'a> = 0x12 {
        name: &'a str,
        /// The sender's number for the link in this session.
        handle: u32,
        role: Role,
        /// 0 unsettled, 1 settled, 2 mixed (default).
        snd_settle_mode: Option<u8>,
        /// 0 first (default): the receiver settles at once; 1 second: it settles after the sender.
        rcv_settle_mode: Option<u8>,
        source: Option<Box<Source<'a>>>,
        target: Option<TargetOrCoordinator<'a>>,
        /// The states of the deliveries that were unsettled when the link was detached, by tag.
        unsettled: Option<Map<'a>>,
        /// `unsettled` lacks entries that did not fit into the frame.
        incomplete_unsettled: bool,
        /// Mandatory if `role` is sender.
        initial_delivery_count: Option<u32>,
        /// In bytes; `None` or 0: no limit.
        max_message_size: Option<u64>,
        offered_capabilities: Symbols<'a>,
        desired_capabilities: Symbols<'a>,
        properties: Option<Map<'a>>,
    }
    /// Updates the flow control state of a session, and optionally of a link [AMQP 2.7.4].
    #[derive(Default)]
    Flow<'a> = 0x13 {
        next_incoming_id: Option<u32>,
        incoming_window: u32,
        next_outgoing_id: u32,
        outgoing_window: u32,
        /// The link; `None`: the frame has only session state.
        handle: Option<u32>,
        delivery_count: Option<u32>,
        link_credit: Option<u32>,
        /// Messages that the sender could send.
        available: Option<u32>,
        /// The sender must use up its credit, even if it has too few messages.
        drain: bool,
        /// The peer is asked to reply with its own state.
        echo: bool,
        properties: Option<Map<'a>>,
    }
    /// Carries a message or a part of one [AMQP 2.7.5].
    #[derive(Default)]
    Transfer<'a> = 0x14 {
        handle: u32,
        delivery_id: Option<u32>,
        delivery_tag: Option<&'a [u8]>,
        message_format: Option<u32>,
        /// The delivery is settled if any of its transfers sets this.
        settled: bool,
        /// More transfers of this delivery follow.
        more: bool,
        rcv_settle_mode: Option<u8>,
        state: Option<DeliveryState<'a>>,
        resume: bool,
        /// The delivery is discarded.
        aborted: bool,
        batchable: bool,
    }
    /// Reports the state of a range of deliveries [AMQP 2.7.6].
    Disposition<'a> = 0x15 {
        role: Role,
        first: u32,
        /// `None`: the range is only `first`.
        last: Option<u32>,
        settled: bool,
        state: Option<DeliveryState<'a>>,
        batchable: bool,
    }
    /// Detaches a link from its session [AMQP 2.7.7].
    Detach<'a> = 0x16 {
        handle: u32,
        /// The link is closed, which also destroys its terminus.
        closed: bool,
        error: Option<ErrorCondition<'a>>,
    }
    /// Ends a session [AMQP 2.7.8].
    End<'a> = 0x17 {
        error: Option<ErrorCondition<'a>>,
    }
    /// Closes a connection [AMQP 2.7.9].
    Close<'a> = 0x18 {
        error: Option<ErrorCondition<'a>>,
    }
    /// The specification's `error` type: a condition with details [AMQP 2.8.14].
    ErrorCondition<'a> = 0x1d {
        condition: Symbol<'a>,
        description: Option<&'a str>,
        info: Option<Map<'a>>,
    }
    /// The SASL mechanisms that the server offers [AMQP 5.3.3.1].
    SaslMechanisms<'a> = 0x40 {
        sasl_server_mechanisms: Symbols<'a>,
    }
    /// The client's choice of mechanism, with its initial response [AMQP 5.3.3.2].
    SaslInit<'a> = 0x41 {
        mechanism: Symbol<'a>,
        initial_response: Option<&'a [u8]>,
        hostname: Option<&'a str>,
    }
    /// A challenge from the server [AMQP 5.3.3.3].
    SaslChallenge<'a> = 0x42 {
        challenge: &'a [u8],
    }
    /// The client's response to a challenge [AMQP 5.3.3.4].
    SaslResponse<'a> = 0x43 {
        response: &'a [u8],
    }
    /// The result of the SASL exchange [AMQP 5.3.3.5].
    SaslOutcome<'a> = 0x44 {
        /// 0 ok, 1 authentication failed, 2 system error, 3 permanent system error, 4 transient system error.
        code: u8,
        additional_data: Option<&'a [u8]>,
    }
}

impl<'a> Field<'a> for ErrorCondition<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        match value {
            Value::Described(described) if described.descriptor.code() == Some(Self::CODE) => {
                Self::of(&described).ok()
            }
            _ => None,
        }
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        Composite::write(self, out);
        true
    }
}

macro_rules! performatives {
    ($(#[$doc:meta])* $all:ident { $($name:ident,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Debug)]
        pub enum $all<'a> {
            $($name($name<'a>),)+
        }

        impl<'a> $all<'a> {
            /// Reads the performative at the start of a frame body, and returns it with the payload.
            ///
            /// # Errors
            /// The body does not start with a valid performative of this frame type.
            pub fn read(body: &'a [u8]) -> Result<(Self, &'a [u8]), Malformed> {
                let mut cursor = Cursor::new(body);
                let Value::Described(described) = Value::next(&mut cursor)? else {
                    return Err(NO_PERFORMATIVE);
                };
                let read = match described.descriptor.code() {
                    $(Some($name::CODE) => Self::$name($name::of(&described)?),)+
                    _ => return Err(NO_PERFORMATIVE),
                };
                Ok((read, cursor.rest()))
            }
        }
    };
}

const NO_PERFORMATIVE: Malformed = Malformed::framing(
    "AMQP 2.3.2",
    "the frame body does not start with a performative",
);

performatives! {
    /// The performative of an AMQP frame.
    Performative { Open, Begin, Attach, Flow, Transfer, Disposition, Detach, End, Close, }
}

performatives! {
    /// The performative of a SASL frame.
    SaslPerformative { SaslMechanisms, SaslInit, SaslChallenge, SaslResponse, SaslOutcome, }
}
