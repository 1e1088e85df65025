// SPDX-License-Identifier: Apache-2.0
//! Exchanges with the machine alone, one file per topic. Titles begin with the clause they show.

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
mod resuming;
mod sasl;
mod sessions;
mod settlement;
mod transactions;
mod transfers;
mod words;
