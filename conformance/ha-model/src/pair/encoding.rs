// SPDX-License-Identifier: Apache-2.0
//! The bytes of a [`State`] for its fingerprint.
//!
//! The patterns name every field, so that a new field does not compile until it is encoded. A different layout
//! selects different states for the liveness check, and so changes the lengths of liveness counterexamples.

use super::broker::Broker;
use super::lease::Lease;
use super::register::{Arbiter, Register, Reply, Request};
use super::state::{Faults, State};
use crate::fingerprint::Encoding;

pub fn encode(state: &State) -> Encoding {
    let State {
        brokers,
        arbiter,
        sent,
        acknowledged,
        faults,
    } = state;
    let Arbiter {
        register,
        lease_ticks,
        previous,
    } = *arbiter;
    let mut out = Encoding::new();
    for broker in brokers {
        put_broker(&mut out, broker);
    }
    out.put(register_bytes(register));
    out.put([lease_ticks]);
    out.put(register_bytes(previous));
    out.put([
        sent.bits(),
        acknowledged.bits() & 0xF,
        acknowledged.bits() >> 4,
    ]);
    out.put(fault_bytes(*faults));
    out
}

fn put_broker(out: &mut Encoding, broker: &Broker) {
    let Broker {
        role,
        epoch,
        mark,
        log,
        synced,
        set_aside,
        in_session,
        peer_may_be_in,
        gated,
        replica_durable,
        lease,
        has_proof,
        counted,
        sent_counted_in,
        check,
        isolated,
        port_closed,
        request,
        reply,
        late_request,
        message,
        message_epoch,
        consent,
    } = *broker;
    let Lease {
        held,
        requested,
        granted_ticks,
        exchange,
    } = lease;
    out.put([role as u8, epoch, mark as u8, log.len(), synced]);
    out.put(log.bytes());
    out.put([set_aside.len()]);
    out.put(set_aside.bytes());
    out.put([in_session, peer_may_be_in, gated].map(u8::from));
    let drifted = u8::from(held.drifted) | u8::from(requested.drifted) << 1;
    out.put([replica_durable, held.ticks, requested.ticks]);
    out.put([drifted, granted_ticks]);
    let network = u8::from(isolated) << 1 | (check as u8) << 2 | u8::from(port_closed) << 4;
    out.put([u8::from(has_proof) | network]);
    out.put([counted, sent_counted_in].map(u8::from));
    out.put(request.map_or([0; 2], request_bytes));
    out.put(reply.map_or([0; 4], reply_bytes));
    out.put(late_request.map_or([0; 2], request_bytes));
    let message = message.map_or(0, |message| message as u8);
    out.put([exchange as u8, message, message_epoch, consent.unwrap_or(0)]);
}

fn register_bytes(register: Register) -> [u8; 3] {
    let Register {
        epoch,
        holder,
        in_sync,
    } = register;
    [epoch, holder as u8, in_sync.bits()]
}

fn request_bytes(request: Request) -> [u8; 2] {
    let Request {
        operation,
        expected_epoch,
    } = request;
    [operation as u8, expected_epoch]
}

fn reply_bytes(reply: Reply) -> [u8; 4] {
    let Reply {
        operation,
        granted,
        register,
    } = reply;
    let [epoch, holder, in_sync] = register_bytes(register);
    let result = if granted { 1 } else { 2 };
    [(operation as u8) << 4 | result, epoch, holder, in_sync]
}

fn fault_bytes(faults: Faults) -> [u8; 7] {
    let Faults {
        crashes,
        link_failures,
        slow_ticks,
        witness_restarts,
        hand_overs,
        forces,
        leaves,
        isolations,
        withdrawals,
    } = faults;
    [
        crashes,
        link_failures,
        slow_ticks,
        witness_restarts,
        hand_overs,
        forces | withdrawals << 4,
        leaves | isolations << 4,
    ]
}
