// SPDX-License-Identifier: Apache-2.0
//! The bytes of a [`State`] for its fingerprint.
//!
//! The patterns name every field, so that a new field does not compile until it is encoded. A different layout
//! selects different states for the liveness check, and so changes the lengths of liveness counterexamples.

use super::state::{Broker, Channel, Faults, State};
use super::voter::{Register, Reply, Request, Voter, Votes};
use crate::fingerprint::Encoding;
use crate::side::SideSet;

pub fn encode(state: &State) -> Encoding {
    let State {
        brokers,
        voters,
        acknowledged,
        highest_active_epoch,
        has_stale_ack,
        faults,
    } = *state;
    let Faults {
        crashes,
        link_failures,
        campaigns,
        voter_crashes,
    } = faults;
    let mut out = Encoding::new();
    for broker in &brokers {
        put_broker(&mut out, broker);
    }
    for voter in voters {
        put_voter(&mut out, voter);
    }
    out.put([acknowledged, highest_active_epoch, has_stale_ack.into()]);
    out.put([crashes, link_failures, campaigns, voter_crashes]);
    out
}

fn put_broker(out: &mut Encoding, broker: &Broker) {
    let Broker {
        role,
        records,
        epoch,
        highest_seen,
        granted_by,
        newest_accepted,
        change,
        in_sync,
        proposed,
        in_session,
        gated,
        channels,
    } = *broker;
    out.put([role as u8, records, epoch, highest_seen, granted_by]);
    out.put(register_bytes(newest_accepted));
    out.put([change, in_sync.bits(), proposed.map_or(0, SideSet::bits)]);
    out.put([in_session, gated].map(u8::from));
    for channel in channels {
        let (request, reply) = match channel {
            Channel::Empty => ([0; 4], [0; 5]),
            Channel::Request(request) => (request_bytes(request), [0; 5]),
            Channel::Reply(reply) => ([0; 4], reply_bytes(reply)),
        };
        out.put(request);
        out.put(reply);
    }
}

fn put_voter(out: &mut Encoding, voter: Voter) {
    let Voter {
        is_up,
        votes,
        previous,
    } = voter;
    out.put([is_up.into()]);
    for Votes { promised, accepted } in [votes, previous] {
        out.put([promised]);
        out.put(register_bytes(accepted));
    }
}

fn register_bytes(register: Register) -> [u8; 3] {
    let Register {
        epoch,
        change,
        in_sync,
    } = register;
    [epoch, change, in_sync.bits()]
}

fn request_bytes(request: Request) -> [u8; 4] {
    match request {
        Request::Prepare { epoch } => [1, epoch, 0, 0],
        Request::Accept(value) => {
            let [epoch, change, in_sync] = register_bytes(value);
            [2, epoch, change, in_sync]
        }
    }
}

fn reply_bytes(reply: Reply) -> [u8; 5] {
    match reply {
        Reply::Promised { epoch, accepted } => {
            let [accepted_epoch, change, in_sync] = register_bytes(accepted);
            [1, epoch, accepted_epoch, change, in_sync]
        }
        Reply::Accepted { epoch, change } => [2, epoch, 0, change, 0],
        Reply::Refused { epoch } => [3, epoch, 0, 0, 0],
    }
}
