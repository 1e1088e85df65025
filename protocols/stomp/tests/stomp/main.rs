// SPDX-License-Identifier: Apache-2.0
//! Tests of the connection's state machine with a scripted client and engine. A test's name begins with the clause it shows.

mod acknowledge;
mod blocked;
mod bodies;
mod clauses;
mod connecting;
mod driver;
mod failing_over;
mod frames;
mod fuzz;
mod heart_beat;
mod large;
mod leaving;
mod limits;
mod message;
mod options;
mod receipts;
mod send;
mod splitting;
mod streams;
mod subscribe;
mod transactions;
