# SPDX-License-Identifier: Apache-2.0
"""What the clients of Core and OpenWire share: the broker's resources, and scenarios with a step outside the JVM."""

from collections.abc import Iterable
from typing import Any

from proton import Message

from support.broker import Broker, Change, address_setting, changes
from support.jms import Project
from support.paho import Mqtt, user_properties
from support.qpid_proton import Capability
from support.qpid_proton import Client as Amqp


def resources(names: Iterable[str]) -> Change:
    """Two queues and a topic for each scenario, because HornetQ's client makes none, and small full addresses."""
    def queue(name: str) -> str:
        return f'<address name="{name}"><anycast><queue name="{name}"/></anycast></address>'

    def change(xml: str) -> str:
        scenarios = sorted({name.split(":")[0] for name in names})
        topics = "".join(f'<address name="t.{name}"><multicast/></address>' for name in scenarios)
        queues = "".join(queue(f"q.{name}") + queue(f"r.{name}") for name in scenarios) + queue("q.replies")
        return xml.replace("<addresses>", f"<addresses>\n{queues}{topics}", 1)

    full = [address_setting(f"q.full-{policy}", max_size_bytes=300_000, address_full_policy=policy.upper()) for policy in ["block", "fail"]]
    return changes(change, *full)


def killed_between_phases(project: Project, broker: Broker) -> None:
    """XA: what was prepared is there after `kill -9`, and can be committed or rolled back."""
    assert project.run(broker, "xa:prepare")
    broker.kill9()
    broker.start()
    assert project.run(broker, "xa:recover")


def asked_over_mqtt(project: Project, broker: Broker) -> None:
    """A client of JMS finds the question by its user property and answers where the client of MQTT asked for it."""
    with Mqtt(broker.port("mqtt"), "asking") as asking:
        asking.subscribe("answers/mine", 1)  # HornetQ's client sends only where an address is
        for colour in ("red", "blue"):
            asking.publish("q/mqtt", b"which?", 1, ResponseTopic="answers/mine", CorrelationData=b"c-1",
                           UserProperty=[("colour", colour)])
        assert project.run(broker, "mqtt:answer")
        answer: Any = asking.message()
        assert (answer.topic, answer.payload) == ("answers/mine", b"this one"), (answer.topic, answer.payload)
        back = answer.properties.ResponseTopic.removeprefix("jms/queue/")  # HornetQ's word for a queue, which `anycastPrefix` takes
        assert (answer.properties.CorrelationData, back) == (b"c-1", "q/mqtt"), answer.properties
        assert ("number", "42") in user_properties(answer), user_properties(answer)


def asked_over_amqp(project: Project, broker: Broker) -> None:
    """The same of a client of AMQP, whose message has an id of its own and more than JMS has a place for."""
    queue = [Capability("queue")]
    with Amqp(broker) as asking:
        for colour in ("red", "blue"):
            question = Message(body="which?", id=f"{colour}-1", content_type="a/b", content_encoding="gzip", reply_to_group_id="g",
                               properties={"colour": colour})
            asking.send("q.amqp", question, options=queue)
        assert project.run(broker, "amqp:answer")
        answer = asking.receiver("r.amqp", *queue).accept().message
        assert (answer.body, answer.correlation_id, answer.reply_to_group_id) == ("this one", "blue-1", "h"), answer
