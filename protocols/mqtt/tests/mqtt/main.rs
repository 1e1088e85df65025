// SPDX-License-Identifier: Apache-2.0
//! Recorded byte exchanges with the machine alone, one file per conversation. Titles begin with the clause they show.

mod authentication;
mod connecting;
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
mod publishing;
mod resuming;
mod splitting;
mod subscribing;
