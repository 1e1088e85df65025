# SPDX-License-Identifier: Apache-2.0
"""Plays the steps of one history, each up to a point of rest."""

import json
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any

from jpype import JException

from differential.generated.clients.amqp import Amqp
from differential.generated.clients.client import Client, Refused
from differential.generated.clients.jms import Core, OpenWire, condition
from differential.generated.clients.mqtt import Mqtt
from differential.generated.clients.stomp import Stomp
from differential.generated.configuration import SCAN_MS, reloaded
from differential.generated.history import SOON, History, Step, has_timer
from differential.generated.observe import Observer, Rows, deliveries
from differential.generated.watcher import Watcher
from differential.management.client import Client as Manager
from differential.part import Answer

CLIENTS: dict[str, type[Client]] = {"core": Core, "openwire": OpenWire, "amqp": Amqp, "stomp": Stomp, "mqtt": Mqtt}
# A broker does not report that it has no more work, so a step ends when nothing has changed for this long.
QUIET_SECONDS = 0.01
# Artemis deletes an unused queue at the second scan that finds it.
TIMER_SECONDS = (SOON + 3 * SCAN_MS) / 1000
DELIVERY_SECONDS = 0.2
ROUNDS_MAX = 12


def outcome(action: Callable[[], Any]) -> Any:
    try:
        result = action()
    except Refused as refusal:
        return f"refused: {refusal}"
    except JException as error:
        return f"refused: {condition(error)}"
    except TimeoutError:
        return "refused: no answer"
    except OSError:
        return "refused: disconnected"
    return "ok" if result is None else result


