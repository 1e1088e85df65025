// SPDX-License-Identifier: Apache-2.0
//! Generates random performatives, SASL frames, coordinator requests and messages.
//!
//! A flag that defaults to false is omitted rather than false, as our codec reads both alike.

use fe2o3_amqp_types::definitions::{
    AmqpError, Error, ErrorCondition, ReceiverSettleMode, Role, SenderSettleMode,
};
use fe2o3_amqp_types::messaging::annotations::OwnedKey;
use fe2o3_amqp_types::messaging::{
    Accepted, AmqpSequence, AmqpValue, Annotations, ApplicationProperties, Body, Data,
    DeliveryAnnotations, DeliveryState, DistributionMode, Footer, Header, Message,
    MessageAnnotations, MessageId, Modified, Outcome, Properties, Received, Rejected, Released,
    Source, Target, TargetArchetype, TerminusDurability, TerminusExpiryPolicy,
};
use fe2o3_amqp_types::performatives::{
    Attach, Begin, Close, Detach, Disposition, End, Flow, Open, Performative, Transfer,
};
use fe2o3_amqp_types::primitives::SimpleValue;
use fe2o3_amqp_types::sasl::{
    SaslChallenge, SaslCode, SaslInit, SaslMechanisms, SaslOutcome, SaslResponse,
};
use fe2o3_amqp_types::transaction::{
    Coordinator, Declare, Declared, Discharge, TransactionalState, TxnCapability,
};
use serde_amqp::Value;

use crate::amqp_codec::generator::Generator;
use crate::amqp_codec::theirs::tree;

impl Generator {
    pub fn performative(&mut self) -> Performative {
        match self.random.below(9) {
            0 => Performative::Open(self.open()),
            1 => Performative::Begin(self.begin()),
            2 => Performative::Attach(self.attach()),
            3 => Performative::Flow(self.flow()),
            4 => Performative::Transfer(self.transfer()),
            5 => Performative::Disposition(Disposition {
                role: self.role(),
                first: self.uint(),
                last: self.maybe(Self::uint),
                settled: self.boolean(),
                state: self.maybe(Self::state),
                batchable: self.boolean(),
            }),
            6 => Performative::Detach(Detach {
                handle: self.uint().into(),
                closed: self.boolean(),
                error: self.maybe(Self::error),
            }),
            7 => Performative::End(End {
                error: self.maybe(Self::error),
            }),
            _ => Performative::Close(Close {
                error: self.maybe(Self::error),
            }),
        }
    }

    fn open(&mut self) -> Open {
        Open {
            container_id: self.text(),
            hostname: self.maybe(Self::text),
            max_frame_size: self.maybe(Self::uint).unwrap_or(u32::MAX).into(),
            channel_max: self.maybe(Self::ushort).unwrap_or(u16::MAX).into(),
            idle_time_out: self.maybe(Self::uint),
            outgoing_locales: self.maybe(Self::symbols),
            incoming_locales: self.maybe(Self::symbols),
            offered_capabilities: self.maybe(Self::symbols),
            desired_capabilities: self.maybe(Self::symbols),
            properties: self.maybe(Self::fields),
        }
    }

    fn begin(&mut self) -> Begin {
        Begin {
            remote_channel: self.maybe(Self::ushort),
            next_outgoing_id: self.uint(),
            incoming_window: self.uint(),
            outgoing_window: self.uint(),
            handle_max: self.maybe(Self::uint).unwrap_or(u32::MAX).into(),
            offered_capabilities: self.maybe(Self::symbols),
            desired_capabilities: self.maybe(Self::symbols),
            properties: self.maybe(Self::fields),
        }
    }

    fn attach(&mut self) -> Attach {
        use SenderSettleMode::{Mixed, Settled, Unsettled};
        Attach {
            name: self.text(),
            handle: self.uint().into(),
            role: self.role(),
            snd_settle_mode: match self.random.below(3) {
                0 => Unsettled,
                1 => Settled,
                _ => Mixed,
            },
            rcv_settle_mode: self.receiver_settle_mode(),
            source: self.maybe(Self::source).map(Box::new),
            target: self.maybe(Self::target).map(Box::new),
            unsettled: self.maybe(|it| it.map(|it| (it.binary(), it.maybe(Self::state)))),
            incomplete_unsettled: self.boolean(),
            initial_delivery_count: self.maybe(Self::uint),
            max_message_size: self.maybe(Self::ulong),
            offered_capabilities: self.maybe(Self::symbols),
            desired_capabilities: self.maybe(Self::symbols),
            properties: self.maybe(Self::fields),
        }
    }

