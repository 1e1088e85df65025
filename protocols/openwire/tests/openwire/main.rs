// SPDX-License-Identifier: Apache-2.0
//! Tests of the codec, against recorded traffic and malformed input, and of the connection, between a scripted client and a
//! scripted engine.

mod advisories;
mod codec;
mod connecting;
mod consuming;
mod driver;
mod failover;
mod fuzz;
mod large;
mod producing;
mod settling;
mod temporary;
mod transactions;
