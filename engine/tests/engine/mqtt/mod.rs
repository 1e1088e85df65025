// SPDX-License-Identifier: Apache-2.0
//! MQTT sessions, wills and retained messages.

mod client_sessions;
mod ownership;
mod retained;
mod session_end;
mod shared_subscriptions;
mod split_brain;
mod wills;
