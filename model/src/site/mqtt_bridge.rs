// SPDX-License-Identifier: Apache-2.0
//! An `<mqtt-bridge>`: a connection to another MQTT broker, on which this broker is the client.

use std::sync::Arc;

use crate::address::name::WildcardSyntax;
use crate::settings::BridgeDeployment;

/// The property with the name of the bridge that has received a message. That bridge's queues do not take the message.
pub const RECEIVED_BY: &str = "_AMQ_MQTT_BRIDGE";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MqttBridge {
    /// What it shares with a Core bridge. `queue` is that of the first outgoing topic, or empty. `check_period` is the keep-alive.
    pub link: BridgeDeployment,
    /// Otherwise it speaks MQTT 3.1.1.
    pub is_v5: bool,
    /// In MQTT 3.1.1, it sets the flag by which Mosquitto's bridge asks not to get its own messages.
    pub has_bridge_flag: bool,
    /// In seconds.
    pub session_expiry: u32,
    pub in_flight_max: u16,
    /// In bytes.
    pub packet_max: Option<u64>,
    pub alpn: Option<String>,
    /// With a path, MQTT runs over a WebSocket.
    pub web_socket_path: Option<String>,
    /// Each with the queue in which its messages wait.
    pub outgoing: Vec<(BridgedTopic, Arc<str>)>,
    pub incoming: Vec<BridgedTopic>,
}

/// The topics that match `local_prefix` and `filter` here are those with `remote_prefix` at the other broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BridgedTopic {
    pub filter: String,
    /// QoS 1, or else 0.
    pub is_acknowledged: bool,
    pub local_prefix: String,
    pub remote_prefix: String,
}

/// The work of one connection of an MQTT bridge.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MqttTask {
    pub bridge: Arc<MqttBridge>,
    pub client_id: Arc<str>,
    pub wildcard: WildcardSyntax,
    /// The starts of the addresses that the broker keeps for itself, such as that of management. The other broker may not send to them.
    pub own_addresses: Vec<Arc<str>>,
}

impl BridgedTopic {
    pub fn local_filter(&self) -> String {
        [&*self.local_prefix, &self.filter].concat()
    }

    pub fn remote_filter(&self) -> String {
        [&*self.remote_prefix, &self.filter].concat()
    }
}
