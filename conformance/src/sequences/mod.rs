// SPDX-License-Identifier: Apache-2.0
//! Plays raw MQTT packet sequences against a running broker, and checks the replies and whether the connection stays
//! open.
//!
//! [`script`] reads the files, [`payload`] parses their byte notation, [`play`] plays one sequence over a [`wire`]
//! connection, and [`matching`] compares received packets with expected ones.

pub mod matching;
pub mod payload;
pub mod play;
pub mod script;
pub mod wire;
