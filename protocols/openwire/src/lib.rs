// SPDX-License-Identifier: Apache-2.0
//! OpenWire, the protocol of ActiveMQ Classic's clients, in wire format versions 1 to 12.
//!
//! There is no formal specification. The reference is the traffic recorded between unmodified clients and both Artemis 2.44 and
//! ActiveMQ Classic 5.18, which the tests replay frame by frame.
#![forbid(unsafe_code)]

pub mod codec;
mod convert;
mod destination;
mod download;
mod options;
mod upload;

pub use options::Options;
