// SPDX-License-Identifier: Apache-2.0
//! The control link, on which a client declares and discharges transactions [AMQP 4.1 to 4.3].

use std::collections::BTreeSet;

use hind_model::id::TransactionId;

use crate::codec::{
    self, Body, Composite, Coordinator as Capabilities, Declare, DeliveryState, Discharge, Flow,
    Outcome, Role, Sections, Symbols, TargetOrCoordinator, Transfer, Value,
};
use crate::context::Context;
use crate::disposition::send_outcome;
use crate::endpoint::Endpoint;
use crate::fault::{Fault, Scope, condition};
use crate::ticket::Request;
use crate::transaction;

/// All capabilities of [AMQP 4.5.7] except distributed and promotable transactions.
const CAPABILITIES: [&str; 3] = [
    "amqp:local-transactions",
    "amqp:multi-txns-per-ssn",
    "amqp:multi-ssns-per-txn",
];

/// The link credit for requests.
const CREDIT: u32 = 100;

/// The broker's endpoint of a control link.
#[derive(Debug)]
pub(crate) struct Coordinator {
    count: u32,
    /// The delivery count when credit was last granted.
    granted_at: u32,
    /// The open transactions that were declared on this link. They roll back when it detaches [AMQP 4.1].
    declared: BTreeSet<TransactionId>,
    supports_rejected: bool,
    /// Without `rejected`: the `delivery-id` of each discharge that the engine has not answered.
    discharging: BTreeSet<u32>,
}

impl Coordinator {
    /// Attaches a control link and sends the broker's attach frame.
    pub fn attach(attach: &codec::Attach<'_>, endpoint: Endpoint, cx: &mut Context<'_>) -> Self {
        let outcomes = attach.source.as_ref().map(|source| &source.outcomes.0);
        let count = attach.initial_delivery_count.unwrap_or(0);
        let coordinator = Self {
            count,
            granted_at: count,
            declared: BTreeSet::new(),
            discharging: BTreeSet::new(),
            supports_rejected: outcomes.is_none_or(|outcomes| {
                outcomes.is_empty() || outcomes.contains(&"amqp:rejected:list")
            }),
        };
        let capabilities = Capabilities {
            capabilities: Symbols(CAPABILITIES.to_vec()),
        };
        let answer = codec::Attach {
            handle: endpoint.handle,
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
        cx.send(endpoint.channel, &answer);
        coordinator
    }

    /// The link's flow state. The credit is always [`CREDIT`].
    pub fn state(&self, handle: u32) -> Flow<'static> {
        Flow {
            handle: Some(handle),
            delivery_count: Some(self.count),
            link_credit: Some(CREDIT),
            ..Flow::default()
        }
    }

    /// The flow state that renews the credit, once half of it is used.
    pub fn renew_credit(&mut self, handle: u32) -> Option<Flow<'static>> {
        let is_low = self.count.wrapping_sub(self.granted_at) >= CREDIT / 2;
        is_low.then(|| {
            self.granted_at = self.count;
            self.state(handle)
        })
    }

    /// Handles a declare or discharge. `arriving`: the transactions that have an incomplete message.
    ///
    /// # Errors
    /// The request fails in a way that a `rejected` outcome cannot report.
    pub fn transfer(
        &mut self,
        transfer: &Transfer<'_>,
        payload: &[u8],
        arriving: &[TransactionId],
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        self.count = self.count.wrapping_add(1);
        let scope = Scope::Link(endpoint.handle);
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
            let detail = "a declare or discharge must not be sent settled";
            let clause = "AMQP 4.2";
            return Err(Fault::violation(
                scope,
                condition::ILLEGAL_STATE,
                clause,
                detail,
            ));
        }
        match self.request(transfer, payload, arriving, number, endpoint, cx) {
            Ok(()) => Ok(()),
            Err(fault)
                if self.supports_rejected && fault.condition != condition::TRANSACTION_ROLLBACK =>
            {
                let rejected = DeliveryState::Outcome(Outcome::Rejected(Some(fault.error())));
                send_outcome(endpoint.channel, number, true, &rejected, cx);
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
        endpoint: Endpoint,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let refused = |condition, detail| {
            Err(Fault::refused(
                Scope::Link(endpoint.handle),
                condition,
                detail,
            ))
        };
        if transfer.state.is_some() || transfer.more {
            let detail =
                "a declare or discharge must be a single transfer without a delivery state";
            return refused(condition::NOT_ALLOWED, detail);
        }
        let Body::Value(Value::Described(request)) = Sections::read(payload)?.body else {
            return refused(
                condition::NOT_ALLOWED,
                "a message to a coordinator must be a declare or a discharge",
            );
        };
        match request.descriptor.code() {
            Some(Declare::CODE) => {
                if Declare::of(&request)?.global_id.is_some() {
                    let detail = "distributed transactions are not supported over AMQP; declare without a global-id";
                    return refused(condition::NOT_IMPLEMENTED, detail);
                }
                let Some((id, begin)) = cx.transactions.declare(endpoint.session) else {
                    return refused(
                        condition::RESOURCE_LIMIT_EXCEEDED,
                        "the connection has reached its limit of 1000 open transactions; discharge one first",
                    );
                };
                cx.submit(begin);
                self.declared.insert(id);
                let name = transaction::name(id);
                let declared = DeliveryState::Outcome(Outcome::Declared(&name));
                send_outcome(endpoint.channel, number, true, &declared, cx);
                Ok(())
            }
            Some(Discharge::CODE) => {
                let discharge = Discharge::of(&request)?;
                let Some(id) = cx.transactions.named(discharge.txn_id) else {
                    return Err(transaction::unknown(Scope::Link(endpoint.handle)));
                };
                if !discharge.fail && arriving.contains(&id) {
                    // This detaches the link, which rolls back all transactions declared on it [AMQP 4.4.1].
                    let detail = "the transaction was rolled back: it was discharged while one of its messages was incomplete";
                    return refused(condition::TRANSACTION_ROLLBACK, detail);
                }
                self.declared.remove(&id);
                if !self.supports_rejected {
                    self.discharging.insert(number);
                }
                let ticket = Request::Discharge(endpoint.channel, number).ticket();
                let end = cx.transactions.discharge(id, discharge.fail, ticket);
                cx.out.commands.extend(end);
                Ok(())
            }
            _ => refused(
                condition::NOT_ALLOWED,
                "a message to a coordinator must be a declare or a discharge",
            ),
        }
    }

    /// The engine has answered the discharge with this `delivery-id`. Returns whether a failure detaches this link: the
    /// discharge came over it, and its source does not support `rejected` [AMQP 4.3].
    pub fn take_discharge(&mut self, number: u32) -> bool {
        self.discharging.remove(&number)
    }

    /// Rolls back the open transactions of a link that detaches.
    pub fn roll_back_declared(&mut self, cx: &mut Context<'_>) {
        for id in std::mem::take(&mut self.declared) {
            cx.out.commands.extend(cx.transactions.roll_back(id));
        }
    }
}
