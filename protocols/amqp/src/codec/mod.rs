// SPDX-License-Identifier: Apache-2.0
//! Encodes and decodes frames, performatives and message sections. It knows neither the engine nor a connection's
//! state.
//!
//! ```text
//! bytes ─▶ frame (size, channel) ─▶ performative ─▶ terminus │ state          payload ─▶ section
//!                                     └─ composite (fields of a list) ─ value
//! ```
//! Decoded types borrow from the input. Lists and maps are decoded on demand, and no size or count from the wire causes
//! an allocation.
//!
//! [`Value`], [`Encoder`] and [`Malformed`] are defined in [`hind_model::value::amqp`], because the engine reads AMQP
//! values too.

mod composite;
mod frame;
mod performative;
mod section;
mod state;
mod terminus;

pub use composite::{Composite, Field, Role, Symbol, Symbols};
pub(crate) use frame::write_frame;
pub use frame::{Frame, FrameKind, ProtocolHeader, ProtocolId};
pub use hind_model::value::amqp::{
    Array, Described, Descriptor, Encoder, Items, Malformed, Map, Value,
};
pub use performative::{
    Attach, Begin, Close, Detach, Disposition, End, ErrorCondition, Flow, Open, Performative,
    SaslChallenge, SaslInit, SaslMechanisms, SaslOutcome, SaslPerformative, SaslResponse, Transfer,
};
pub use section::{Body, BodyHead, Header, Properties, Sections};
pub use state::{DeliveryState, Modified, Outcome, Received, Rejected, TransactionalState};
pub use terminus::{Coordinator, Declare, Discharge, Source, Target, TargetOrCoordinator};
