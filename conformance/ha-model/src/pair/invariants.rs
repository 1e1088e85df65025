// SPDX-License-Identifier: Apache-2.0
//! The safety invariants (§10), checked in every state.

use super::broker::Broker;
use super::log::ContentSet;
use super::state::State;
use super::{Kind, Pair};
use crate::side::Side;
use crate::violation::Violation;

pub fn check(model: &Pair, state: &State) -> Result<(), Violation> {
    acked_durable(state)?;
    let checks_network = model.kind == Kind::NetworkCheck;
    let link_has_failed = state.faults.link_failures < model.faults.link_failures;
    let may_split = model.kind == Kind::Available || (checks_network && link_has_failed);
    // An isolated broker is active until its check fails, but must acknowledge nothing that its successor lacks.
    let loss_only = model.loss_only || checks_network;
    if !may_split && !loss_only {
        one_serving(model, state)?;
    }
    if !may_split && !model.loss_only {
        one_holder(state)?;
    }
    let may_fork = may_split || model.faults.forces > 0;
    for side in Side::BOTH {
        let broker = &state[side];
        let is_superseded = loss_only && broker.epoch < state[side.peer()].epoch;
        if model.serves(broker) && !may_fork && !is_superseded {
            acked_at_server(state, broker)?;
        }
        merge_once(broker)?;
    }
    Ok(())
}

fn acked_durable(state: &State) -> Result<(), Violation> {
    let [primary, backup] = &state.brokers;
    let is_durable = |content| primary.holds_durably(content) || backup.holds_durably(content);
    match state
        .acknowledged
        .iter()
        .find(|content| !is_durable(*content))
    {
        None => Ok(()),
        Some(lost) if lost.is_consumer_ack() => Err(Violation::ConsumerAckNotDurable),
        Some(_) => Err(Violation::MessageNotDurable),
    }
}

fn one_serving(model: &Pair, state: &State) -> Result<(), Violation> {
    if state.brokers.iter().all(|broker| model.serves(broker)) {
        return Err(Violation::TwoServing);
    }
    Ok(())
}

fn one_holder(state: &State) -> Result<(), Violation> {
    let [primary, backup] = &state.brokers;
    if primary.is_active() && backup.is_active() && primary.epoch == backup.epoch {
        return Err(Violation::TwoHolders);
    }
    Ok(())
}

pub fn acked_at_server(state: &State, server: &Broker) -> Result<(), Violation> {
    match state
        .acknowledged
        .iter()
        .find(|content| !server.log.contains(*content))
    {
        None => Ok(()),
        Some(lost) if lost.is_consumer_ack() => Err(Violation::ConsumerAckNotAtServer),
        Some(_) => Err(Violation::MessageNotAtServer),
    }
}

fn merge_once(broker: &Broker) -> Result<(), Violation> {
    let mut seen = ContentSet::default();
    for record in broker.log.records() {
        if seen.contains(record.content()) {
            return Err(Violation::DuplicateRecord);
        }
        seen.insert(record.content());
    }
    Ok(())
}
