# SPDX-License-Identifier: Apache-2.0
"""The broker under test: an instance that `create` makes in a temporary folder, and that a test starts, kills and restarts.

Works with any program whose command line is Artemis's: `PROGRAM create DIR …`, then `DIR/bin/artemis run`.
"""

import base64
import ctypes
import functools
import http.client
import json
import os
import random
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple, Self

USER = PASSWORD = "a"
DEFAULT_PORTS = {"core": 61616, "amqp": 5672, "mqtt": 1883, "stomp": 61613, "hornetq": 5445}
WEB_PORT = 8161
ACTIVE = "AMQ221007"
WEB_STARTED = "AMQ241001"
DEATH_SIGNAL = 1  # prctl's PR_SET_PDEATHSIG
RESERVED: list[socket.socket] = []
# The log of each broker, with its content once the file is removed. `failure_logs` keeps them if the test fails.
LOGS: dict[Path, bytes] = {}

# A change of broker.xml: takes its text and returns the new one.
Change = Callable[[str], str]


class BrokerFailure(Exception):
    """The broker did not start, or ended when it should not have."""


class Reply(NamedTuple):
    """An HTTP response."""

    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def text(self) -> str:
        return self.body.decode()

    def json(self) -> Any:
        return json.loads(self.body)


def basic(user: str, password: str) -> str:
    """The value of an Authorization header."""
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


def ports_at(offset: int) -> list[int]:
    """All ports of an instance that is created with this offset."""
    return [port + offset for port in [*DEFAULT_PORTS.values(), WEB_PORT]]


def free_offset() -> int:
    """A port offset at which every default port can be bound."""
    for _ in range(200):
        offset = random.SystemRandom().randrange(1, 3900)
        if all(reserve(port) and can_bind(port) for port in ports_at(offset)):
            return offset
    raise BrokerFailure("no port offset is free")


def free_offsets(count: int) -> list[int]:
    """No two of them share a port, because `free_offset` reserves its ports."""
    return [free_offset() for _ in range(count)]


@functools.cache
def further_port(_offset: int, _number: int) -> int:
    """A reserved port for another acceptor of the instance at this offset."""
    return ports_at(free_offset())[0]


def reserve(port: int) -> bool:
    """Keeps suites that run side by side off this port until this process ends, also while its broker is down."""
    claim = socket.socket(socket.AF_UNIX)
    try:
        claim.bind(f"\0hind-interop-port-{port}")
    except OSError:
        claim.close()
        return False
    RESERVED.append(claim)
    return True


