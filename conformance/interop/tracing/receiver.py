# SPDX-License-Identifier: Apache-2.0
"""An OTLP/HTTP receiver that decodes with OpenTelemetry's own protobuf types, and a broker that exports to it."""

import gzip
import shlex
import ssl
import threading
from collections.abc import Mapping
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple, Self

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from support.broker import Broker, wait_until


class Span(NamedTuple):
    name: str
    trace: str
    id: str
    parent: str
    attributes: dict[str, Any]
    resource: dict[str, Any]
    decoded: Any


def attributes(owner: Any) -> dict[str, Any]:
    return {it.key: getattr(it.value, it.value.WhichOneof("value")) for it in owner.attributes}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Receiver

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.requests.append((self.path, {name.lower(): value for name, value in self.headers.items()}))
        self.server.answers.wait()
        status = self.server.refusals.pop(0) if self.server.refusals else 200
        if status == 200:
            self.server.take(gzip.decompress(body) if self.headers["Content-Encoding"] == "gzip" else body)
        self.send_response(status)
        self.send_header("Retry-After", "0")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: Any, **__: Any) -> None:
        pass


class Receiver(ThreadingHTTPServer):
    """It answers with the statuses in `refusals` first, and not at all while `answers` is clear."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https://localhost' if tls else 'http://127.0.0.1'}:{self.server_port}"
        self.spans: list[Span] = []
        self.requests: list[tuple[str, dict[str, str]]] = []
        self.refusals: list[int] = []
        self.answers = threading.Event()
        self.answers.set()

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=[0.01], daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.answers.set()
        self.shutdown()
        self.server_close()

    def take(self, body: bytes) -> None:
        request = ExportTraceServiceRequest.FromString(body)
        for source in request.resource_spans:
            self.spans += [Span(it.name, it.trace_id.hex(), it.span_id.hex(), it.parent_span_id.hex(), attributes(it),
                                attributes(source.resource), it) for scope in source.scope_spans for it in scope.spans]

    def trace(self, trace: str, count: int) -> list[Span]:
        """Waits for this many spans of a trace, and returns all in the order of their starts."""
        def found() -> list[Span]:
            return sorted((it for it in self.spans if it.trace == trace), key=lambda it: int(it.decoded.start_time_unix_nano))

        try:
            wait_until(lambda: len(found()) >= count, 30, f"{count} spans of the trace {trace}", pause=0.02)
        except AssertionError as error:
            raise AssertionError(f"{error}; found {[it.name for it in found()]}") from None
        return found()

    def span(self, trace: str, wanted: Mapping[str, object]) -> Span:
        """Waits for a span of a trace with these attributes."""
        def found() -> Span | None:
            return next((it for it in self.spans if it.trace == trace and wanted.items() <= it.attributes.items()), None)

        return wait_until(found, 30, f"a span with {wanted}", pause=0.02)


def export_to(receiver: Receiver, broker: Broker, variables: Mapping[str, object]) -> None:
    """Adds the variables, which are named without `OTEL_`, to the profile of a broker that has been created."""
    every = {"EXPORTER_OTLP_ENDPOINT": receiver.url, "BSP_SCHEDULE_DELAY": 20, **variables}
    with (broker.instance / "etc" / "artemis.profile").open("a", encoding="utf-8") as profile:
        profile.writelines(f"\nexport OTEL_{name}={shlex.quote(str(value))}\n" for name, value in every.items())


class Tracing(Broker):
    """A broker that exports to a receiver."""

    def __init__(self, *arguments: Any, receiver: Receiver, variables: Mapping[str, object] | None = None, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.receiver, self.variables = receiver, variables or {}

    def create(self) -> None:
        super().create()
        export_to(self.receiver, self, self.variables)
