# SPDX-License-Identifier: Apache-2.0
"""A certificate authority, and its OCSP responder: `openssl ocsp` behind an HTTP server that listens only on loopback."""

import collections
import contextlib
import ssl
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Self

CONFIG = ("[ca]\ndefault_ca=a\n[a]\ndatabase=index\ncrlnumber=number\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\n"
          "default_days=9\ndefault_crl_days=9\nunique_subject=no\npolicy=p\n[p]\ncommonName=supplied\n")
KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


class Authority:
    """Keeps NAME.pem and NAME.key in its folder. `impostor` has the name of `authority`, and another key."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name, text in {"config": CONFIG, "index": "", "serial": "7f\n", "number": "01\n"}.items():
            (folder / name).write_text(text, encoding="utf-8")
        for name in ("authority", "impostor"):
            self.openssl("req", "-x509", *KEY, "-keyout", f"{name}.key", "-subj", "/CN=authority", "-out", f"{name}.pem")
        self.issue("delegate", "extendedKeyUsage=OCSPSigning")

    def openssl(self, *words: str, given: bytes = b"") -> bytes:
        return subprocess.run(["openssl", *words], cwd=self.folder, input=given, capture_output=True, check=True, timeout=60).stdout

    def ca(self, *words: str) -> None:
        self.openssl("ca", "-config", "config", "-cert", "authority.pem", "-keyfile", "authority.key", *words)

    def issue(self, name: str, *extensions: str, until: int | None = None) -> None:
        """Also writes the key store NAME.p12, whose password is `secret`. `until` is its expiry, in seconds since 1970."""
        end = ["-enddate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(until))] if until else []
        (self.folder / "extensions").write_text("\n".join(["subjectAltName=IP:127.0.0.1", *extensions]), encoding="utf-8")
        self.openssl("req", "-new", *KEY, "-keyout", f"{name}.key", "-subj", f"/CN={name}", "-out", "request")
        self.ca("-batch", "-notext", *end, "-in", "request", "-extfile", "extensions", "-out", f"{name}.pem")
        self.openssl("pkcs12", "-export", "-in", f"{name}.pem", "-inkey", f"{name}.key", "-passout", "pass:secret", "-out", f"{name}.p12")

    def forget(self, name: str) -> None:
        index = self.folder / "index"
        lines = index.read_text(encoding="utf-8").splitlines(keepends=True)
        index.write_text("".join(line for line in lines if not line.endswith(f"/CN={name}\n")), encoding="utf-8")

    def respond(self, request: bytes, signer: str) -> bytes:
        return self.openssl("ocsp", "-index", "index", "-CA", "authority.pem", "-rsigner", f"{signer}.pem", "-rkey", f"{signer}.key",
                            "-ndays", "1", "-reqin", "-", "-respout", "-", given=request)


class Responder:
    """The first part of a URL's path names the signer or a fault: `silent`, `huge` or `failing`. The rest is free."""

    def __init__(self, authority: Authority, certificate: str | None = None) -> None:
        """With a certificate's name, it serves HTTPS."""
        self.requests = collections.Counter[str]()
        self.ended = threading.Event()
        responder = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                request = self.rfile.read(int(self.headers["Content-Length"]))
                responder.requests[self.path] += 1
                kind = self.path.split("/")[1]
                if kind == "silent":
                    responder.ended.wait()
                    return
                body = {"huge": bytes(1 << 20), "failing": b"no"}.get(kind) or authority.respond(request, kind)
                with contextlib.suppress(OSError):
                    self.send_response(503 if kind == "failing" else 200)
                    self.send_header("Content-Length", str(len(body)))
                    self.end_headers()
                    self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.socket.listen(64)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(authority.folder / f"{certificate}.pem", authority.folder / f"{certificate}.key")
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)

    def __enter__(self) -> Self:
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.server.shutdown()
        self.server.server_close()