def can_bind(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True


def die_with_parent() -> None:
    """Runs in the child before exec: the kernel ends it when this process ends, however that happens."""
    ctypes.CDLL(None).prctl(DEATH_SIGNAL, signal.SIGKILL)


class Broker:
    """One instance; `with Broker(program) as broker` creates, starts and in the end removes it."""

    ready = ACTIVE  # what it says in its log when it has started
    keeps_all = True  # whether what was acknowledged is there after any end of the process
    host = "127.0.0.1"
    create_host = "127.0.0.1"  # what `create` writes into the acceptors

    def __init__(self, program: str | Path, create_flags: Iterable[str] = (), start_seconds: float = 60, offset: int | None = None,
                 configure: Change | None = None, in_child: Callable[[], object] | None = None, anonymous: bool = True,
                 home: Path | None = None) -> None:
        """`anonymous` admits clients without a valid password as guests. `in_child` runs in the new process before the program."""
        self.program = str(Path(program).resolve())
        self.create_flags = list(create_flags)
        self.start_seconds = start_seconds
        self.anonymous = anonymous
        self.configure = configure
        self.in_child = in_child
        self.home = home or Path(tempfile.mkdtemp(prefix="hind-interop."))
        self.instance = self.home / "instance"
        self.log = self.home / "broker.log"
        LOGS[self.log] = b""
        self.offset = free_offset() if offset is None else offset
        self.log_start = 0
        self.process: Any = None  # a `Popen` from the first launch on
        self.keep = False

    def port(self, name: str) -> int:
        return DEFAULT_PORTS[name] + self.offset

    def further_port(self, number: int) -> int:
        return further_port(self.offset, number)

    @property
    def web_port(self) -> int:
        return WEB_PORT + self.offset

    def url(self, path: str = "") -> str:
        return f"http://{self.host}:{self.web_port}{path}"

    def wait_for_web(self) -> None:
        wait_until(lambda: WEB_STARTED in self.log_text(self.log_start), self.start_seconds, "the web server's start")

    def http(self, path: str, body: Any = None, *, method: str | None = None, headers: Mapping[str, str | None] | None = None,
             login: tuple[str, str] | None = (USER, PASSWORD), tls: ssl.SSLContext | None = None) -> Reply:
        """One request to the web server: a POST if it has a body, which is sent as JSON unless it is text or bytes.

        It has the Origin that the default jolokia-access.xml demands; a header whose value is None is left out. `tls` is an
        `ssl.SSLContext`. Redirects are not followed.
        """
        self.wait_for_web()
        sent = {"Origin": "http://localhost", "Authorization": basic(*login) if login else None}
        if body is not None and not isinstance(body, (str, bytes)):
            body, sent["Content-Type"] = json.dumps(body), "application/json"
        present = {name: value for name, value in {**sent, **(headers or {})}.items() if value is not None}
        connection: http.client.HTTPConnection
        if tls:
            connection = http.client.HTTPSConnection(self.host, self.web_port, timeout=30, context=tls)
        else:
            connection = http.client.HTTPConnection(self.host, self.web_port, timeout=30)
        try:
            connection.request(method or ("GET" if body is None else "POST"), path, body, present)
            response = connection.getresponse()
            return Reply(response.status, response.headers, response.read())
        finally:
            connection.close()

    def __enter__(self) -> Self:
        try:
            self.create()
            self.start()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, _error: object, _trace: object) -> None:
        self.end()
        if kind is not None and kind is not SystemExit:
            self.print_log()
        if self.keep:
            print(f"the instance is kept in {self.home}")
        else:
            LOGS[self.log] = self.log.read_bytes() if self.log.exists() else b""
            shutil.rmtree(self.home, ignore_errors=True)

    def snapshot(self) -> None:
        """The data folder as it lies on the disk now, copied: what a failed round leaves to look at."""
        copy = self.home / "data-before"
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(self.instance / "data", copy)

    def create(self) -> None:
        command = [self.program, "create", str(self.instance), "--silent", "--user", USER, "--password", PASSWORD]
        command += ["--allow-anonymous" if self.anonymous else "--require-login", "--host", self.create_host]
        command += ["--port-offset", str(self.offset), *self.create_flags]
        made = subprocess.run(self.on_host(command), capture_output=True, text=True, timeout=max(60, self.start_seconds), check=False)
        if made.returncode != 0:
            raise BrokerFailure(f"create ended with {made.returncode}: {made.stdout}{made.stderr}")
        if self.configure:
            xml = self.instance / "etc" / "broker.xml"
            xml.write_text(self.configure(xml.read_text(encoding="utf-8")), encoding="utf-8")

    def on_host(self, words: list[str]) -> list[str]:
        """The command that runs these words on the broker's host."""
        return words

    def before_program(self) -> None:
        die_with_parent()
        if self.in_child:
            self.in_child()

    def start(self) -> float:
        """Starts the instance and returns when it says that it is active; the answer is the seconds that took."""
        began = time.monotonic()
        written = self.launch()
        while time.monotonic() - began < self.start_seconds:
            if self.process.poll() is not None:
                raise BrokerFailure(f"the broker ended with status {self.process.returncode} while it started")
            # A broker that is ready at another line is passive, so its ports may be closed.
            if self.ready in self.log_text(written) and (self.ready != ACTIVE or self.accepts()):
                return time.monotonic() - began
            time.sleep(0.005)
        raise BrokerFailure(f"the broker was not active after {self.start_seconds} s")

    def launch(self) -> int:
        """Starts the instance and returns at once; the answer is where its log goes on."""
        written = self.log_start = self.log.stat().st_size if self.log.exists() else 0
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                self.on_host([str(self.instance / "bin" / "artemis"), "run"]),
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, cwd=self.home,
                start_new_session=True, preexec_fn=self.before_program)
        return written

    def accepts(self, name: str = "stomp") -> bool:
        try:
            socket.create_connection((self.host, self.port(name)), timeout=1).close()
        except OSError:
            return False
        return True

    def log_text(self, start: int = 0) -> str:
        with self.log.open("rb") as log:
            log.seek(start)
            return log.read().decode("utf-8", "replace")

    def kill9(self) -> None:
        """SIGKILL, to the whole group: nothing of the broker gets to say goodbye."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait(30)

    def stop(self, seconds: float = 30) -> int:
        """SIGTERM; the answer is the exit status."""
        self.process.send_signal(signal.SIGTERM)
        return int(self.process.wait(seconds))

    def end(self) -> None:
        if self.runs():
            self.kill9()

    def runs(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def assert_alive(self) -> None:
        if not self.runs():
            raise BrokerFailure(f"the broker ended with status {self.process.returncode}")

    def memory_kib(self, field: str = "VmRSS") -> int:
        """Resident memory now (`VmRSS`) or at its highest (`VmHWM`) of the broker and its children, in KiB."""
        total = 0
        for process in [self.process.pid, *children(self.process.pid)]:
            status = Path(f"/proc/{process}/status").read_text(encoding="ascii", errors="replace")
            total += int(re.findall(rf"^{field}:\s+(\d+) kB", status, re.MULTILINE)[0])
        return total

    def reset_peak(self) -> bool:
        """Makes `VmHWM` start again from what is resident now; the answer says whether the kernel allowed it."""
        try:
            Path(f"/proc/{self.process.pid}/clear_refs").write_text("5", encoding="ascii")
        except OSError:
            return False
        return True

    def print_log(self, lines: int = 80) -> None:
        print(f"--- last lines of the broker ({self.log}):")
        if self.log.exists():
            print("\n".join(self.log_text().splitlines()[-lines:]))
        print("---", flush=True)


def children(pid: int) -> list[int]:
    try:
        listed = Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii")
    except OSError:
        return []
    return [int(child) for child in listed.split()]


def address_setting(match: str, **values: object) -> Change:
    """A change of broker.xml: what applies to addresses that match; `_` in a name is written `-`."""
    inside = "".join(f"<{name}>{value}</{name}>" for name, value in dashed(values))
    setting = f'<address-setting match="{match}">{inside}</address-setting>'
    return lambda xml: xml.replace("<address-settings>", f"<address-settings>\n{setting}", 1)


def core_settings(**values: object) -> Change:
    """A change of broker.xml: settings of the broker itself; `_` in a name is written `-`."""
    def change(xml: str) -> str:
        for name, value in dashed(values):
            xml = re.sub(rf"<{name}>[^<]*</{name}>", "", xml)
            xml = xml.replace("<acceptors>", f"<{name}>{value}</{name}>\n<acceptors>", 1)
        return xml
    return change


def acceptor_parameters(name: str, **values: object) -> Change:
    """A change of broker.xml: parameters at the end of an acceptor's URL."""
    more = "".join(f";{parameter}={value}" for parameter, value in values.items())
    return lambda xml: re.sub(rf'(<acceptor name="{name}">[^<]*)', rf"\g<1>{more}", xml)


def changes(*all_changes: Change) -> Change:
    """Several changes of broker.xml, one after the other."""
    def change(xml: str) -> str:
        for one in all_changes:
            xml = one(xml)
        return xml
    return change


def dashed(values: Mapping[str, object]) -> list[tuple[str, object]]:
    return [(name.replace("_", "-"), value) for name, value in values.items()]


class Standby(Broker):
    """The backup of a replicated pair: it has started when it has everything."""

    ready = "AMQ221024"


def limit_time(seconds: float) -> None:
    """Ends this process as failed after `seconds`; the broker ends with it."""
    def give_up() -> None:
        import faulthandler
        print(f"FAILED: not done after {seconds} s; where the threads stand:", flush=True)
        faulthandler.dump_traceback(all_threads=True)
        os._exit(1)
    timer = threading.Timer(seconds, give_up)
    timer.daemon = True
    timer.start()
    # Ended from outside, the suite leaves through its `with` blocks.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))


def wait_until[T](condition: Callable[[], T | None], seconds: float = 10, what: str = "the condition", pause: float = 0.005) -> T:
    """Waits for `condition()` to be true and returns its value."""
    end = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"{what} did not come true within {seconds} s")
        time.sleep(pause)
