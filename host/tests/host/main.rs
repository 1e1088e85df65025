// SPDX-License-Identifier: Apache-2.0
//! Tests of the host that can share a process. The others are in `process/`.

mod broker;
mod bulk;
mod cut_off;
mod disk;
mod embedding;
mod fence;
mod group_commit;
mod hand_over;
mod monitor;
mod passive_ports;
mod released_api;
mod store_lock;
#[path = "../toy/mod.rs"]
mod toy;
mod turn;
mod websocket;
