// SPDX-License-Identifier: Apache-2.0
//! Maps the engine's refusals to the Java exceptions that clients expect.
//!
//! The classes are always those of `javax.jms`: clients for `jakarta.jms` translate them.

use std::fmt::Display;

use hind_model::event::Refusal;

use crate::codec::Throwable;

pub(crate) const ILLEGAL_STATE: &str = "javax.jms.IllegalStateException";
pub(crate) const INVALID_CLIENT_ID: &str = "javax.jms.InvalidClientIDException";
pub(crate) const INVALID_DESTINATION: &str = "javax.jms.InvalidDestinationException";
pub(crate) const IO: &str = "java.io.IOException";
pub(crate) const MESSAGE_FORMAT: &str = "javax.jms.MessageFormatException";
pub(crate) const ROLLED_BACK: &str = "javax.jms.TransactionRolledBackException";
pub(crate) const SECURITY: &str = "java.lang.SecurityException";

/// An exception of this class.
pub(crate) fn throwable(class: &str, message: impl Display) -> Throwable {
    Throwable::new(class, &message.to_string())
}

/// The exception for a refusal.
pub(crate) fn exception(refusal: &Refusal) -> Throwable {
    let class = match refusal {
        // Only this class makes the client close its transport, so that `failover:` does not retry the login.
        Refusal::NotAuthenticated { user, .. } => {
            let user = user.as_deref().unwrap_or("null");
            let message = format_args!("User name [{user}] or password is invalid.");
            return throwable(SECURITY, message);
        }
        Refusal::Xa(error) => return xa(error.code(), error),
        Refusal::NotAuthorized { .. } | Refusal::NotOwner(_) | Refusal::QueueLimit { .. } => {
            "javax.jms.JMSSecurityException"
        }
        Refusal::AddressMissing(_)
        | Refusal::QueueMissing(_)
        | Refusal::RoutingTypeMismatch(_)
        | Refusal::NoHistory(_)
        | Refusal::InvalidStream(_)
        | Refusal::InvalidName(_) => INVALID_DESTINATION,
        Refusal::InvalidSelector(_) => "javax.jms.InvalidSelectorException",
        Refusal::AddressFull(_) | Refusal::LimitReached(_) | Refusal::SessionLimit { .. } => {
            "javax.jms.ResourceAllocationException"
        }
        Refusal::ClientIdInUse(_) | Refusal::MetadataInUse(_) => INVALID_CLIENT_ID,
        Refusal::QueueInUse(_)
        | Refusal::StreamConsumerInUse(_)
        | Refusal::SubscriptionInUse(_)
        | Refusal::Unknown(_)
        | Refusal::TransactionOpen
        | Refusal::NoValidatedUser => ILLEGAL_STATE,
        Refusal::DuplicateId(_) | Refusal::Incomplete => ROLLED_BACK,
        Refusal::MaxConsumers(_)
        | Refusal::QueueExists(_)
        | Refusal::LinkStolen
        | Refusal::LoginUnavailable(_)
        | Refusal::Stopping
        | Refusal::StorageFailure => "javax.jms.JMSException",
    };
    throwable(class, refusal)
}

/// An `XAException`. Its code is not a field on the wire: the client finds it at the end of the message.
fn xa(code: i32, message: impl Display) -> Throwable {
    let message = format_args!("{message} xaErrorCode:{code}");
    throwable("javax.transaction.xa.XAException", message)
}

/// The exception for a replayed commit whose prepared branch is unknown: it was committed, or is on another broker.
///
/// This code leaves the branch to the transaction manager's recovery. `XAER_NOTA` would make it report a heuristic outcome.
pub(crate) fn commit_in_doubt() -> Throwable {
    const XAER_RMFAIL: i32 = -7;
    let message =
        "no XA transaction branch has this XID; it may have been committed before the failover";
    xa(XAER_RMFAIL, message)
}

impl From<Refusal> for Throwable {
    fn from(refusal: Refusal) -> Self {
        exception(&refusal)
    }
}

/// The exception for a command without its destination or subscription.
pub(crate) fn missing(what: &str) -> Throwable {
    throwable(
        INVALID_DESTINATION,
        format_args!("The command names no {what}."),
    )
}
