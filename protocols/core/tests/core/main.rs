// SPDX-License-Identifier: Apache-2.0
//! The codec against what real clients and brokers said, and against what they never would; and the machine between a
//! client and an engine that say what a test tells them to.

mod cluster;
mod confirmations;
mod connecting;
mod consuming;
mod driver;
mod failing_over;
mod fuzz;
mod layouts;
mod made;
mod meaning;
mod old_clients;
mod producing;
mod reattaching;
mod recorded;
mod recordings;
mod relaying;
mod requests;
mod storm;
mod transactions;
