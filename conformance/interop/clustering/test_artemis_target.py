# SPDX-License-Identifier: Apache-2.0
"""Hind joins an Artemis node that has the default cluster credentials, and scales down to it."""


from clustering.members import MEMBER, queues, scale_down, wait, without_credentials
from support.broker import Broker, address_setting, changes, core_settings, free_offsets
from support.jolokia import Managed
from support.stomp_py import Client


def test_a_scale_down_leaves_out_a_queue_that_artemis_may_drop(artemis, start_broker):
    offsets = free_offsets(2)
    flags = [[*MEMBER, "--static-cluster", f"tcp://127.0.0.1:{61616 + other}"] for other in reversed(offsets)]
    dropping = address_setting("lossy", max_size_messages=2, address_full_policy="DROP")
    with Broker(artemis, [*flags[0], "--no-web", "--no-autotune", "--nio"], start_seconds=180, offset=offsets[0],
                configure=changes(without_credentials, dropping, queues("lossy", "anycast", "lossy"))) as target:
        accepting = changes(without_credentials, core_settings(accept_default_cluster_credentials="true"))
        leaving = start_broker(Managed, flags=flags[1], offset=offsets[1], configure=accepting)
        wait(lambda: all("AMQ221027" in it.log_text() for it in [target, leaving]), "both cluster bridges")
        bodies = ["1", "2", "x" * 300_000, "4"]
        with Client(leaving.port("stomp")) as producer:
            for queue in ["lossy", "orders"]:
                for body in bodies:
                    producer.send(queue, body, persistent="true")
        scale_down(leaving)
        assert "HIND5503: Cannot scale down queue lossy" in leaving.log_text()
        assert "Its 4 messages stay" in leaving.log_text()
        assert "AMQ221078" not in leaving.log_text()
        with Client(target.port("stomp")) as consumer:
            consumer.subscribe("orders", ack="auto")
            assert consumer.bodies(4) == bodies
