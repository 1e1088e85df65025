// SPDX-License-Identifier: Apache-2.0
//! Maps the engine's refusals to Core exception codes.

use hind_model::event::Refusal;

use crate::codec::packet::connection::code;

/// The exception code for a refusal. The exception's text is that of the refusal.
pub(crate) const fn exception(refusal: &Refusal) -> i32 {
    match refusal {
        Refusal::NotAuthenticated { .. }
        | Refusal::NotAuthorized { .. }
        | Refusal::NotOwner(_)
        | Refusal::QueueLimit { .. } => code::SECURITY_EXCEPTION,
        Refusal::SessionLimit { .. } | Refusal::LoginUnavailable(_) => {
            code::SESSION_CREATION_REJECTED
        }
        Refusal::AddressMissing(_) => code::ADDRESS_DOES_NOT_EXIST,
        Refusal::QueueMissing(_) | Refusal::NoHistory(_) => code::QUEUE_DOES_NOT_EXIST,
        Refusal::RoutingTypeMismatch(_) => code::UNEXPECTED_ROUTING_TYPE_FOR_ADDRESS,
        Refusal::QueueInUse(_)
        | Refusal::StreamConsumerInUse(_)
        | Refusal::Unknown(_)
        | Refusal::TransactionOpen
        | Refusal::NoValidatedUser => code::ILLEGAL_STATE,
        Refusal::MaxConsumers(_) => code::MAX_CONSUMER_LIMIT_EXCEEDED,
        Refusal::SubscriptionInUse(_) => code::INVALID_TRANSIENT_QUEUE_USE,
        Refusal::InvalidSelector(_) => code::INVALID_FILTER_EXPRESSION,
        Refusal::DuplicateId(_) => code::DUPLICATE_ID_REJECTED,
        Refusal::AddressFull(_) => code::ADDRESS_FULL,
        Refusal::InvalidName(_) | Refusal::InvalidStream(_) => code::INVALID_QUEUE_CONFIGURATION,
        Refusal::QueueExists(_) => code::QUEUE_EXISTS,
        Refusal::ClientIdInUse(_) | Refusal::MetadataInUse(_) => code::DUPLICATE_METADATA,
        Refusal::Xa(_) | Refusal::LimitReached(_) | Refusal::Incomplete | Refusal::LinkStolen => {
            code::GENERIC_EXCEPTION
        }
        Refusal::Stopping => code::SHUTDOWN_ERROR,
        Refusal::StorageFailure => code::IO_ERROR,
    }
}
