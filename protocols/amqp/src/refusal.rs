// SPDX-License-Identifier: Apache-2.0
//! Maps the engine's refusals to AMQP error conditions and descriptions.

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;

use crate::fault::condition;

/// The error condition for a refusal.
pub(crate) fn condition(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::NotAuthenticated { .. }
        | Refusal::NotAuthorized { .. }
        | Refusal::NotOwner(_)
        | Refusal::NoValidatedUser => condition::UNAUTHORIZED_ACCESS,
        Refusal::AddressMissing(_)
        | Refusal::QueueMissing(_)
        | Refusal::NoHistory(_)
        | Refusal::RoutingTypeMismatch(_) => condition::NOT_FOUND,
        Refusal::SessionLimit { .. }
        | Refusal::QueueLimit { .. }
        | Refusal::AddressFull(_)
        | Refusal::LimitReached(_) => condition::RESOURCE_LIMIT_EXCEEDED,
        Refusal::TransactionOpen => condition::ILLEGAL_STATE,
        Refusal::QueueInUse(_)
        | Refusal::MaxConsumers(_)
        | Refusal::SubscriptionInUse(_)
        | Refusal::StreamConsumerInUse(_) => condition::RESOURCE_LOCKED,
        Refusal::InvalidSelector(_) | Refusal::InvalidName(_) | Refusal::InvalidStream(_) => {
            condition::INVALID_FIELD
        }
        Refusal::DuplicateId(_) | Refusal::Xa(_) | Refusal::Incomplete => {
            condition::TRANSACTION_ROLLBACK
        }
        Refusal::ClientIdInUse(_) | Refusal::QueueExists(_) | Refusal::MetadataInUse(_) => {
            condition::NOT_ALLOWED
        }
        Refusal::LinkStolen => condition::STOLEN,
        Refusal::Stopping | Refusal::StorageFailure | Refusal::LoginUnavailable(_) => {
            condition::FORCED
        }
        Refusal::Unknown("transaction") => condition::TRANSACTION_UNKNOWN,
        Refusal::Unknown(_) => condition::INTERNAL_ERROR,
    }
}

/// The description for a refused link or message, with Artemis's wording.
pub(crate) fn description(refusal: &Refusal, is_target: bool) -> String {
    match refusal {
        Refusal::AddressMissing(address) if is_target => {
            format!("AMQ119002: target address {address} does not exist")
        }
        Refusal::QueueMissing(name) if let (address, Some(queue)) = split_fqqn(name) => {
            format!("Queue: '{queue}' does not exist for address '{address}'")
        }
        Refusal::AddressMissing(name) | Refusal::QueueMissing(name) if !is_target => {
            format!("AMQ119010: source address does not exist: {name}")
        }
        _ => refusal.to_string(),
    }
}

/// Whether the same request may succeed later.
pub(crate) fn is_transient(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::AddressFull(_)
            | Refusal::LimitReached(_)
            | Refusal::Stopping
            | Refusal::StorageFailure
    )
}
