# SPDX-License-Identifier: Apache-2.0
"""The AMQP and MQTT clients of the drill: `python -m sites.drill_load RECORDS RATE OFFSET SINK HOST HOST`.

Each site has a producer of every stream, and a consumer of `amqp.flow`. The MQTT device is at one site at a time. Each site
bridges `amqp.bridged` to a queue of its own at the broker SINK, so the records name the site that has bridged a message.

A line of standard input names the active site, to which the device moves. An empty line stops the producers, and starts the
consumers of the streams `hold`.
"""

import sys
import threading
from collections.abc import Callable
from functools import partial

from ha import amqp_link, mqtt_link
from ha.link import Link, Route
from ha.load import consume, produce
from ha.records import Records

# The streams `hold` grow during all rounds, and every empty site is filled with them.
SHARES = {"amqp.flow": 1, "amqp.bridged": 1, "mqtt.flow": 1, "amqp.hold": 0.1, "mqtt.hold": 0.1}


def start(work: Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread


def main() -> None:
    path, rate, offset, sink, *hosts = sys.argv[1:]
    amqp = partial(amqp_link.AmqpLink, port=amqp_link.PORT + int(offset))
    mqtt = partial(mqtt_link.MqttLink, port=mqtt_link.PORT + int(offset))
    records, produced, active = Records(path), threading.Event(), hosts[0]

    def record(site: str, _host: str, body: str) -> None:
        stream, number, _ = body.split(" ", 2)
        records.got(stream, int(number), site)

    def connect_device(stream: str) -> Link:
        """It does not subscribe again, so a session that a site has lost stays lost."""
        return mqtt(active, stream, session=True, on_message=partial(record, active))

    device, producers = connect_device("mqtt.flow"), []
    for index, host in enumerate(hosts):
        amqp(sink, "", on_message=partial(record, host)).subscribe(f"from.{host}")
        start(consume, Route(amqp, [host], threading.Event()), "amqp.flow", records, {})
        for stream, share in SHARES.items():
            route = Route[Link](amqp if stream.startswith("amqp") else mqtt, [host], produced)
            producers.append(start(produce, route, stream, records, float(rate) * share, index, len(hosts)))
    while named := sys.stdin.readline().strip():
        if named != active:
            active = named
            device.close()
            device = connect_device("mqtt.flow")
    produced.set()
    for producer in producers:
        producer.join()
    amqp(active, "", on_message=partial(record, active)).subscribe("amqp.hold")
    connect_device("mqtt.hold")
    print("stopped", flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    main()
