// SPDX-License-Identifier: Apache-2.0
//! Outgoing sockets and name resolution.

pub mod dialer;
#[doc(hidden)]
pub mod resolver;
