// SPDX-License-Identifier: Apache-2.0
//! Operations on the messages and options of one queue, which involve no routing.

pub(crate) mod packet_id;
pub(crate) mod pause;
pub(crate) mod purge;
pub(crate) mod ring;
pub(crate) mod update;

pub(crate) use purge::Purges;
