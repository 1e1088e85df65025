// SPDX-License-Identifier: Apache-2.0
//! The links to other brokers. Each is a consumer on one side and a producer on the other.

pub(crate) mod bridge;
pub(crate) mod federation;
pub(crate) mod inquiry;
pub(crate) mod mirror;
pub(crate) mod scale_down;
