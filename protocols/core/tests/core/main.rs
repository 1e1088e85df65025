// SPDX-License-Identifier: Apache-2.0
//! Tests of the codec, against recorded traffic and malformed input, and of the connection, between a scripted client and a
//! scripted engine.

mod cluster;
mod confirmations;
mod connecting;
mod consuming;
mod driver;
mod failing_over;
mod forwarding;
mod fuzz;
mod layouts;
mod membership;
mod old_clients;
mod producing;
mod reattaching;
mod recorded_messages;
mod recorded_requests;
mod recordings;
mod relaying;
mod round_trip;
mod storm;
mod synthetic;
mod transactions;
