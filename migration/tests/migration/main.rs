// SPDX-License-Identifier: Apache-2.0
//! Tests of the reader of Artemis's data files.

mod bindings;
mod files;
mod journal;
mod messages;
mod mqtt;
mod mutation;
mod paging;
mod queues;
mod recorded;
mod recorded_state;
mod settings;
mod writer;