    fn flow(&mut self) -> Flow {
        Flow {
            next_incoming_id: self.maybe(Self::uint),
            incoming_window: self.uint(),
            next_outgoing_id: self.uint(),
            outgoing_window: self.uint(),
            handle: self.maybe(Self::uint).map(Into::into),
            delivery_count: self.maybe(Self::uint),
            link_credit: self.maybe(Self::uint),
            available: self.maybe(Self::uint),
            drain: self.boolean(),
            echo: self.boolean(),
            properties: self.maybe(Self::fields),
        }
    }

    fn transfer(&mut self) -> Transfer {
        Transfer {
            handle: self.uint().into(),
            delivery_id: self.maybe(Self::uint),
            delivery_tag: self.maybe(Self::binary),
            message_format: self.maybe(Self::uint),
            settled: self.maybe(|_| true),
            more: self.boolean(),
            rcv_settle_mode: self.maybe(Self::receiver_settle_mode),
            state: self.maybe(Self::state),
            resume: self.boolean(),
            aborted: self.boolean(),
            batchable: self.boolean(),
        }
    }

    fn role(&mut self) -> Role {
        Role::from(self.boolean())
    }

    fn receiver_settle_mode(&mut self) -> ReceiverSettleMode {
        match self.boolean() {
            true => ReceiverSettleMode::First,
            false => ReceiverSettleMode::Second,
        }
    }

    fn error(&mut self) -> Error {
        let condition = match self.boolean() {
            true => AmqpError::NotFound.into(),
            false => ErrorCondition::Custom(self.symbol()),
        };
        Error::new(condition, self.maybe(Self::text), self.maybe(Self::fields))
    }

    fn outcome(&mut self) -> Outcome {
        match self.random.below(5) {
            0 => Outcome::Accepted(Accepted {}),
            1 => Outcome::Rejected(Rejected {
                error: self.maybe(Self::error),
            }),
            2 => Outcome::Released(Released {}),
            3 => Outcome::Modified(Modified {
                delivery_failed: self.maybe(|_| true),
                undeliverable_here: self.maybe(|_| true),
                message_annotations: self.maybe(Self::fields),
            }),
            _ => Outcome::Declared(Declared {
                txn_id: self.binary(),
            }),
        }
    }

    fn state(&mut self) -> DeliveryState {
        match self.random.below(7) {
            0 => DeliveryState::Received(Received {
                section_number: self.uint(),
                section_offset: self.ulong(),
            }),
            1 => DeliveryState::TransactionalState(TransactionalState {
                txn_id: self.binary(),
                outcome: self.maybe(Self::outcome),
            }),
            _ => state_of(self.outcome()),
        }
    }

    fn expiry_policy(&mut self) -> TerminusExpiryPolicy {
        match self.random.below(4) {
            0 => TerminusExpiryPolicy::LinkDetach,
            1 => TerminusExpiryPolicy::SessionEnd,
            2 => TerminusExpiryPolicy::ConnectionClose,
            _ => TerminusExpiryPolicy::Never,
        }
    }

    fn durability(&mut self) -> TerminusDurability {
        match self.random.below(3) {
            0 => TerminusDurability::None,
            1 => TerminusDurability::Configuration,
            _ => TerminusDurability::UnsettledState,
        }
    }

    fn source(&mut self) -> Source {
        Source {
            address: self.maybe(Self::text),
            durable: self.durability(),
            expiry_policy: self.expiry_policy(),
            timeout: self.maybe(Self::uint).unwrap_or_default(),
            dynamic: self.boolean(),
            dynamic_node_properties: self.maybe(Self::fields),
            distribution_mode: self.maybe(|it| match it.boolean() {
                true => DistributionMode::Move,
                false => DistributionMode::Copy,
            }),
            filter: self.maybe(Self::fields),
            default_outcome: self.maybe(Self::outcome),
            outcomes: self.maybe(Self::symbols),
            capabilities: self.maybe(Self::symbols),
        }
    }

    fn target(&mut self) -> TargetArchetype {
        if self.random.chance(20) {
            let all = [
                TxnCapability::LocalTransactions,
                TxnCapability::MultiTxnsPerSsn,
                TxnCapability::MultiSsnsPerTxn,
            ];
            let count = 1 + self.random.index(all.len());
            let capabilities = self.maybe(|_| all.into_iter().take(count).collect());
            return Coordinator { capabilities }.into();
        }
        TargetArchetype::Target(Target {
            address: self.maybe(Self::text),
            durable: self.durability(),
            expiry_policy: self.expiry_policy(),
            timeout: self.maybe(Self::uint).unwrap_or_default(),
            dynamic: self.boolean(),
            dynamic_node_properties: self.maybe(Self::fields),
            capabilities: self.maybe(Self::symbols),
        })
    }

