// SPDX-License-Identifier: Apache-2.0
//! Tests of the connection's state machine with a scripted client and engine. A test's name begins with the clause it shows.

mod authentication;
mod bridges;
mod connecting;
mod control_characters;
mod delivering;
mod driver;
mod exchange;
mod failing_over;
mod fuzz;
mod large;
mod leaving;
mod limits;
mod message;
mod options;
mod outgoing;
mod publishing;
mod resuming;
mod splitting;
mod streams;
mod subscribing;
mod tokens;
