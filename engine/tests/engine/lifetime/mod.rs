// SPDX-License-Identifier: Apache-2.0
//! Expiry, dead letters and auto-deletion.

mod auto_delete;
mod expiry;
mod undelivered;
