// SPDX-License-Identifier: Apache-2.0
//! Tests of the reader of Artemis's data files.

mod messages;
mod mqtt;
mod recorded_state;
mod settings;
