// SPDX-License-Identifier: Apache-2.0
//! Outgoing sockets.

pub mod dialer;
#[doc(hidden)]
pub use hind_system::resolver;
