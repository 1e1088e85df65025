// SPDX-License-Identifier: Apache-2.0
//! The OpenWire parameters of an acceptor's URI (manual, chapter OpenWire).

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::protocol::options::{self, BadOption, prefixes, truth};

use crate::virtual_topic::VirtualTopics;

/// The OpenWire options of one acceptor.
#[derive(Clone, PartialEq, Debug)]
pub struct Options {
    /// `maxInactivityDuration`: the longest silence of a client. The lower of this and the client's value applies; zero
    /// turns the inactivity monitor off.
    pub inactivity_max: Duration,
    /// `maxInactivityDurationInitalDelay` (sic): the time after the negotiation in which silence is not punished.
    pub inactivity_initial_delay: Duration,
    /// `useKeepAlive`: if off, the broker sends no keep-alives and never closes a silent connection.
    pub use_keep_alive: bool,
    /// `supportAdvisory`: publishes advisory messages.
    pub support_advisory: bool,
    /// `suppressInternalManagementObjects`: management shows the addresses and queues of advisories as internal.
    pub suppress_internal_management_objects: bool,
    /// `virtualTopicConsumerWildcards`: the queue names that stand for subscriptions of a topic.
    pub virtual_topics: VirtualTopics,
    /// `virtualTopicConsumerLruCacheMax`. It has no effect: a name is mapped once for each consumer.
    pub virtual_topic_cache_max: u32,
    /// `openWireDestinationCacheSize`: how many parsed destinations a connection remembers.
    pub destination_cache_size: u32,
    /// `openwireUseDuplicateDetectionOnFailover`: the id of a `failover:` client's message is its duplicate id.
    pub duplicate_detection_on_failover: bool,
    /// `openwireMaxPacketChunkSize`. It has no effect: bodies are never copied into one buffer for sending.
    pub packet_chunk_bytes_max: i64,
    /// `actorThresholdBytes`. It has no effect: the host limits the unanswered commands of every connection.
    pub actor_threshold_bytes: i64,
    /// `updateClusterClients`: tells `failover:` clients the addresses of the brokers.
    pub update_cluster_clients: bool,
    /// `rebalanceClusterClients`: asks those clients to reconnect when the brokers change.
    pub rebalance_cluster_clients: bool,
    /// `updateClusterClientsOnRemove`: also tells them when a broker leaves.
    pub update_cluster_clients_on_remove: bool,
    /// `brokerName`: the name in `BrokerInfo` and in advisories. Unless the URI has one, the host sets it.
    pub broker_name: Option<Arc<str>>,
    /// `anycastPrefix`: destinations that begin with one of these are anycast.
    pub anycast_prefixes: Vec<Arc<str>>,
    /// `multicastPrefix`: destinations that begin with one of these are multicast.
    pub multicast_prefixes: Vec<Arc<str>>,
    /// The broker's id in `BrokerInfo`. Set by the host.
    pub broker_id: Arc<str>,
    /// The acceptor's URL in `BrokerInfo`. Set by the host.
    pub broker_url: Arc<str>,
    /// The scheme of the announced addresses, `tcp` or `ssl`. `None`: this acceptor's clients cannot use them. Set by the host.
    pub peer_scheme: Option<&'static str>,
    /// A body of at least this size is stored in its own file. `None`: no body is. Set by the host.
    pub large_message_bytes_min: Option<u64>,
    /// The largest frame that is held in memory, in bytes. Set by the host.
    pub small_body_bytes_max: u64,
    /// `management-address`, set by the host. Requests to it do not wait while producers are blocked.
    pub management_address: Arc<str>,
    /// The broker's `wildcard-addresses`, set by the host.
    pub wildcards: WildcardSyntax,
}

