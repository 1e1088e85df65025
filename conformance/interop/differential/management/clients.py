# SPDX-License-Identifier: Apache-2.0
"""Operations that list and close connections, sessions and consumers, reset groups and end prepared transactions."""

import json
from collections.abc import Iterator
from functools import partial
from typing import Any

from differential.jvm import java_class
from differential.management.client import TIMEOUT_MS, Reply
from differential.management.scene import Cell, Scene, outcome
from differential.part import Answer
from support.broker import PASSWORD, USER, Broker, wait_until

# The words in brackets stand for the ids of a second connection. It has one session, with a producer and a consumer of `@.q`.
CONNECTION, SESSION, CONSUMER, REMOTE, OTHER_USER = "(connection)", "(session)", "(consumer)", "(remote address)", "other"


def of(field: str, value: str) -> list[Any]:
    return [json.dumps({"field": field, "operation": "EQUALS", "value": value}), 1, 10]


REQUESTS: dict[str, list[Any]] = {
    "connections": ["broker", "listConnections", *of("connectionID", CONNECTION)],
    "sessions": ["broker", "listSessions", *of("connectionID", CONNECTION)],
    "consumers": ["broker", "listConsumers", *of("queue", "@.q")],
    "producers": ["broker", "listProducers", *of("session", SESSION)],
    "connections-json": ["broker", "listConnectionsAsJSON"],
    "connection-ids": ["broker", "listConnectionIDs"],
    "remote-addresses": ["broker", "listRemoteAddresses"],
    "remote-addresses-of-one": ["broker", "listRemoteAddresses", REMOTE],
    "session-ids": ["broker", "listSessions", CONNECTION],
    "session-ids-of-missing": ["broker", "listSessions", "missing"],
    "sessions-json": ["broker", "listSessionsAsJSON", CONNECTION],
    "all-sessions-json": ["broker", "listAllSessionsAsJSON"],
    "consumers-json": ["broker", "listConsumersAsJSON", CONNECTION],
    "consumers-json-of-missing": ["broker", "listConsumersAsJSON", "missing"],
    "all-consumers-json": ["broker", "listAllConsumersAsJSON"],
    "consumers-of-queue": ["queue.@.q", "listConsumersAsJSON"],
    "groups": ["queue.@.q", "listGroupsAsJSON"],
    "reset-group": ["queue.@.q", "resetGroup", "group"],
    "reset-missing-group": ["queue.@.q", "resetGroup", "missing"],
    "reset-all-groups": ["queue.@.q", "resetAllGroups"],
    "close-connection": ["broker", "closeConnectionWithID", CONNECTION],
    "close-missing-connection": ["broker", "closeConnectionWithID", "missing"],
    "close-for-address": ["broker", "closeConnectionsForAddress", REMOTE],
    "close-for-missing-address": ["broker", "closeConnectionsForAddress", "missing"],
    "close-for-user": ["broker", "closeConnectionsForUser", OTHER_USER],
    "close-for-missing-user": ["broker", "closeConnectionsForUser", "missing"],
    "close-consumers-of-address": ["broker", "closeConsumerConnectionsForAddress", "@.q"],
    "close-consumers-of-wildcard": ["broker", "closeConsumerConnectionsForAddress", "@.#"],
    "close-consumers-of-missing": ["broker", "closeConsumerConnectionsForAddress", "@.missing"],
    "close-session": ["broker", "closeSessionWithID", CONNECTION, SESSION],
    "close-session-forced": ["broker", "closeSessionWithID", CONNECTION, SESSION, True],
    "close-missing-session": ["broker", "closeSessionWithID", CONNECTION, "missing"],
    "close-consumer": ["broker", "closeConsumerWithID", SESSION, CONSUMER],
    "close-missing-consumer": ["broker", "closeConsumerWithID", SESSION, "123456789"],
}


def add_other_user(broker: Broker) -> None:
    """Both brokers read the files again when they have changed."""
    etc = broker.instance / "etc"
    with (etc / "artemis-users.properties").open("a", encoding="utf-8") as users:
        users.write(f"\n{OTHER_USER} = {PASSWORD}\n")
    (etc / "artemis-roles.properties").write_text(f"amq = {USER},{OTHER_USER}\n", encoding="utf-8")


