# SPDX-License-Identifier: Apache-2.0
"""What ActiveMQ Classic's client sees beyond one message: destinations, selectors, management, and large bodies among others."""

from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from typing import Any

from jpype import JException

from differential.jvm import java_class
from differential.messages.cell import WAIT_SECONDS, payload
from differential.messages.openwire import connect
from differential.part import ABSENT, Answer, Difference, Part, Run

AUTO, TRANSACTED, NON_PERSISTENT, PERSISTENT = 1, 0, 1, 2
# Each selects the second of two messages. `{id}` is its JMSMessageID.
SELECTORS = {"id": "JMSMessageID = '{id}'", "correlation": "JMSCorrelationID = 'second'", "type": "JMSType = 'second'",
             "priority": "JMSPriority = 3", "mode": "JMSDeliveryMode = 'PERSISTENT'", "expiration": "JMSExpiration > 0",
             "group": "JMSXGroupID = 'second'"}
REQUESTS = {"attribute": ("_AMQ_Attribute", "securityEnabled", None), "operation": ("_AMQ_OperationName", "getAddressInfo", '["DLQ"]'),
            "unknown": ("_AMQ_OperationName", "getAddressInfo", '["missing"]')}


class Scene:
    """One cell's connection. Its destinations begin with the cell's name."""

    def __init__(self, run: Run, name: str, *parameters: str) -> None:
        self.run, self.name, self.connection = run, name.replace("/", "-"), connect(run, *parameters)
        self.session = self.connection.createSession(False, AUTO)
        self.producer = self.session.createProducer(None)
        self.queue = self.session.createQueue(self.name)

    def send(self, destination: Any, *sizes: str) -> None:
        for size in sizes:
            self.producer.send(destination, self.session.createTextMessage(payload(size)[0]))

    def close(self) -> None:
        self.connection.close()


def receive(consumer: Any) -> Any:
    message = consumer.receive(WAIT_SECONDS * 1000)
    if message is None:
        raise AssertionError("no message")
    return message


def size_of(message: Any) -> str:
    return next((size for size in ("small", "large", "compressed") if message.getText() == payload(size)[0]), "another text")


def addressed(message: Any) -> str:
    return f"{size_of(message)} at {message.getJMSDestination()}, first sent to {message.getOriginalDestination()}"


def composite(size: str, scene: Scene) -> Answer:
    parts = {"queue": scene.queue, "topic": scene.session.createTopic(f"{scene.name}.topic")}
    consumers = {kind: scene.session.createConsumer(part) for kind, part in parts.items()}
    scene.send(scene.session.createQueue(f"{scene.name},topic://{scene.name}.topic"), size)
    return {kind: addressed(receive(consumer)) for kind, consumer in consumers.items()}


def wildcard(scene: Scene) -> Answer:
    consumers = {pattern: scene.session.createConsumer(scene.session.createTopic(f"{scene.name}.{pattern}")) for pattern in (">", "*")}
    for name in "a.b", "c":
        scene.send(scene.session.createTopic(f"{scene.name}.{name}"), "small")
    return {pattern: addressed(receive(consumer)) for pattern, consumer in consumers.items()}


def fqqn(scene: Scene) -> Answer:
    consumer = scene.session.createConsumer(scene.session.createQueue(f"{scene.name}::first"))
    scene.send(scene.session.createQueue(f"{scene.name}::first"), "large")
    return {"message": addressed(receive(consumer))}


def select(selector: str, scene: Scene) -> Answer:
    for name, mode, priority, ttl_ms in ("first", NON_PERSISTENT, 4, 0), ("second", PERSISTENT, 3, 3_600_000):
        message = scene.session.createTextMessage(name)
        message.setJMSCorrelationID(name)
        message.setJMSType(name)
        message.setStringProperty("JMSXGroupID", name)
        scene.producer.send(scene.queue, message, mode, priority, ttl_ms)
    consumer = scene.session.createConsumer(scene.queue, selector.format(id=message.getJMSMessageID()))
    return {"selected": receive(consumer).getText()}


