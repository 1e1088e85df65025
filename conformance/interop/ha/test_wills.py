# SPDX-License-Identifier: Apache-2.0
"""An MQTT will is published once after a crash or a failover of the broker, also for a clean session [MQTT-3.1.2-8]."""

from contextlib import ExitStack

import pytest

from support.paho import Mqtt, Will
from support.replicated_pair import ReplicatedPair, end

# Client id: version, session expiry and will delay in seconds. A will waits no longer than its session lasts.
DEVICES = {
    "clean-3.1": ("3.1", 0, 0),
    "clean-3.1.1": ("3.1.1", 0, 0),
    "clean-5": ("5", 0, 0),
    "clean-5-delayed": ("5", 0, 3600),
    "kept-3.1.1": ("3.1.1", 3600, 0),
    "kept-5-delayed": ("5", 3600, 1),
}


def connect_devices(broker):
    """Subscribes a persistent session to the wills, and connects the devices. One more device leaves in order."""
    port = broker.port("mqtt")
    with Mqtt(port, "recorder", session=3600) as recorder:
        recorder.subscribe("state/+")
    Mqtt(port, "polite", will=Will("state/polite", "polite", 1, True)).close()
    return [Mqtt(port, name, version, session=expiry, will=Will(f"state/{number}", name, 1, True, WillDelayInterval=delay))
            for number, (name, (version, expiry, delay)) in enumerate(DEVICES.items())]


def assert_recorded(broker, names):
    """The recorder gets exactly these wills, and then a message that is published after them."""
    with Mqtt(broker.port("mqtt"), "recorder", clean=False, session=3600) as recorder:
        assert sorted(recorder.message().payload.decode() for _ in names) == sorted(names)
        recorder.publish("state/end", "end")
        assert recorder.message().payload == b"end"
        # Its answer follows the acknowledgements of the messages above.
        recorder.subscribe("state/end")
        recorder.unsubscribe("state/end")


def assert_retained(broker):
    with Mqtt(broker.port("mqtt"), "watcher") as watcher:
        watcher.subscribe("state/+")
        assert sorted(watcher.message().payload.decode() for _ in DEVICES) == sorted(DEVICES)


@pytest.mark.parametrize("kill", [True, False], ids=["kill -9", "SIGTERM"])
def test_a_restarted_broker_publishes_each_will_once(broker, kill):
    devices = connect_devices(broker)
    end(broker, kill)
    broker.start()
    assert_recorded(broker, DEVICES)
    broker.kill9()
    broker.start()
    assert_recorded(broker, [])
    assert_retained(broker)
    for device in devices:
        device.close()


@pytest.mark.parametrize("kill", [True, False], ids=["kill -9", "SIGTERM"])
def test_the_backup_publishes_each_will_once_and_the_primary_does_not_repeat_it(hind, kill):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind)
        devices = connect_devices(pair.primary)
        pair.fail_over(kill)
        assert_recorded(pair.backup, DEVICES)
        pair.rejoin(pair.primary)
        assert_recorded(pair.primary, [])
        assert_retained(pair.primary)
        for device in devices:
            device.close()
