// SPDX-License-Identifier: Apache-2.0
//! Blocking HTTP requests to arbiters and login providers.
#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod agent;
#[doc(hidden)]
pub mod kubernetes;
#[doc(hidden)]
pub mod proxy;
