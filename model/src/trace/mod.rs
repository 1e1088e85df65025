// SPDX-License-Identifier: Apache-2.0
//! Distributed tracing: the W3C trace context of a message, the choice of the traced messages, and the broker's spans.

mod context;
mod sampler;
mod span;

pub use context::{TRACE_PARENT, TRACE_STATE, TraceContext, carried};
pub use sampler::Sampler;
pub use span::{Peer, Settlement, Span, Step};
