// SPDX-License-Identifier: Apache-2.0
//! The link on which a client begins and ends transactions [AMQP 4.1 to 4.3].

use std::collections::BTreeSet;

use hind_model::id::TransactionId;

use crate::attach::Place;
use crate::codec::{
    self, Body, Composite, Coordinator as Capabilities, Declare, DeliveryState, Discharge, Flow,
    Outcome, Role, Sections, Symbols, TargetOrCoordinator, Transfer, Value,
};
use crate::context::Context;
use crate::fault::{Fault, Scope, condition};
use crate::settle::say_outcome;
use crate::ticket::Asked;
use crate::transactions;

/// What a coordinator can do: all that there is [AMQP 4.5.7] but to take part in somebody else's.
const CAPABILITIES: [&str; 3] = [
    "amqp:local-transactions",
    "amqp:multi-txns-per-ssn",
    "amqp:multi-ssns-per-txn",
];

/// Requests that may be under way.
const CREDIT: u32 = 100;

/// One that is attached.
#[derive(Debug)]
pub(crate) struct Coordinator {
    count: u32,
    /// What that was when the client was last given credit.
    told: u32,
    /// Begun here, and to be undone when it goes [AMQP 4.1].
    declared: BTreeSet<TransactionId>,
    knows_rejected: bool,
    /// Without `rejected`: the `delivery-id` of each discharge that the engine has not answered.
    discharging: BTreeSet<u32>,
}

impl Coordinator {
    /// Attaches one, and tells the client so.
    pub fn attach(attach: &codec::Attach<'_>, place: Place, cx: &mut Context<'_>) -> Self {
        let outcomes = attach.source.as_ref().map(|source| &source.outcomes.0);
        let count = attach.initial_delivery_count.unwrap_or(0);
        let coordinator = Self {
            count,
            told: count,
            declared: BTreeSet::new(),
            discharging: BTreeSet::new(),
            knows_rejected: outcomes.is_none_or(|outcomes| {
                outcomes.is_empty() || outcomes.contains(&"amqp:rejected:list")
            }),
        };
        let capabilities = Capabilities {
            capabilities: Symbols(CAPABILITIES.to_vec()),
        };
        let answer = codec::Attach {
            handle: place.handle,
            role: Role::Receiver,
            target: Some(TargetOrCoordinator::Coordinator(capabilities)),
            unsettled: None,
            incomplete_unsettled: false,
            initial_delivery_count: None,
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
            ..attach.clone()
        };
        cx.say(place.channel, &answer);
        coordinator
    }

    /// What the client is told of its credit, which is always the same.
    pub fn state(&self, handle: u32) -> Flow<'static> {
        Flow {
            handle: Some(handle),
            delivery_count: Some(self.count),
            link_credit: Some(CREDIT),
            ..Flow::default()
        }
    }

    /// What the client is told when it has used up half of its credit.
    pub fn more_credit(&mut self, handle: u32) -> Option<Flow<'static>> {
        let is_low = self.count.wrapping_sub(self.told) >= CREDIT / 2;
        is_low.then(|| {
            self.told = self.count;
            self.state(handle)
        })
    }

    /// A request. `arriving`: the transactions of messages that have not come whole.
    ///
    /// # Errors
    /// It cannot be answered by an outcome.
    pub fn transfer(
        &mut self,
        transfer: &Transfer<'_>,
        payload: &[u8],
        arriving: &[TransactionId],
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        self.count = self.count.wrapping_add(1);
        let scope = Scope::Link(place.handle);
        let Some(number) = transfer.delivery_id else {
            let detail = "the first transfer of a message has no delivery-id";
            let clause = "AMQP 2.7.5 delivery-id";
            return Err(Fault::violation(
                scope,
                condition::INVALID_FIELD,
                clause,
                detail,
            ));
        };
        if transfer.settled {
            let detail = "a request to a coordinator is settled before it is answered";
            let clause = "AMQP 4.2";
            return Err(Fault::violation(
                scope,
                condition::ILLEGAL_STATE,
                clause,
                detail,
            ));
        }
        match self.request(transfer, payload, arriving, number, place, cx) {
            Ok(()) => Ok(()),
            Err(fault)
                if self.knows_rejected && fault.condition != condition::TRANSACTION_ROLLBACK =>
            {
                let rejected = DeliveryState::Outcome(Outcome::Rejected(Some(fault.error())));
                say_outcome(place.channel, number, true, &rejected, cx);
                Ok(())
            }
            Err(fault) => Err(fault),
        }
    }

    fn request(
        &mut self,
        transfer: &Transfer<'_>,
        payload: &[u8],
        arriving: &[TransactionId],
        number: u32,
        place: Place,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let refused =
            |condition, detail| Err(Fault::refused(Scope::Link(place.handle), condition, detail));
        if transfer.state.is_some() || transfer.more {
            let detail =
                "a request to a coordinator is part of a transaction, or of several frames";
            return refused(condition::NOT_ALLOWED, detail);
        }
        let Body::Value(Value::Described(request)) = Sections::read(payload)?.body else {
            return refused(
                condition::NOT_ALLOWED,
                "a coordinator takes declare and discharge",
            );
        };
        match request.descriptor.code() {
            Some(Declare::CODE) => {
                if Declare::of(&request)?.global_id.is_some() {
                    let detail = "distributed transactions are not spoken of in AMQP here";
                    return refused(condition::NOT_IMPLEMENTED, detail);
                }
                let Some((id, begin)) = cx.transactions.declare(place.session) else {
                    return refused(
                        condition::RESOURCE_LIMIT_EXCEEDED,
                        "too many transactions are open",
                    );
                };
                cx.ask(begin);
                self.declared.insert(id);
                let name = transactions::name(id);
                let declared = DeliveryState::Outcome(Outcome::Declared(&name));
                say_outcome(place.channel, number, true, &declared, cx);
                Ok(())
            }
            Some(Discharge::CODE) => {
                let discharge = Discharge::of(&request)?;
                let Some(id) = cx.transactions.named(discharge.txn_id) else {
                    return Err(transactions::unknown(Scope::Link(place.handle)));
                };
                if !discharge.fail && arriving.contains(&id) {
                    // This ends the link, and with it all that was declared there [AMQP 4.4.1].
                    let detail = "a message of the transaction has not come whole";
                    return refused(condition::TRANSACTION_ROLLBACK, detail);
                }
                self.declared.remove(&id);
                if !self.knows_rejected {
                    self.discharging.insert(number);
                }
                let ticket = Asked::Discharge(place.channel, number).ticket();
                let end = cx.transactions.discharge(id, discharge.fail, ticket);
                cx.out.commands.extend(end);
                Ok(())
            }
            _ => refused(
                condition::NOT_ALLOWED,
                "a coordinator takes declare and discharge",
            ),
        }
    }

    /// The engine has answered the discharge with this `delivery-id`. Returns whether a failure detaches this link: the
    /// discharge came over it, and its source does not support `rejected` [AMQP 4.3].
    pub fn take_discharge(&mut self, number: u32) -> bool {
        self.discharging.remove(&number)
    }

    /// The link goes: what has been begun on it and not ended is undone.
    pub fn leave(&mut self, cx: &mut Context<'_>) {
        for id in std::mem::take(&mut self.declared) {
            cx.out.commands.extend(cx.transactions.lose(id));
        }
    }
}
