# SPDX-License-Identifier: Apache-2.0
"""The configuration files of the peers that are measured only over MQTT."""

import getpass
import resource
import subprocess
from collections.abc import Callable
from pathlib import Path

from support.broker import DEFAULT_PORTS
from support.paths import TLS_SAMPLES


def flashmq(_home: Path, offset: int) -> str:
    """Its default limits drop messages when a subscriber has 512 or 64 KiB unacknowledged."""
    return f"""thread_count 1
allow_anonymous true
log_level error
rlimit_nofile {resource.getrlimit(resource.RLIMIT_NOFILE)[1]}
max_qos_msg_pending_per_client 65535
max_qos_bytes_pending_per_client 268435456
client_max_write_buffer_size 268435456
listen {{
    protocol mqtt
    inet_protocol ip4
    inet4_bind_address 127.0.0.1
    port {DEFAULT_PORTS["mqtt"] + offset}
    tcp_nodelay true
}}
"""


def mosquitto(home: Path, offset: int) -> str:
    return f"""listener {DEFAULT_PORTS["mqtt"] + offset} 127.0.0.1
allow_anonymous true
user {getpass.getuser()}
persistence true
persistence_location {home}/
max_inflight_messages 0
max_queued_messages 1000000
"""


def nats(home: Path, offset: int) -> str:
    return f"""server_name: compare
listen: "127.0.0.1:{DEFAULT_PORTS["core"] + offset}"
jetstream {{ store_dir: "{home}" }}
mqtt {{ listen: "127.0.0.1:{DEFAULT_PORTS["mqtt"] + offset}" }}
"""


def rumqttd(_home: Path, offset: int) -> str:
    """The values of `rumqttd generate-config`, without its console, its metrics and its delay between connections."""
    return f"""id = 0
[router]
id = 0
max_connections = 20000
max_outgoing_packet_count = 200
max_segment_size = 104857600
max_segment_count = 10
[v4.1]
name = "v4-1"
listen = "127.0.0.1:{DEFAULT_PORTS["mqtt"] + offset}"
next_connection_delay_ms = 0
[v4.1.connections]
connection_timeout_ms = 60000
max_payload_size = 20480
max_inflight_count = 100
dynamic_filters = true
"""


# By kind of peer: makes the file's text from the peer's folder and its port offset.
CONFIGURATIONS: dict[str, Callable[[Path, int], str]] = {"flashmq": flashmq, "mosquitto": mosquitto, "nats": nats, "rumqttd": rumqttd}
TLS_LISTENERS = {
    "flashmq": "listen {{\nprotocol mqtt\ninet_protocol ip4\ninet4_bind_address 127.0.0.1\nport {}\nfullchain {}\nprivkey {}\ntcp_nodelay true\n}}\n",
    "mosquitto": "listener {} 127.0.0.1\ncertfile {}\nkeyfile {}\n",
}


def tls_listener(kind: str, home: Path, port: int) -> str:
    """The further text for a listener with the key that Hind and Artemis use. It is empty for a peer that is not measured with TLS."""
    if kind not in TLS_LISTENERS:
        return ""
    subprocess.run(["openssl", "pkcs12", "-in", TLS_SAMPLES / "server.p12", "-passin", "pass:store-secret", "-nocerts", "-nodes",
                    "-out", home / "key.pem"], check=True)
    return TLS_LISTENERS[kind].format(port, TLS_SAMPLES / "server-certificate.pem", home / "key.pem")
