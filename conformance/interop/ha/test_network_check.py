# SPDX-License-Identifier: Apache-2.0
"""The network check of a URL, in an environment with a proxy."""

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from support.broker import core_settings, free_offset, ports_at


class RedirectToHttps(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(301)
        self.send_header("Location", f"https://127.0.0.1:{self.server.server_port}/")
        self.send_header("Content-Length", "0")
        self.end_headers()


def test_a_dead_proxy_and_a_redirect_to_https_do_not_keep_the_broker_down(start_broker, monkeypatch):
    unused_port = ports_at(free_offset())[0]
    for name in ["ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY"]:
        monkeypatch.setenv(name, f"http://127.0.0.1:{unused_port}")
    for name in ["NO_PROXY", "no_proxy"]:
        monkeypatch.delenv(name, raising=False)
    with ThreadingHTTPServer(("127.0.0.1", 0), RedirectToHttps) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            broker = start_broker(configure=core_settings(network_check_URL_list=f"http://127.0.0.1:{server.server_port}/"))
            log = broker.log_text()
        finally:
            server.shutdown()
    assert "panicked" not in log and "AMQ201001" not in log, log
