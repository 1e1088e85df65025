# SPDX-License-Identifier: Apache-2.0
"""Requests to the web server whose work grows with the queues."""

import http.client
import re
import time
from collections.abc import Callable
from contextlib import closing
from urllib.parse import urlencode

from measure.subject import Subject
from measure.wire import TIMEOUT
from support.broker import PASSWORD, USER

Headers = dict[str, str]


def fetch(subject: Subject, path: str, headers: Headers) -> tuple[float, int]:
    """The seconds until the last byte, and the size of the body."""
    with closing(http.client.HTTPConnection(subject.broker.host, subject.broker.web_port, timeout=TIMEOUT)) as connection:
        began, size = time.monotonic(), 0
        connection.request("GET", path, headers=headers)
        response = connection.getresponse()
        if response.status != 200:
            raise AssertionError(f"{path} has the status {response.status}")
        while piece := response.read1(1 << 20):
            size += len(piece)
        return time.monotonic() - began, size


def session(subject: Subject) -> Headers:
    """Logs in to the console."""
    def cookies(reply: http.client.HTTPMessage) -> str:
        return "; ".join(line.split(";")[0] for line in reply.get_all("Set-Cookie", []))

    page = subject.broker.http("/console/login", login=None)
    form = urlencode({"user": USER, "password": PASSWORD, "csrf": re.findall(r'name="csrf" value="(\w+)"', page.text)[0]})
    headers = {"Cookie": cookies(page.headers), "Content-Type": "application/x-www-form-urlencoded", "Origin": None}
    return {"Cookie": cookies(subject.broker.http("/console/login", form, headers=headers, login=None).headers)}


def turn_buckets(subject: Subject) -> dict[float, int]:
    """The number of turns up to each duration in seconds, since the first call."""
    text = subject.broker.http("/metrics", login=None).text
    buckets = re.findall(r'^artemis_turn_duration_seconds_bucket\{.*le="(.*)"\} (\d+)$', text[:100_000], re.MULTILINE)
    return {float(bound): int(count) for bound, count in buckets}


def longest_turn(before: dict[float, int], after: dict[float, int]) -> float:
    """The lowest bound that all turns in between have kept."""
    added = {bound: count - before[bound] for bound, count in after.items()}
    return min(bound for bound, count in added.items() if count == max(added.values()))


# Name, title, path, headers.
REQUESTS: list[tuple[str, str, str, Callable[[Subject], Headers]]] = [
    ("web-scrape", "A scrape", "/metrics", lambda _: {}),
    ("web-scrape-gzip", "A scrape with gzip, as Prometheus asks for it", "/metrics", lambda _: {"Accept-Encoding": "gzip"}),
    ("web-list", "The console's list of queues", "/console/queues", session),
]
