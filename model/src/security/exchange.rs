// SPDX-License-Identifier: Apache-2.0
//! Authenticating in several steps, by a method that both sides know: SASL (RFC 4422), as AMQP has it and MQTT 5.0 in its
//! AUTH packets.

use std::fmt;

use bytes::Bytes;

use super::user::Identity;

/// A way to authenticate.
pub trait Method: Send + Sync + fmt::Debug {
    /// What clients call it, for example `SCRAM-SHA-256`.
    fn name(&self) -> &str;

    /// Begins an exchange with one client.
    fn begin(&self) -> Box<dyn Exchange>;
}

/// One client's authentication.
pub trait Exchange: Send + fmt::Debug {
    /// The client has said this.
    fn step(&mut self, data: Option<&[u8]>) -> Step;
}

/// How an exchange has ended.
#[derive(Clone, PartialEq, Debug)]
pub enum End {
    /// The client is that user.
    Proven(Identity),
    /// It is not who it says it is.
    Refuted,
    /// The certificate that it has shown is to speak for it; without one it is nobody, not even a guest.
    ByCertificate,
}

/// What follows on what the client has said.
#[derive(Clone, PartialEq, Debug)]
pub enum Step {
    /// The client is to say more.
    Continue(Bytes),
    /// The client is who it says it is.
    Accept {
        /// Who.
        identity: Identity,
        /// The last word.
        data: Option<Bytes>,
    },
    /// It is not.
    Refuse,
}
