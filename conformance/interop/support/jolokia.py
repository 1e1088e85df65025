# SPDX-License-Identifier: Apache-2.0
"""Jolokia requests, and an instance of Hind or Artemis with users of several roles."""

from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

from support.broker import Broker

DOMAIN = "org.apache.activemq.artemis"
BROKER = f'{DOMAIN}:broker="b"'
BASE = "/console/jolokia"
# Each has the role of its name, and `console` to log in.
USERS = ["viewer", "orders", "scaler", "nobody"]
SEND = "sendMessage(java.util.Map,int,java.lang.String,boolean,java.lang.String,java.lang.String)"

Request = dict[str, Any]


def quoted(name: str) -> str:
    return '"' + "".join({"\n": "\\n"}.get(it, "\\" + it if it in '\\"*?' else it) for it in name) + '"'


def address(name: str, broker: str = BROKER) -> str:
    return f"{broker},component=addresses,address={quoted(name)}"


def queue(name: str, on: str | None = None, routing: str = "anycast", broker: str = BROKER) -> str:
    return f'{address(on or name, broker)},subcomponent=queues,routing-type="{routing}",queue={quoted(name)}'


def read(mbean: str, attribute: str | list[str] | None = None, **more: object) -> Request:
    return {"type": "read", "mbean": mbean, **({} if attribute is None else {"attribute": attribute}), **more}


def write(mbean: str, attribute: str, value: object) -> Request:
    return {"type": "write", "mbean": mbean, "attribute": attribute, "value": value}


def execute(mbean: str, operation: str, *arguments: object, **more: object) -> Request:
    """`String` in the signature stands for `java.lang.String`."""
    operation = operation.replace("java.lang.String", "String").replace("String", "java.lang.String")
    return {"type": "exec", "mbean": mbean, "operation": operation, "arguments": list(arguments), **more}


def url(*elements: str) -> str:
    """The path of a GET request."""
    return "".join("/" + quote(it.replace("!", "!!").replace("/", "!/"), safe="/!:=,*()") for it in elements)


class Managed(Broker):
    """A broker named `b`. `files` replaces files of etc, or deletes those that are None; `java_args` go into the profile."""

    def __init__(self, program: str, files: Mapping[str, str | bytes | None] | None = None, java_args: str = "",
                 flags: Sequence[str] = (), **options: Any) -> None:
        super().__init__(program, ["--name", "b", "--no-autotune", "--nio", *flags], anonymous=False, start_seconds=180, **options)
        self.files, self.java_args = files or {}, java_args

    def create(self) -> None:
        super().create()
        etc = self.instance / "etc"
        additions = {
            "artemis-users.properties": [f"{user} = {user}" for user in USERS],
            "artemis-roles.properties": [f"{user} = {user}" for user in USERS] + ["console = " + ",".join(USERS)],
            "artemis.profile": ["HAWTIO_ROLES='amq,console'", f'JAVA_ARGS="$JAVA_ARGS {self.java_args}"'],
        }
        for name, lines in additions.items():
            with (etc / name).open("a", encoding="utf-8") as file:
                file.write("\n" + "\n".join(lines) + "\n")
        for name, content in self.files.items():
            if content is None:
                (etc / name).unlink()
            else:
                (etc / name).write_bytes(content if isinstance(content, bytes) else content.encode())

    def send(self, request: object, user: str | None = None, **options: Any) -> Any:
        """The response to a request: the path of a GET, or the body of a POST."""
        if user:
            options["login"] = (user, user)
        return self.http(BASE + request, **options) if isinstance(request, str) else self.http(BASE, request, **options)

    def ask(self, request: object, user: str | None = None, **options: Any) -> Any:
        """The JSON answer."""
        reply = self.send(request, user, **options)
        assert reply.status == 200, reply.text
        return reply.json()

    def value(self, request: object, user: str | None = None) -> Any:
        """The result of a request that must succeed."""
        answer = self.ask(request, user)
        assert answer["status"] == 200, answer
        return answer["value"]
