// SPDX-License-Identifier: Apache-2.0
//! The bytes of a [`State`] for its fingerprint.
//!
//! The patterns name every field, so that a new field does not compile until it is encoded. A different layout
//! selects different states for the liveness check, and so changes the lengths of liveness counterexamples.

use super::broker::{Broker, Message, Replica, Role};
use super::identity::BrokerId;
use super::state::{Faults, Register, State};
use crate::fingerprint::Encoding;

pub fn encode(state: &State) -> Encoding {
    let State {
        ref brokers,
        register,
        acknowledged,
        entered,
        has_reused_epoch,
        messages,
        faults,
    } = *state;
    let Register {
        epoch,
        holder,
        in_sync,
    } = register;
    let Faults {
        crashes,
        link_failures,
        hand_overs,
        displacements,
        give_ups,
        stalls,
    } = faults;
    let mut out = Encoding::new();
    for broker in brokers {
        put_broker(&mut out, broker);
    }
    out.put([epoch, holder.number(), in_sync.bits()]);
    out.put(acknowledged.bytes());
    out.put(entered.bytes());
    out.put([has_reused_epoch.into(), messages, crashes, link_failures]);
    out.put([hand_overs, displacements, give_ups, stalls]);
    out
}

fn put_broker(out: &mut Encoding, broker: &Broker) {
    let Broker {
        role,
        id,
        epoch,
        mark,
        promised_to,
        ref history,
        log,
        synced,
        is_stalled,
        replica,
        may_be_in,
        has_granted_right,
        is_suspended,
        outbox,
    } = *broker;
    out.put([role_byte(role), id.number(), epoch, mark as u8]);
    out.put([promised_to, may_be_in].map(id_byte));
    out.put(history.bytes());
    out.put(log.bytes());
    out.put(synced.bytes());
    out.put([is_stalled, has_granted_right, is_suspended].map(u8::from));
    match replica {
        Some(Replica {
            id,
            progress,
            durable,
        }) => {
            out.put([id_byte(Some(id)), progress as u8]);
            out.put(durable.bytes());
        }
        None => out.put([0; 6]),
    }
    out.put(outbox.map(|message| message.map_or(0, message_byte)));
}

fn id_byte(id: Option<BrokerId>) -> u8 {
    id.map_or(0, |id| id.number() + 1)
}

fn role_byte(role: Role) -> u8 {
    match role {
        Role::Down => 0,
        Role::Idle => 1,
        Role::Claiming => 2,
        Role::Active => 3,
        Role::Spare(host) => 0x10 | host as u8,
        Role::Following(host) => 0x20 | host as u8,
        Role::Counted(host) => 0x30 | host as u8,
        Role::Probing(host) => 0x40 | host as u8,
    }
}

fn message_byte(message: Message) -> u8 {
    match message {
        Message::CountedIn => 1,
        Message::Spare => 2,
        Message::Leave => 3,
        Message::HandOver { epoch } => 0x40 | epoch,
        Message::Consent { epoch } => 0x80 | epoch,
    }
}
