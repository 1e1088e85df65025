// SPDX-License-Identifier: Apache-2.0
//! The kinds of queue, and which consumer gets a message.

mod counters;
mod exclusive;
mod groups;
mod last_value;
mod non_destructive;
mod operations;
mod purging;
mod selector_index;
