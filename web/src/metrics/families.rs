// SPDX-License-Identifier: Apache-2.0
//! The metrics that are management attributes. Artemis's are all gauges, also those that only rise.

/// A metric, or those of its samples that have one value of a further label. Columns of one name are adjacent.
#[derive(Debug)]
pub(super) struct Column {
    pub name: &'static str,
    /// The further label with a leading comma, or nothing.
    pub label: &'static str,
    /// The attribute. A resource for which it is `null` has no sample.
    pub attribute: &'static str,
    pub help: &'static str,
}

const fn column(name: &'static str, attribute: &'static str, help: &'static str) -> Column {
    Column {
        name,
        label: "",
        attribute,
        help,
    }
}

impl Column {
    const fn labelled(self, label: &'static str) -> Self {
        Self { label, ..self }
    }

    /// Whether the attribute is in milliseconds, and the metric in seconds.
    pub fn is_duration(&self) -> bool {
        self.name.ends_with("_seconds")
    }
}

const SUCCESS: &str = r#",result="success""#;
const FAILURE: &str = r#",result="failure""#;

const fn logins(attribute: &'static str) -> Column {
    column("artemis_authentication_count", attribute, "Logins")
}

const fn checks(attribute: &'static str) -> Column {
    column(
        "artemis_authorization_count",
        attribute,
        "Permission checks",
    )
}

const fn dropped(attribute: &'static str) -> Column {
    let help = "Messages of the address that the broker has discarded";
    column("artemis_address_dropped_messages_total", attribute, help)
}

const fn left(attribute: &'static str) -> Column {
    let help = "Messages that left the queue and were not consumed, expired, replaced or dead-lettered here";
    column("artemis_removed_messages_total", attribute, help)
}

const fn dead(attribute: &'static str) -> Column {
    let help = "Messages that left the queue for its dead-letter address";
    column("artemis_dead_lettered_messages_total", attribute, help)
}

#[rustfmt::skip]
pub(super) const BROKER: &[Column] = &[
    column("artemis_connection_count", "ConnectionCount", "Open connections"),
    column("artemis_total_connection_count", "TotalConnectionCount", "Connections since the start"),
    column("artemis_session_count", "SessionCount", "Open sessions"),
    column("artemis_total_session_count", "TotalSessionCount", "Sessions since the start"),
    column("artemis_history_bytes", "AllHistoryBytes", "Disk space that all histories take"),
    logins("AuthenticationSuccessCount").labelled(SUCCESS),
    logins("AuthenticationFailureCount").labelled(FAILURE),
    checks("AuthorizationSuccessCount").labelled(SUCCESS),
    checks("AuthorizationFailureCount").labelled(FAILURE),
];

