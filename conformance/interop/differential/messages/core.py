# SPDX-License-Identifier: Apache-2.0
"""Artemis's JMS client over Core."""

from typing import Any

from jpype import JArray, JByte, JException, JString

from differential.jvm import jms_connection
from differential.messages.cell import WAIT_SECONDS, Cell
from differential.part import Answer, Run

BODIES = ("text", "bytes", "map", "stream", "object", "null-text", "none", "bare")
PERSISTENT, TRANSACTED = 2, 0
HEADERS = ("MessageID", "CorrelationID", "Type", "ReplyTo", "Destination", "Priority", "DeliveryMode", "Expiration", "Timestamp",
           "Redelivered", "DeliveryTime")


class Core:
    def __init__(self, run: Run) -> None:
        self.run = run
        self.connections = [jms_connection(run), jms_connection(run, "compressLargeMessage=true")]

    def send(self, cell: Cell) -> str:
        session = self.connections[cell.size.startswith("compressed")].createSession()
        message = with_body(session, cell)
        producer = session.createProducer(destination(session, cell, cell.source))
        if cell.body == "bare":
            producer.send(message)
        else:
            add_headers(session, message)
            producer.setDeliveryDelay(cell.delay_ms)
            producer.send(message, PERSISTENT, 6, cell.ttl_ms)
        session.close()
        return str(message.getJMSMessageID()).removeprefix("ID:")

    def roll_back_next(self, address: str, queue: str) -> None:
        session = self.connections[0].createSession(TRANSACTED)
        if session.createConsumer(session.createQueue(f"{address}::{queue}")).receive(WAIT_SECONDS * 1000) is None:
            raise AssertionError(f"no message on {queue}")
        session.rollback()
        session.close()

    def subscribe(self, cell: Cell) -> Consumer:
        return Consumer(jms_connection(self.run), cell)

    def close(self) -> None:
        for connection in self.connections:
            connection.close()


class Consumer:
    def __init__(self, connection: Any, cell: Cell) -> None:
        self.cell, self.connection = cell, connection
        session = self.connection.createSession()
        self.consumer = session.createConsumer(destination(session, cell, cell.target))

    def receive(self, seconds: int) -> Answer:
        try:
            message = self.consumer.receive(seconds * 1000)
        except JException as error:
            return {"failure": f"receive throws {type(error).__name__}"}
        return {"failure": "no message"} if message is None else self.describe(message)

    def describe(self, message: Any) -> Answer:
        return describe(self.cell, message)

    def close(self) -> None:
        self.connection.close()


def describe(cell: Cell, message: Any) -> Answer:
    answer = {f"JMS{name}": str(getattr(message, f"getJMS{name}")()) for name in HEADERS}
    answer |= {f"property {name}": typed(cell, message.getObjectProperty(name)) for name in message.getPropertyNames()}
    answer["kind"] = message.getClass().getSimpleName().removeprefix("ActiveMQ")
    try:
        answer["body"] = body_of(cell, message, answer["kind"])
    except JException as error:
        answer["body"] = f"throws {type(error).__name__}"
    return answer


def destination(session: Any, cell: Cell, name: str) -> Any:
    return session.createTopic(name) if cell.is_topic else session.createQueue(name)


def add_headers(session: Any, message: Any) -> None:
    message.setJMSCorrelationID("order-7")
    message.setJMSType("invoice")
    message.setJMSReplyTo(session.createQueue("replies"))
    message.setStringProperty("JMSXGroupID", "group")
    message.setIntProperty("JMSXGroupSeq", 3)
    message.setStringProperty("string", "grün")
    message.setBooleanProperty("boolean", True)
    for kind in "Byte", "Short", "Int", "Long":
        getattr(message, f"set{kind}Property")(kind.lower(), -7)
    for kind in "Float", "Double":
        getattr(message, f"set{kind}Property")(kind.lower(), 1.5)


def with_body(session: Any, cell: Cell) -> Any:
    match cell.body:
        case "text" | "bare":
            return session.createTextMessage(cell.text)
        case "null-text":
            return session.createTextMessage()
        case "object":
            return session.createObjectMessage(JString(cell.text))
        case "bytes":
            message = session.createBytesMessage()
            message.writeBytes(cell.binary)
        case "map":
            message = session.createMapMessage()
            message.setString("text", cell.text)
            message.setInt("int", 7)
        case "stream":
            message = session.createStreamMessage()
            message.writeInt(7)
            message.writeBytes(cell.binary)
        case _:
            message = session.createMessage()
    return message


def body_of(cell: Cell, message: Any, kind: str) -> str:
    match kind:
        case "TextMessage":
            return typed(cell, message.getText())
        case "ObjectMessage":
            return typed(cell, message.getObject())
        case "BytesMessage":
            buffer = JArray(JByte)(int(message.getBodyLength()))
            message.readBytes(buffer)
            return cell.describe(bytes(buffer))
        case "MapMessage":
            return ", ".join(f"{name}: {typed(cell, message.getObject(name))}" for name in sorted(message.getMapNames()))
        case "StreamMessage":
            values = []
            try:
                while True:
                    values.append(typed(cell, message.readObject()))
            except JException as error:
                return ", ".join([*values, type(error).__name__.rpartition(".")[2]])
    return "none"


def typed(cell: Cell, value: Any) -> str:
    if value is None:
        return "null"
    if isinstance(value, str):
        return cell.describe(value)
    if isinstance(value, JArray(JByte)):
        return cell.describe(bytes(value))
    return f"{type(value).__name__.rpartition('.')[2]} {value}"
