# SPDX-License-Identifier: Apache-2.0
"""ActiveMQ Classic's JMS client over OpenWire. Artemis's distribution contains its jars."""

from typing import Any

from differential.jvm import java_class
from differential.messages import core
from differential.messages.cell import OPENWIRE_ID, Cell
from differential.part import Answer, Run
from support.broker import PASSWORD, USER

BODIES = core.BODIES


class OpenWire:
    def __init__(self, run: Run) -> None:
        self.run = run
        self.connections = [connect(run), connect(run, "jms.useCompression=true")]

    def send(self, cell: Cell) -> str:
        session = self.connections[cell.size.startswith("compressed")].createSession()
        message = core.with_body(session, cell)
        producer = session.createProducer(core.destination(session, cell, cell.source))
        if cell.body == "bare":
            producer.send(message)
        else:
            core.add_headers(session, message)
            if cell.delay_ms:
                message.setLongProperty("AMQ_SCHEDULED_DELAY", cell.delay_ms)
            producer.send(message, core.PERSISTENT, 6, cell.ttl_ms)
        session.close()
        return str(message.getJMSMessageID()).removeprefix("ID:")

    def subscribe(self, cell: Cell) -> Consumer:
        return Consumer(connect(self.run), cell)

    def close(self) -> None:
        for connection in self.connections:
            connection.close()


class Consumer(core.Consumer):
    def describe(self, message: Any) -> Answer:
        # Reading the body of a text clears the flag.
        is_compressed = bool(message.isCompressed())
        return super().describe(message) | {"compressed": is_compressed, "has broker in-time": message.getBrokerInTime() > 0}


def connect(run: Run, *parameters: str) -> Any:
    prefixes = [f"jms.{name}IDPrefix=ID:{OPENWIRE_ID}" for name in ("client", "connection")]
    url = f"tcp://{run.broker.host}:{run.broker.port('core')}?{'&'.join([*prefixes, *parameters])}"
    connection = java_class(run.jars, "org.apache.activemq.ActiveMQConnectionFactory")(url).createConnection(USER, PASSWORD)
    connection.start()
    return connection