#[rustfmt::skip]
pub(super) const ADDRESS: &[Column] = &[
    column("artemis_routed_message_count", "RoutedMessageCount", "Messages that reached a queue"),
    column("artemis_unrouted_message_count", "UnRoutedMessageCount", "Messages that reached no queue"),
    column("artemis_address_size", "AddressSize", "Memory that the messages of the address take, in bytes"),
    column("artemis_number_of_pages", "NumberOfPages", "Page files of the address"),
    column("artemis_limit_percent", "AddressLimitPercent", "Size of the address in percent of its limit"),
    column("artemis_address_history_bytes", "HistoryBytes", "Disk space that the history of the address takes"),
    dropped("DroppedWhenFull").labelled(r#",reason="full""#),
    dropped("DroppedExpired").labelled(r#",reason="expired""#),
    dropped("DroppedUndeliverable").labelled(r#",reason="undeliverable""#),
    column("artemis_duplicate_messages_total", "DuplicateMessages", "Messages discarded because the address had seen their duplicate id"),
    column("artemis_refused_messages_total", "RefusedWhenFull", "Messages refused because the address or the disk was full"),
    column("artemis_diverted_messages_total", "DivertedMessages", "Messages that an exclusive divert took from the address"),
];

#[rustfmt::skip]
pub(super) const QUEUE: &[Column] = &[
    column("artemis_message_count", "MessageCount", "Messages on the queue, including those scheduled, paged and in delivery"),
    column("artemis_durable_message_count", "DurableMessageCount", "Durable messages on the queue"),
    column("artemis_persistent_size", "PersistentSize", "Bytes of the messages on the queue"),
    column("artemis_durable_persistent_size", "DurablePersistentSize", "Bytes of the durable messages on the queue"),
    column("artemis_delivering_message_count", "DeliveringCount", "Messages in delivery"),
    column("artemis_delivering_durable_message_count", "DurableDeliveringCount", "Durable messages in delivery"),
    column("artemis_delivering_persistent_size", "DeliveringSize", "Bytes of the messages in delivery"),
    column("artemis_delivering_durable_persistent_size", "DurableDeliveringSize", "Bytes of the durable messages in delivery"),
    column("artemis_scheduled_message_count", "ScheduledCount", "Scheduled messages"),
    column("artemis_scheduled_durable_message_count", "DurableScheduledCount", "Durable scheduled messages"),
    column("artemis_scheduled_persistent_size", "ScheduledSize", "Bytes of the scheduled messages"),
    column("artemis_scheduled_durable_persistent_size", "DurableScheduledSize", "Bytes of the durable scheduled messages"),
    column("artemis_messages_acknowledged", "MessagesAcknowledged", "Messages acknowledged since the start"),
    column("artemis_messages_added", "MessagesAdded", "Messages added since the start"),
    column("artemis_messages_killed", "MessagesKilled", "Messages removed after their last delivery attempt"),
    column("artemis_messages_expired", "MessagesExpired", "Messages expired since the start"),
    column("artemis_consumer_count", "ConsumerCount", "Consumers of the queue"),
    column("artemis_oldest_message_age_seconds", "OldestMessageAge", "Age of the oldest message that is due"),
    column("artemis_replaced_messages_total", "MessagesReplaced", "Messages displaced from a last-value or ring queue"),
    column("artemis_filtered_messages_total", "MessagesFiltered", "Messages that the filter of the queue rejected"),
    column("artemis_repeated_redeliveries_total", "RepeatedRedeliveries", "Returns of messages to the queue, except the first two of each"),
    dead("DeadAfterAttempts").labelled(r#",reason="attempts""#),
    dead("DeadWhenRejected").labelled(r#",reason="rejected""#),
    dead("DeadByOperator").labelled(r#",reason="operator""#),
    left("LeftForwarded").labelled(r#",reason="forwarded""#),
    left("LeftMoved").labelled(r#",reason="moved""#),
    left("LeftRemoved").labelled(r#",reason="removed""#),
    left("LeftPurged").labelled(r#",reason="purged""#),
    left("LeftDamaged").labelled(r#",reason="damaged""#),
    left("LeftMerged").labelled(r#",reason="merged""#),
    left("LeftMirrored").labelled(r#",reason="mirrored""#),
];

/// Their attributes are members of a [`BridgeState`](crate::bridges::BridgeState).
#[rustfmt::skip]
pub(super) const BRIDGE: &[Column] = &[
    column("artemis_bridge_up", "state", "1 if the bridge is connected and not paused"),
    column("artemis_bridge_waiting_messages", "messagesWaiting", "Messages on the queue of the bridge"),
    column("artemis_bridge_sent_messages_total", "messagesSent", "Messages that the bridge has sent, including repeated ones"),
    column("artemis_bridge_acknowledged_messages_total", "messagesAcknowledged", "Messages that the other broker has confirmed"),
    column("artemis_bridge_blocked", "blocked", "1 if the bridge is connected and its target grants no credit or confirms nothing"),
    column("artemis_bridge_refused", "refused", "1 if the target refuses the login, the address or the next message of the bridge"),
];

/// Of a connection that this broker makes to another site.
#[rustfmt::skip]
pub(super) const SITE: &[Column] = &[
    column("artemis_broker_connection_up", "", "1 if the broker connection is connected"),
    column("artemis_broker_connection_wanted", "", "0 if an operator or its lock coordinator has stopped the broker connection"),
];

/// Their attributes are members of a [mirror](crate::broker_connections::SiteState::mirror).
#[rustfmt::skip]
pub(super) const MIRROR: &[Column] = &[
    column("artemis_mirror_lag_messages", "lagMessages", "Events that the target of the mirror has not confirmed"),
    column("artemis_mirror_lag_seconds", "lagMillis", "The age of the oldest event that the target of the mirror has not confirmed"),
    column("artemis_mirror_backlog", "backlog", "1 while a new mirror has not queued all the messages that were there before it"),
    column("artemis_mirror_sync", "sync", "1 if clients wait for the target of the mirror"),
    column("artemis_mirror_differences", "differences", "Messages that only one side had in the last comparison with the target of the mirror"),
    column("artemis_mirror_repaired_messages_total", "repaired", "Messages that comparisons have sent to the target of the mirror, or removed there"),
];

/// Their attributes are members of the broker's attribute `StreamConsumerStates`.
#[rustfmt::skip]
pub(super) const STREAM_CONSUMER: &[Column] = &[
    column("artemis_stream_consumer_up", "connected", "1 if a stream consumer of this name is connected"),
    column("artemis_stream_consumer_lag_messages", "lag", "Messages of the history that the named consumer has not acknowledged"),
    column("artemis_stream_consumer_lag_seconds", "lagMillis", "Estimated age of the consumer's oldest unacknowledged message"),
    column("artemis_stream_consumer_retention_percent", "retentionPercent", "The consumer's lag in percent of the history's nearest limit"),
];

const fn links(stage: &'static str) -> Column {
    column(
        "artemis_broker_connection_links",
        stage,
        "Links of a policy",
    )
}

/// Their attributes are members of a [policy](crate::broker_connections::SiteState::policies).
#[rustfmt::skip]
pub(super) const SITE_POLICY: &[Column] = &[
    links("attaching").labelled(r#",stage="attaching""#),
    links("attached").labelled(r#",stage="attached""#),
    links("idle").labelled(r#",stage="idle""#),
    links("closing").labelled(r#",stage="closing""#),
    links("failed").labelled(r#",stage="failed""#),
    links("given up").labelled(r#",stage="given_up""#),
    column("artemis_broker_connection_refused_links", "refused", "Links of a policy whose target has refused the last message"),
    column("artemis_broker_connection_messages_total", "messages", "Messages that a policy has moved since its connection was made"),
];