impl Default for Options {
    /// The defaults of Artemis.
    fn default() -> Self {
        Self {
            inactivity_max: Duration::from_secs(30),
            inactivity_initial_delay: Duration::from_secs(10),
            use_keep_alive: true,
            support_advisory: true,
            suppress_internal_management_objects: true,
            virtual_topics: VirtualTopics::default(),
            virtual_topic_cache_max: 10_000,
            destination_cache_size: 16,
            duplicate_detection_on_failover: true,
            packet_chunk_bytes_max: 100 * 1024,
            actor_threshold_bytes: -1,
            update_cluster_clients: false,
            rebalance_cluster_clients: false,
            update_cluster_clients_on_remove: false,
            broker_name: None,
            anycast_prefixes: Vec::new(),
            multicast_prefixes: Vec::new(),
            broker_id: "hind".into(),
            peer_scheme: Some("tcp"),
            broker_url: "".into(),
            large_message_bytes_min: Some(102_400),
            small_body_bytes_max: 100 * 1024 * 1024,
            management_address: "activemq.management".into(),
            wildcards: WildcardSyntax::default(),
        }
    }
}

impl Options {
    /// The parameter names that [`Options::parse`] reads.
    pub const KEYS: [&'static str; 17] = [
        "maxInactivityDuration",
        "maxInactivityDurationInitalDelay",
        "useKeepAlive",
        "supportAdvisory",
        "suppressInternalManagementObjects",
        "virtualTopicConsumerWildcards",
        "virtualTopicConsumerLruCacheMax",
        "openWireDestinationCacheSize",
        "openwireUseDuplicateDetectionOnFailover",
        "openwireMaxPacketChunkSize",
        "actorThresholdBytes",
        "updateClusterClients",
        "rebalanceClusterClients",
        "updateClusterClientsOnRemove",
        "brokerName",
        "anycastPrefix",
        "multicastPrefix",
    ];

    /// Parses an acceptor's parameters. Other keys are ignored: the configuration reports those that are unknown.
    ///
    /// # Errors
    /// The first invalid value, with its key.
    pub fn parse<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, BadOption> {
        let mut read = Self::default();
        options::read(parameters, |key, value| read.set(key, value))?;
        Ok(read)
    }

    /// The broker's name for clients.
    pub(crate) fn name(&self) -> &Arc<str> {
        self.broker_name.as_ref().unwrap_or(&self.broker_id)
    }

    fn set(&mut self, key: &str, value: &str) -> Result<(), &'static str> {
        match key {
            "maxInactivityDuration" => self.inactivity_max = millis(value)?,
            "maxInactivityDurationInitalDelay" => self.inactivity_initial_delay = millis(value)?,
            "useKeepAlive" => self.use_keep_alive = truth(value)?,
            "supportAdvisory" => self.support_advisory = truth(value)?,
            "suppressInternalManagementObjects" => {
                self.suppress_internal_management_objects = truth(value)?;
            }
            "virtualTopicConsumerWildcards" => self.virtual_topics = VirtualTopics::parse(value)?,
            "virtualTopicConsumerLruCacheMax" => self.virtual_topic_cache_max = count(value)?,
            "openWireDestinationCacheSize" => self.destination_cache_size = count(value)?,
            "openwireUseDuplicateDetectionOnFailover" => {
                self.duplicate_detection_on_failover = truth(value)?;
            }
            "openwireMaxPacketChunkSize" => self.packet_chunk_bytes_max = integer(value)?,
            "actorThresholdBytes" => self.actor_threshold_bytes = integer(value)?,
            "updateClusterClients" => self.update_cluster_clients = truth(value)?,
            "rebalanceClusterClients" => self.rebalance_cluster_clients = truth(value)?,
            "updateClusterClientsOnRemove" => self.update_cluster_clients_on_remove = truth(value)?,
            "brokerName" => self.broker_name = Some(value.into()),
            "anycastPrefix" => self.anycast_prefixes = prefixes(value),
            "multicastPrefix" => self.multicast_prefixes = prefixes(value),
            _ => {}
        }
        Ok(())
    }
}

fn integer(value: &str) -> Result<i64, &'static str> {
    value.parse().map_err(|_| "a whole number")
}

fn count(value: &str) -> Result<u32, &'static str> {
    value.parse().map_err(|_| "a whole number from 0")
}

/// A negative number means zero: in Artemis both turn the check off.
fn millis(value: &str) -> Result<Duration, &'static str> {
    let millis: i64 = value.parse().map_err(|_| "a number of milliseconds")?;
    Ok(Duration::from_millis(millis.try_into().unwrap_or(0)))
}