def manage(header: str, name: str, parameters: str | None, scene: Scene) -> Answer:
    request, replies = scene.session.createTextMessage(parameters), scene.session.createTemporaryQueue()
    request.setStringProperty("_AMQ_ResourceName", "broker")
    request.setStringProperty(header, name)
    request.setJMSReplyTo(replies)
    consumer = scene.session.createConsumer(replies)
    scene.producer.send(scene.session.createQueue("activemq.management"), request)
    reply = receive(consumer)
    succeeded = reply.getStringProperty("_AMQ_OperationSucceeded") or ABSENT
    return {"text": reply.getText()[:18], "succeeded": succeeded, "repeats the id": reply.getJMSCorrelationID() == request.getJMSMessageID()}


def blob(scene: Scene) -> Answer:
    try:
        scene.producer.send(scene.queue, scene.session.createBlobMessage(java_class(scene.run.jars, "java.net.URL")("file:/report.pdf")))
    except JException:
        return {"URL": "refused"}
    return {"URL": str(receive(scene.session.createConsumer(scene.queue)).getRemoteBlobUrl())}


def mixed(scene: Scene) -> Answer:
    """Browses large and small messages, receives them, rolls back, and receives them again."""
    sizes = ["large", "small", "compressed", "large", "small"]
    scene.send(scene.queue, *sizes)
    with closing(scene.session.createBrowser(scene.queue)) as browser:
        answer = {"browsed": [size_of(message) for message in browser.getEnumeration()]}
    session = scene.connection.createSession(True, TRANSACTED)
    consumer = session.createConsumer(scene.queue)
    for name, end in ("received", session.rollback), ("received again", session.commit):
        answer[name] = [size_of(receive(consumer)) for _ in sizes]
        end()
    return answer


def configure(xml: str) -> str:
    """With another character for any words, `>` must be translated by the broker's own syntax."""
    wildcards = "<wildcard-addresses><any-words>@</any-words></wildcard-addresses>"
    address = '<address name="fqqn"><anycast><queue name="other"/><queue name="first"/></anycast></address>'
    return xml.replace('#"', '@"').replace("</addresses>", f"{address}</addresses>{wildcards}")


def cells(run: Run) -> Iterator[tuple[str, Answer]]:
    table: list[tuple[str, Callable[[Scene], Answer], list[str]]] = [
        *((f"composite/{size}", partial(composite, size), []) for size in ("small", "large")),
        ("wildcard", wildcard, []),
        ("fqqn", fqqn, []),
        *((f"selector/{name}", partial(select, selector), []) for name, selector in SELECTORS.items()),
        *((f"management/{name}", partial(manage, *request), []) for name, request in REQUESTS.items()),
        ("blob", blob, []),
        ("mixed/prefetched", mixed, []),
        ("mixed/pulled", mixed, ["jms.prefetchPolicy.queuePrefetch=0"]),
        ("mixed/compressed", mixed, ["jms.useCompression=true"]),
        ("mixed/loose", mixed, ["wireFormat.tightEncodingEnabled=false", "wireFormat.version=9"]),
    ]
    for name, observe, parameters in table:
        if run.wants(name):
            with closing(Scene(run, name, *parameters)) as scene:
                try:
                    yield name, observe(scene)
                except (JException, AssertionError) as error:
                    yield name, {"failure": str(error)}


MANAGEMENT = "A management reply to an OpenWire client"
PART = Part("openwire", configure, cells, [
    Difference(MANAGEMENT, "management/*", "succeeded", lambda it: str(it.cell != "management/unknown").lower()),
    Difference(MANAGEMENT, "management/*", "repeats the id", True),
    Difference("An OpenWire blob message is delivered", "blob", "URL", "file:/report.pdf"),
])
