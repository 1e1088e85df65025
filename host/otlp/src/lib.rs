// SPDX-License-Identifier: Apache-2.0
//! Exports the engine's spans by OTLP over HTTP, on a thread of its own. It is no part of Hind's public API.
#![forbid(unsafe_code)]
#![doc(hidden)]

mod exporter;
mod otlp;
mod protobuf;
mod receiver;
mod span_queue;

pub use exporter::Exporter;
