// SPDX-License-Identifier: Apache-2.0
//! Tests of the AMQP state machine without an engine, one file per topic. Titles begin with the clause that they show.

mod bodies;
mod codec;
mod connecting;
mod driver;
mod flow;
mod fuzz;
mod links;
mod messaging;
mod pipelining;
mod recorded;
mod relay;
mod rendering;
mod resuming;
mod sasl;
mod sessions;
mod settlement;
mod sites;
mod streams;
mod transactions;
mod transfers;
