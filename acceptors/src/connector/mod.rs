// SPDX-License-Identifier: Apache-2.0
//! Outgoing sockets and name resolution.

pub mod dialer;
pub(crate) mod http_agent;
pub(crate) mod resolver;
