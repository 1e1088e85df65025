// SPDX-License-Identifier: Apache-2.0
//! Translates the engine's refusals to MQTT reason codes.

use hind_model::event::Refusal;

use crate::codec::Reason;

/// The reason code for a CONNACK.
pub(crate) fn of_connect(refusal: &Refusal) -> Reason {
    match refusal {
        Refusal::NotAuthenticated { .. } => Reason::BadUserNameOrPassword,
        Refusal::NotAuthorized { .. } | Refusal::NotOwner(_) => Reason::NotAuthorized,
        Refusal::InvalidName(_) => Reason::ClientIdentifierNotValid,
        Refusal::LimitReached(_) | Refusal::SessionLimit { .. } => Reason::QuotaExceeded,
        Refusal::Stopping | Refusal::StorageFailure | Refusal::LoginUnavailable(_) => {
            Reason::ServerUnavailable
        }
        // Artemis uses this code for a client id in use, too.
        _ => Reason::UnspecifiedError,
    }
}

/// The reason code for a PUBACK or PUBREC.
pub(crate) fn of_publish(refusal: &Refusal) -> Reason {
    match refusal {
        Refusal::NotAuthorized { .. }
        | Refusal::NotOwner(_)
        | Refusal::NotAuthenticated { .. }
        | Refusal::NoValidatedUser => Reason::NotAuthorized,
        Refusal::AddressMissing(_)
        | Refusal::QueueMissing(_)
        | Refusal::InvalidName(_)
        | Refusal::RoutingTypeMismatch(_) => Reason::TopicNameInvalid,
        Refusal::AddressFull(_) | Refusal::LimitReached(_) | Refusal::QueueLimit { .. } => {
            Reason::QuotaExceeded
        }
        _ => Reason::ImplementationSpecificError,
    }
}

/// The reason code for a SUBACK.
pub(crate) fn of_subscribe(refusal: &Refusal) -> Reason {
    match refusal {
        Refusal::NotAuthorized { .. } | Refusal::NotOwner(_) | Refusal::NotAuthenticated { .. } => {
            Reason::NotAuthorized
        }
        Refusal::AddressMissing(_)
        | Refusal::QueueMissing(_)
        | Refusal::InvalidName(_)
        | Refusal::NoHistory(_)
        | Refusal::InvalidStream(_)
        | Refusal::RoutingTypeMismatch(_) => Reason::TopicFilterInvalid,
        Refusal::MaxConsumers(_) | Refusal::LimitReached(_) | Refusal::QueueLimit { .. } => {
            Reason::QuotaExceeded
        }
        Refusal::SubscriptionInUse(_) | Refusal::StreamConsumerInUse(_) => {
            Reason::ImplementationSpecificError
        }
        _ => Reason::UnspecifiedError,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all() -> Vec<Refusal> {
        let name = || "x".into();
        vec![
            Refusal::NotAuthenticated {
                user: None,
                subject: None,
            },
            Refusal::AddressMissing(name()),
            Refusal::QueueMissing(name()),
            Refusal::RoutingTypeMismatch(name()),
            Refusal::QueueInUse(name()),
            Refusal::MaxConsumers(name()),
            Refusal::SubscriptionInUse(name()),
            Refusal::InvalidSelector(String::new()),
            Refusal::DuplicateId(name()),
            Refusal::AddressFull(name()),
            Refusal::InvalidName(String::new()),
            Refusal::ClientIdInUse(name()),
            Refusal::TransactionOpen,
            Refusal::Unknown("x"),
            Refusal::LimitReached("x"),
            Refusal::NoValidatedUser,
            Refusal::SessionLimit {
                user: name(),
                allowed: 1,
            },
            Refusal::QueueLimit {
                user: name(),
                allowed: 1,
            },
            Refusal::Stopping,
            Refusal::StorageFailure,
        ]
    }

    #[test]
    fn mqtt_3_4_2_1_a_refused_publish_gets_a_reason_that_is_valid_in_puback() {
        for refusal in all() {
            let reason = of_publish(&refusal);
            assert!(
                reason.is_error() && reason.is_valid_in_puback(),
                "{refusal:?}: {reason:?}"
            );
        }
    }

    #[test]
    fn mqtt_3_9_3_a_refused_subscription_gets_a_reason_that_is_valid_in_suback() {
        for refusal in all() {
            let code = of_subscribe(&refusal).code();
            assert!(
                [0x80, 0x83, 0x87, 0x8f, 0x97].contains(&code),
                "{refusal:?}: {code:#x}"
            );
        }
    }

    #[test]
    fn mqtt_3_2_2_a_refused_connection_gets_a_reason_that_is_valid_in_connack() {
        for refusal in all() {
            let code = of_connect(&refusal).code();
            assert!(
                [0x80, 0x85, 0x86, 0x87, 0x88, 0x97].contains(&code),
                "{refusal:?}: {code:#x}"
            );
        }
        let in_use = of_connect(&Refusal::ClientIdInUse("c".into()));
        assert_eq!(in_use, Reason::UnspecifiedError);
    }
}