    /// One of SASL's, as a tree: there is no type for all of them.
    pub fn sasl(&mut self) -> Value {
        match self.random.below(5) {
            0 => tree(&SaslMechanisms {
                sasl_server_mechanisms: self.symbols(),
            }),
            1 => tree(&SaslInit {
                mechanism: self.symbol(),
                initial_response: self.maybe(Self::binary),
                hostname: self.maybe(Self::text),
            }),
            2 => tree(&SaslChallenge {
                challenge: self.binary(),
            }),
            3 => tree(&SaslResponse {
                response: self.binary(),
            }),
            _ => tree(&SaslOutcome {
                code: match self.random.below(5) {
                    0 => SaslCode::Ok,
                    1 => SaslCode::Auth,
                    2 => SaslCode::Sys,
                    3 => SaslCode::SysPerm,
                    _ => SaslCode::SysTemp,
                },
                additional_data: self.maybe(Self::binary),
            }),
        }
    }

    /// What a coordinator is asked for.
    pub fn request(&mut self) -> Value {
        match self.boolean() {
            true => tree(&Declare::new(self.maybe(Self::binary))),
            false => tree(&Discharge {
                txn_id: self.binary(),
                fail: self.maybe(|_| true),
            }),
        }
    }

    pub fn message(&mut self) -> Message<Body<Value>> {
        Message {
            header: self.maybe(|it| Header {
                durable: it.boolean(),
                priority: it.maybe(Self::ubyte).unwrap_or(4).into(),
                ttl: it.maybe(Self::uint),
                first_acquirer: it.boolean(),
                delivery_count: it.maybe(Self::uint).unwrap_or_default(),
            }),
            delivery_annotations: self.maybe(|it| DeliveryAnnotations(it.annotations())),
            message_annotations: self.maybe(|it| MessageAnnotations(it.annotations())),
            properties: self.maybe(Self::properties),
            application_properties: self.maybe(|it| {
                let simple = |value| SimpleValue::try_from(value).expect("a simple value");
                ApplicationProperties(it.map(|it| (it.text(), simple(it.any_simple()))))
            }),
            body: self.body(),
            footer: self.maybe(|it| Footer(it.annotations())),
        }
    }

    fn annotations(&mut self) -> Annotations {
        self.map(|it| match it.random.chance(80) {
            true => (OwnedKey::Symbol(it.symbol()), it.value(1)),
            false => (OwnedKey::Ulong(it.ulong()), it.value(1)),
        })
    }

    fn body(&mut self) -> Body<Value> {
        let count = 1 + self.random.index(3);
        match self.random.below(3) {
            0 => Body::Data((0..count).map(|_| Data(self.binary())).collect()),
            1 => Body::Sequence((0..count).map(|_| AmqpSequence(self.list(1))).collect()),
            _ => Body::Value(AmqpValue(self.value(0))),
        }
    }

    fn properties(&mut self) -> Properties {
        Properties {
            message_id: self.maybe(Self::message_id),
            user_id: self.maybe(Self::binary),
            to: self.maybe(Self::text),
            subject: self.maybe(Self::text),
            reply_to: self.maybe(Self::text),
            correlation_id: self.maybe(Self::message_id),
            content_type: self.maybe(Self::symbol),
            content_encoding: self.maybe(Self::symbol),
            absolute_expiry_time: self.maybe(Self::timestamp),
            creation_time: self.maybe(Self::timestamp),
            group_id: self.maybe(Self::text),
            group_sequence: self.maybe(Self::uint),
            reply_to_group_id: self.maybe(Self::text),
        }
    }

    fn message_id(&mut self) -> MessageId {
        match self.random.below(4) {
            0 => self.ulong().into(),
            1 => self.uuid().into(),
            2 => self.binary().into(),
            _ => self.text().into(),
        }
    }
}

pub fn state_of(outcome: Outcome) -> DeliveryState {
    match outcome {
        Outcome::Accepted(it) => DeliveryState::Accepted(it),
        Outcome::Rejected(it) => DeliveryState::Rejected(it),
        Outcome::Released(it) => DeliveryState::Released(it),
        Outcome::Modified(it) => DeliveryState::Modified(it),
        Outcome::Declared(it) => DeliveryState::Declared(it),
    }
}