class Player:
    """`answers[0]` is the state before the first step, and `answers[n]` is the answer to step n."""

    manager: Manager

    def __init__(self, history: History, prefix: str, slowness: int) -> None:
        self.history, self.prefix, self.slowness = history.with_prefix(prefix), prefix, slowness
        self.entries = self.history.configuration
        self.observer = Observer(prefix, history.needs_whole_broker)
        self.consumers: dict[str, Client] = {}
        self.answers: list[Answer] = []
        self.queues: Rows = {}
        self.watcher: Watcher | None = None
        self.has_timer = has_timer(self.entries)

    def play(self, manager: Manager) -> None:
        """Observes the start or the last event, and plays up to the next event or to the end."""
        self.manager = manager
        if self.watcher is None and any(entry["do"] == "watch" for entry in self.entries):
            self.watcher = Watcher(manager, self.prefix)
        self.observe({"do": "event"}, "ok")
        for step in self.history.steps[len(self.answers) - 1:]:
            self.has_timer |= has_timer(step)
            if step["do"] == "reload":
                self.entries = reloaded(self.entries, step)
                return
            if step["do"] == "restart":
                self.close_consumers()
                self.rest()
                self.observer.counted.clear()
                return
            self.observe(step, outcome(partial(getattr(self, f"do_{step['do']}"), step)))
            if step["do"] == "browse" and step["id"] in self.consumers:
                self.consumers.pop(step["id"]).close()
        self.clean_up()

    def observe(self, step: Step, result: Any) -> None:
        answer = {"result": result} | self.rest()
        state = self.observer.state(self.manager, self.queues, step.get("id") or step["do"])
        if step["do"] == "list":
            answer |= self.observer.contents(self.manager, self.queues)
        for group in [entry["name"] for entry in self.entries if entry["do"] == "read"]:
            answer |= self.observer.read(self.manager, self.queues, group)
        if self.watcher:
            answer |= self.observer.notifications(self.watcher.receive())
        self.answers.append(self.observer.stable(answer) | state)

    def rest(self) -> Answer:
        """Receives until neither the consumers nor the queues show a change."""
        received: dict[str, list[Answer]] = defaultdict(list)
        answer: Answer = {}
        quiet_rounds, delivering = 0, self.delivering()
        # The first round, and the one after a change, come soon, so that consumers receive a message before it expires.
        pauses = [QUIET_SECONDS * self.slowness] + [TIMER_SECONDS + QUIET_SECONDS * self.slowness * 4] * self.has_timer
        for number in range(ROUNDS_MAX):
            time.sleep(pauses[quiet_rounds] if number else QUIET_SECONDS)
            has_changed = number == 0 and (bool(self.consumers) or self.slowness > 1)
            for name, consumer in list(self.consumers.items()):
                messages = outcome(consumer.receive)
                has_changed |= bool(messages)
                if isinstance(messages, str):
                    answer[f"ended|{name}"] = messages
                    self.consumers.pop(name).close()
                else:
                    received[name] += messages
            before, self.queues = self.queues, self.observer.queues(self.manager)
            quiet_rounds = 0 if has_changed or before != self.queues else quiet_rounds + 1
            if quiet_rounds == len(pauses) == 1 and self.delivering() - delivering > sum(map(len, received.values())):
                # A delivery is on its way, unless the broker has failed to convert it.
                pauses.append(DELIVERY_SECONDS * self.slowness)
            if quiet_rounds == len(pauses):
                return answer | deliveries(received)
        return {"restless": True}

    def delivering(self) -> int:
        return sum(int(queue["deliveringCount"]) for queue in self.queues.values())

    def client(self, step: Step) -> Client:
        return CLIENTS[step["by"]](self.manager.run, self.prefix, step)

    def do_send(self, step: Step) -> str | None:
        with closing(self.client(step)) as client:
            client.connect()
            return client.send()

    def do_subscribe(self, step: Step) -> None:
        client = self.client(step)
        try:
            client.connect()
            client.subscribe()
        except BaseException:
            client.close()
            raise
        self.consumers[step["id"]] = client

    do_browse = do_subscribe

    def do_settle(self, step: Step) -> str | None:
        return self.consumers[step["id"]].settle(step["how"]) if step["id"] in self.consumers else "no consumer"

    def do_close(self, step: Step) -> str | None:
        if step["id"] not in self.consumers:
            return "no consumer"
        with closing(self.consumers.pop(step["id"])) as consumer:
            consumer.leave(step.get("unsubscribe", False))
        return None

    def do_decide(self, step: Step) -> int:
        with closing(self.client(step | {"mode": "xa"})) as client:
            assert isinstance(client, Core)
            client.connect()
            return client.decide(step["how"])

    def do_create(self, step: Step) -> None:
        self.manager.session.createQueue(self.manager.api("QueueConfiguration").fromJSON(json.dumps(step["fields"])))

    def do_delete(self, step: Step) -> None:
        self.manager.session.deleteQueue(step["name"])

    def do_manage(self, step: Step) -> Any:
        parameters = [json.dumps(it) if isinstance(it, dict) else it for it in step["parameters"]]
        reply = self.manager.call(step["resource"], step["operation"], *parameters)
        if not reply.succeeded:
            raise Refused("failed")
        # A text describes the queue or address, which the state shows too.
        return None if isinstance(reply.value, str) else reply.value

    def do_list(self, _step: Step) -> None:
        """`observe` lists the messages, once the broker is at rest."""

    def close_consumers(self) -> None:
        if self.watcher:
            self.watcher.close()
            self.watcher = None
        while self.consumers:
            self.consumers.popitem()[1].close()

    def clean_up(self) -> None:
        """Keeps the broker small, so that its lists and scans stay quick."""
        self.close_consumers()
        steps = self.history.steps
        if any("xa-prepare" in step.values() for step in steps):
            outcome(lambda: self.do_decide({"by": "core", "how": "rollback"}))
        created = [step["parameters"][0] for step in steps if step.get("operation") == "createDivert"]
        for divert in created + [entry for entry in self.history.configuration + self.entries if entry["do"] == "divert"]:
            self.manager.call("broker", "destroyDivert", divert["name"])
        if self.history.needs_whole_broker:
            self.manager.call("broker", "destroyQueue", f"{self.prefix}.events")
        for address in self.observer.addresses(self.manager):
            self.manager.call("broker", "deleteAddress", address, True)
