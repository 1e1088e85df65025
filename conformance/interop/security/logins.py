# SPDX-License-Identifier: Apache-2.0
"""Logins over STOMP, for the tests of login modules."""

import socket
import ssl
import time
from collections.abc import Callable

from support.broker import wait_until
from support.oidc import WithLogins


def answer(port: int, user: str | None, password: str | None, tls: ssl.SSLContext | None = None) -> str:
    """The broker's answer to CONNECT; empty if it closes the connection instead."""
    headers = "".join(f"{name}:{value}\n" for name, value in (("login", user), ("passcode", password)) if value is not None)
    plain = socket.create_connection(("127.0.0.1", port), timeout=30)
    with tls.wrap_socket(plain, server_hostname="localhost") if tls else plain as connection:
        received = b""
        try:
            connection.sendall(f"CONNECT\naccept-version:1.2\nhost:localhost\n{headers}\n\0".encode())
            while b"\0" not in received and (more := connection.recv(1 << 16)):
                received += more
        except ConnectionError:
            pass
        return received.decode()


def admits(port: int, user: str | None, password: str | None, tls: ssl.SSLContext | None = None) -> bool:
    return answer(port, user, password, tls).startswith("CONNECTED")


def identity(broker: WithLogins, port: int, user: str | None, password: str | None, tls: ssl.SSLContext | None = None) -> str | None:
    """`user(roles)` from the audit log, or None if the login is refused."""
    before = len(broker.audit_text())
    if not admits(port, user, password, tls):
        return None
    line = wait_until(lambda: next((it for it in broker.audit_text()[before:].splitlines(True) if "AMQ601715" in it and "\n" in it), None))
    return line.partition(" User ")[2].partition("@127.0.0.1")[0]


def timed[T](action: Callable[[], T]) -> tuple[T, float]:
    began = time.monotonic()
    return action(), time.monotonic() - began
