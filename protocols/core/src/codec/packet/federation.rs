// SPDX-License-Identifier: Apache-2.0
//! The packet of downstream federation, on channel 4.

use crate::codec::field::{Field, Reader, Writer, body};
use crate::codec::{Malformed, TransportConfiguration};

const ADDRESS_POLICY: &str =
    "org.apache.activemq.artemis.core.config.federation.FederationAddressPolicyConfiguration";
const QUEUE_POLICY: &str =
    "org.apache.activemq.artemis.core.config.federation.FederationQueuePolicyConfiguration";
const POLICY_SET: &str = "org.apache.activemq.artemis.core.config.federation.FederationPolicySet";

body! {
    /// Asks the receiver to connect back to the sender as its upstream and to federate what the policies match.
    FederationDownstreamConnect {
        /// The name of the federation.
        name: String,
        /// The credentials for the connection back.
        credentials: Option<Credentials>,
        /// What is federated.
        policies: Vec<Policy>,
        /// The transformers that the policies refer to.
        transformers: Vec<FederationTransformer>,
        /// The connection and the policies that it uses.
        stream: FederationStream,
    }

    /// A named group of policies and further sets.
    #[doc(hidden)]
    PolicySet {
        /// Its name.
        name: String,
        /// The names of its members.
        references: Vec<String>,
    }

    /// A named transformer.
    FederationTransformer {
        /// Its name.
        name: String,
        /// The Java class of the transformer.
        class: String,
        /// The properties that it is initialised with.
        properties: Vec<TransformerProperty>,
    }

    /// One setting of a transformer.
    TransformerProperty {
        /// The name of the property.
        key: String,
        /// The value of the property.
        value: String,
    }

    /// A federation connection and its policies.
    FederationStream {
        /// Its name.
        name: String,
        /// The connection settings.
        connection: FederationConnection,
        /// The names of its policies.
        policy_references: Vec<String>,
        /// The connector to connect back to.
        upstream: TransportConfiguration,
    }

    /// The settings of a federation connection. Durations are in ms.
    FederationConnection {
        /// The user name.
        user: Option<String>,
        /// The password.
        password: Option<String>,
        /// One connection for several streams.
        share_connection: bool,
        /// Added to the priority of federated consumers.
        priority_adjustment: i32,
        /// The interval of the failure check.
        client_failure_check_period: i64,
        /// How long the peer may be silent.
        connection_ttl: i64,
        /// The delay before a reconnect attempt.
        retry_interval: i64,
        /// The factor by which that delay grows.
        retry_interval_multiplier: f64,
        /// Artemis writes the interval again where its maximum belongs.
        retry_interval_max: i64,
        /// The number of attempts for the first connection; −1: no limit.
        initial_connect_attempts: i32,
        /// The number of reconnect attempts; −1: no limit.
        reconnect_attempts: i32,
        /// The timeout of a blocking call.
        call_timeout: i64,
        /// The timeout of a blocking call during failover.
        call_failover_timeout: i64,
    }

    /// A policy that selects the addresses to federate.
    AddressPolicy {
        /// Its name.
        name: String,
        /// The queue on the upstream is deleted when it has no consumers.
        auto_delete: Option<bool>,
        /// The delay before that deletion, in ms.
        auto_delete_delay: Option<i64>,
        /// The most messages that the queue may hold to be deleted.
        auto_delete_message_count: Option<i64>,
        /// The maximum number of brokers that a message passes.
        hops_max: i32,
        /// The transformer's name.
        transformer: Option<String>,
        /// The patterns to federate.
        includes: Vec<AddressMatcher>,
        /// The patterns to exclude.
        excludes: Vec<AddressMatcher>,
        /// Diverts count as demand.
        enable_divert_bindings: bool,
    }

    /// A pattern in an [`AddressPolicy`].
    AddressMatcher {
        /// The address pattern.
        address: String,
    }

    /// A policy that selects the queues to federate.
    QueuePolicy {
        /// Its name.
        name: String,
        /// Consumers that are federated themselves count, too.
        include_federated: bool,
        /// Added to the priority of federated consumers.
        priority_adjustment: Option<i32>,
        /// The transformer's name.
        transformer: Option<String>,
        /// The patterns to federate.
        includes: Vec<QueueMatcher>,
        /// The patterns to exclude.
        excludes: Vec<QueueMatcher>,
    }

    /// A pattern in a [`QueuePolicy`].
    QueueMatcher {
        /// The address pattern.
        address: Option<String>,
        /// The queue pattern.
        queue: Option<String>,
    }
}

/// A user and a password. Either is null on the wire if it is empty.
#[derive(Clone, PartialEq, Debug)]
pub struct Credentials {
    /// The user name.
    pub user: String,
    /// The password.
    pub password: String,
}

impl Field for Credentials {
    const LEAST: usize = 2;

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut text = || from.read::<Option<String>>().map(Option::unwrap_or_default);
        let (user, password) = (text()?, text()?);
        Ok(Self { user, password })
    }

    fn write(&self, to: &mut Writer<'_>) {
        for text in [&self.user, &self.password] {
            (!text.is_empty()).then(|| text.clone()).write(to);
        }
    }
}

/// A federation policy. On the wire, the name of its Java class precedes it.
#[derive(Clone, PartialEq, Debug)]
pub enum Policy {
    /// A policy for addresses.
    Address(AddressPolicy),
    /// A policy for queues.
    Queue(QueuePolicy),
    /// A group of policies.
    #[doc(hidden)]
    Set(PolicySet),
}

impl Policy {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Address(it) => &it.name,
            Self::Queue(it) => &it.name,
            Self::Set(it) => &it.name,
        }
    }
}

impl Field for Policy {
    const LEAST: usize = POLICY_SET.len();

    fn read(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        match from.read::<String>()?.as_str() {
            ADDRESS_POLICY => from.read().map(Self::Address),
            QUEUE_POLICY => from.read().map(Self::Queue),
            POLICY_SET => from.read().map(Self::Set),
            _ => Err(Malformed::Policy),
        }
    }

    fn write(&self, to: &mut Writer<'_>) {
        match self {
            Self::Address(policy) => {
                ADDRESS_POLICY.to_owned().write(to);
                policy.write(to);
            }
            Self::Set(set) => {
                POLICY_SET.to_owned().write(to);
                set.write(to);
            }
            Self::Queue(policy) => {
                QUEUE_POLICY.to_owned().write(to);
                policy.write(to);
            }
        }
    }
}
