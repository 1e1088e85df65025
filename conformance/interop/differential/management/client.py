# SPDX-License-Identifier: Apache-2.0
"""Management requests through Artemis's Core client."""

import json
from dataclasses import dataclass
from typing import Any

from differential.jvm import java_class
from differential.part import Run
from support.broker import PASSWORD, USER

API = "org.apache.activemq.artemis.api.core"
TIMEOUT_MS = 30_000


@dataclass(frozen=True)
class Reply:
    succeeded: bool
    # The result, or the text of the error.
    value: Any


class Client:
    """A connection for requests, and one for messages."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.helper = self.api("management.ManagementHelper")
        self.text = self.api("SimpleString").of
        self.locator = self.new_locator().setBlockOnNonDurableSend(True).setBlockOnAcknowledge(True).setAckBatchSize(0)
        self.session = self.open_session(self.locator.createSessionFactory())
        # On a connection that does not block, a request takes one round trip.
        self.request_locator = self.new_locator().setPreAcknowledge(True)
        self.request_session = self.request_locator.createSessionFactory().createSession(USER, PASSWORD, False, True, True, True, 0)
        self.requestor = self.api("client.ClientRequestor")(self.request_session.start(), "activemq.management")
        self.producer = self.session.createProducer()

    def new_locator(self) -> Any:
        url = f"tcp://{self.run.broker.host}:{self.run.broker.port('core')}?useTopologyForLoadBalancing=false"
        return self.api("client.ActiveMQClient").createServerLocator(url)

    def api(self, name: str) -> Any:
        return java_class(self.run.jars, f"{API}.{name}")

    def open_session(self, connection: Any, user: str = USER, xa: bool = False) -> Any:
        session = connection.createSession(user, PASSWORD, xa, not xa, not xa, False, 0)
        session.start()
        return session

    def call(self, resource: str, operation: str, *parameters: Any) -> Reply:
        return self.request(resource, "_AMQ_OperationName", operation, json.dumps(parameters))

    def read(self, resource: str, attribute: str) -> Reply:
        return self.request(resource, "_AMQ_Attribute", attribute, None)

    def request(self, resource: str, kind: str, name: str, body: str | None) -> Reply:
        request = self.session.createMessage(False)
        request.putStringProperty("_AMQ_ResourceName", resource)
        request.putStringProperty(kind, name)
        request.getBodyBuffer().writeNullableSimpleString(None if body is None else self.text(body))
        reply = self.requestor.request(request, TIMEOUT_MS)
        assert reply is not None, f"no reply to {name} of {resource}"
        text = str(reply.getReadOnlyBodyBuffer().readNullableSimpleString() or "[null]")
        value = self.browsed(reply) if "javax.management.openmbean.CompositeData" in text else json.loads(text)[0]
        return Reply(bool(self.helper.hasOperationSucceeded(reply)), value)

    def browsed(self, reply: Any) -> Any:
        """Reads serialised `CompositeData` into what Artemis's console gets over HTTP."""
        def plain(value: Any) -> Any:
            if hasattr(value, "getTabularType"):
                return {str(row.get("key")): plain(row.get("value")) for row in value.values()} or None
            if value is None or isinstance(value, str):
                return value
            if value.getClass().isArray():
                return [int(byte) for byte in value]
            text = value.toString()
            return json.loads(text) if isinstance(value, int | float) else text

        (rows,) = self.helper.getResults(reply)[0].values()
        return {"CompositeData": [{str(key): plain(row.get(key)) for key in row.getCompositeType().keySet()} for row in rows]}

    def close(self) -> None:
        for resource in (self.session, self.request_session, self.locator, self.request_locator):
            resource.close()
