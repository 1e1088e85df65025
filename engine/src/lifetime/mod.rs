// SPDX-License-Identifier: Apache-2.0
//! How long messages, queues and addresses last: expiry, dead letters and auto-deletion.
//!
//! Auto-creation is part of a plan: see [`View::locate`](crate::routing::plan::view::View::locate).

pub(crate) mod auto_delete;
pub(crate) mod dead_letter;
pub(crate) mod expiry;
pub(crate) mod scan;
