// SPDX-License-Identifier: Apache-2.0
//! How long messages, queues and addresses last: expiry, dead letters and auto-deletion.

pub(crate) mod dead_letter;