def second_connection(scene: Scene) -> Any:
    connection = scene.client.locator.createSessionFactory()
    # Not `close`, which waits for the reply of a session that the broker may have closed.
    scene.cleanup.callback(connection.cleanup)
    return connection


def request(user: str, words: list[Any], scene: Scene) -> Answer:
    scene.queue("@.q")
    session = scene.client.open_session(second_connection(scene), user)
    session.addMetaData("purpose", "test")
    session.createProducer(scene.named("@.q")).send(scene.message("first", 1, True, _AMQ_GROUP_ID="group"))
    scene.consume("@.q", 1, session)
    (consumer,) = scene.rows("listConsumers", "queue")
    (listed,) = json.loads(scene.given("queue.@.q", "listConsumersAsJSON"))
    ids = {CONNECTION: listed["connectionID"], SESSION: consumer["session"], CONSUMER: consumer["id"], REMOTE: consumer["remoteAddress"]}
    text = json.dumps(words)
    for word, value in ids.items():
        text = text.replace(word, value)
    reply = scene.call(*json.loads(text))
    if words[1].startswith("close") and reply.value is True:
        wait_until(lambda: scene.read("queue.@.q", "consumerCount").value == 0, what="the consumer is closed")
    answer = outcome(Reply(reply.succeeded, only_second(reply.value, ids)))
    for attribute in ("consumerCount", "groupCount", "messageCount"):
        answer |= outcome(scene.read("queue.@.q", attribute), attribute)
    return answer


def only_second(value: Any, ids: dict[str, str]) -> Any:
    """Leaves the requesting connection out of a list, and names ids by their words."""
    words = {ids[word]: word for word in (CONNECTION, SESSION, REMOTE)}
    if isinstance(value, list):
        return [words[it] for it in value if it in words]
    if isinstance(value, str) and value.startswith("["):
        def is_second(row: dict[str, Any]) -> bool:
            return words.get(row.get("connectionID", "")) == CONNECTION or words.get(row.get("sessionID", "")) == SESSION
        return json.dumps([row for row in json.loads(value) if is_second(row)])
    return value


def transaction(operation: str, is_known: bool, scene: Scene) -> Answer:
    """A prepared branch has taken `first` from `@.q` and sent `second` to it."""
    scene.queue("@.q")
    scene.send("@.q", scene.message("first"))
    xid_class = java_class(scene.client.run.jars, "org.apache.activemq.artemis.core.transaction.impl.XidImpl")
    xid = xid_class(b"branch", 7, f"{operation} {is_known}".encode())
    resource = java_class(scene.client.run.jars, "javax.transaction.xa.XAResource")
    session = scene.client.open_session(second_connection(scene), xa=True)
    session.start(xid, resource.TMNOFLAGS)
    consumer = session.createConsumer(scene.named("@.q"))
    consumer.receive(TIMEOUT_MS).acknowledge()
    session.createProducer(scene.named("@.q")).send(scene.message("second"))
    session.end(xid, resource.TMSUCCESS)
    session.prepare(xid)
    consumer.close()
    name = str(xid_class.toBase64String(xid))
    answer = outcome(scene.read("queue.@.q", "preparedTransactionMessageCount"), "prepared messages")
    if operation.startswith("list"):
        value = scene.given("broker", operation)
        answer |= outcome(Reply(True, [it.partition(" base64: ")[2] for it in value] if isinstance(value, list) else value))
    else:
        answer |= outcome(scene.call("broker", operation, name if is_known else "missing"))
    for listing in ("listHeuristicCommittedTransactions", "listHeuristicRolledBackTransactions"):
        answer[listing] = name in scene.given("broker", listing)
    answer["still prepared"] = scene.given("broker", "rollbackPreparedTransaction", name)
    session.forget(xid)
    return answer | scene.contents()


def cells() -> Iterator[tuple[str, Cell]]:
    yield from ((f"clients/{name}", partial(request, OTHER_USER, words)) for name, words in REQUESTS.items())
    yield "clients/sessions-of-guest", partial(request, "guest", REQUESTS["sessions"])
    for operation in ("listPreparedTransactions", "listPreparedTransactionDetailsAsJSON"):
        yield f"transactions/{operation}", partial(transaction, operation, True)
    for operation in ("commitPreparedTransaction", "rollbackPreparedTransaction"):
        yield f"transactions/{operation}", partial(transaction, operation, True)
        yield f"transactions/{operation}-missing", partial(transaction, operation, False)
