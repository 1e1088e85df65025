// SPDX-License-Identifier: Apache-2.0
//! Conformance tools: the deterministic simulator, and a player of raw MQTT packet sequences.
#![forbid(unsafe_code)]

pub mod sequences;
pub mod simulator;
