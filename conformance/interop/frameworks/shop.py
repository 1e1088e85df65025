# SPDX-License-Identifier: Apache-2.0
"""Builds and runs one of the two applications, which take orders by HTTP."""

import http.client
import itertools
import shutil
import subprocess
import threading
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

from support.broker import Broker, wait_until
from support.maven import JAVA
from support.raw_stomp import RawStomp, encode
from support.servers import Server, free_port

SECONDS = 120
CUSTOMERS = 4


def build(project: str, folder: Path) -> Path:
    """Builds a copy of the project, and returns Maven's target folder."""
    copy = folder / project
    shutil.copytree(Path(__file__).parent / project, copy)
    subprocess.run(["mvn", "--quiet", "--batch-mode", "package"], cwd=copy, stdin=subprocess.DEVNULL, check=True, timeout=900)
    return copy / "target"


class Shop(Server):
    def __init__(self, jar: Path, port_property: str, properties: Mapping[str, object]) -> None:
        self.port = free_port()
        self.acknowledged: list[str] = []
        definitions = [f"-D{name}={value}" for name, value in {**properties, port_property: self.port}.items()]
        super().__init__(jar.with_suffix(".log"), [*JAVA, *definitions, "-jar", jar])

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        print(*(line for line in self.log.read_text().splitlines() if not line.startswith("\t")), sep="\n")

    def post(self, path: str) -> str:
        """Repeats the request until it succeeds, and returns the answer."""

        def attempt() -> str | None:
            assert self.process.poll() is None, "the application has ended"
            with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=10)) as connection:
                try:
                    connection.request("POST", path)
                    response = connection.getresponse()
                    return response.read().decode() if response.status == 200 else None
                except OSError:
                    return None

        return wait_until(attempt, SECONDS, f"an answer to {path}", pause=0.2)

    @contextmanager
    def ordering(self) -> Iterator[None]:
        """Places orders before, during and after the block."""
        numbers, ended = itertools.count(), threading.Event()

        def customer() -> None:
            while not ended.is_set():
                self.acknowledged.append(self.post(f"/orders/{next(numbers)}"))

        def await_orders() -> None:
            goal = len(self.acknowledged) + 300
            wait_until(lambda: len(self.acknowledged) >= goal, SECONDS, f"{goal} acknowledged orders")

        with ThreadPoolExecutor(CUSTOMERS) as threads:
            customers = [threads.submit(customer) for _ in range(CUSTOMERS)]
            try:
                await_orders()
                yield
                await_orders()
            finally:
                ended.set()
            for it in customers:
                it.result()

    def results(self, broker: Broker, queue: str) -> list[str]:
        """Waits until the queue has had every acknowledged order, and returns all its messages."""
        missing, bodies = set(self.acknowledged), []
        with RawStomp(broker.port("stomp"), SECONDS) as client:
            client.connect()
            client.send(encode("SUBSCRIBE", "id:1", f"destination:{queue}", "subscription-type:ANYCAST"))
            while missing:
                try:
                    bodies.append(client.expect("MESSAGE").body.decode())
                except TimeoutError:
                    raise AssertionError(f"{queue} lacks the orders {sorted(missing)}") from None
                missing.discard(bodies[-1])
            client.send(encode("SEND", f"destination:{queue}", "destination-type:ANYCAST", "priority:0", body=b"end"))
            return [*bodies, *iter(lambda: client.expect("MESSAGE").body.decode(), "end")]
