# SPDX-License-Identifier: Apache-2.0
"""A client of the console that logs in through its form."""

import re
import ssl
from http.cookies import SimpleCookie
from typing import Any
from urllib.parse import urlencode

from support.broker import PASSWORD, USER, Broker, Reply


class Browser:
    """Keeps cookies, and sends no Basic credentials."""

    def __init__(self, broker: Broker, tls: ssl.SSLContext | None = None) -> None:
        self.broker, self.tls = broker, tls
        self.cookies: dict[str, str] = {}

    def request(self, path: str, form: Any = None, **headers: str | None) -> Reply:
        headers = {"Cookie": "; ".join(f"{name}={value}" for name, value in self.cookies.items()), "Origin": None} | headers
        if form is not None:
            form, headers["Content-Type"] = urlencode(form), "application/x-www-form-urlencoded"
        reply = self.broker.http(path, form, headers=headers, login=None, tls=self.tls)
        for line in reply.headers.get_all("Set-Cookie", []):
            self.cookies |= {name: cookie.value for name, cookie in SimpleCookie(line).items()}
        return reply

    def token(self, path: str) -> str:
        return str(re.findall(r'name="csrf" value="(\w+)"', self.request(path).text)[0])

    def log_in(self, user: str = USER, password: str = PASSWORD, **more: str) -> Reply:
        return self.request("/console/login", {"user": user, "password": password, "csrf": self.token("/console/login"), **more})

    def is_logged_in(self) -> bool:
        return self.request("/console/").status == 200
