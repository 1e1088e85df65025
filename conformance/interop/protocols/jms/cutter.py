# SPDX-License-Identifier: Apache-2.0
"""A proxy between clients and a broker that cuts every connection again and again."""

import contextlib
import socket
import struct
import threading
from typing import Self

# Clients first open what they use: a call that is cut then is the application's to repeat.
BEFORE_THE_FIRST = 64 * 1024


class Cutter:
    """Passes bytes between its own `port` and the broker's. Once enough has passed, it cuts all connections every `seconds`."""

    def __init__(self, target: int, seconds: float) -> None:
        self.target = target
        self.seconds = seconds
        self.cuts = 0
        self.passed = 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.open = set[socket.socket]()
        self.lock = threading.Lock()
        self.ended = threading.Event()

    def __enter__(self) -> Self:
        for work in [self.accept, self.cut_on]:
            threading.Thread(target=work, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.listener.close()
        self.cut()

    def accept(self) -> None:
        while not self.ended.is_set():
            try:
                client, _ = self.listener.accept()
            except ConnectionError:
                continue
            except OSError:
                return
            threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        """Closes the sockets only when both pumps have ended: a pump could otherwise use a descriptor that a new connection has got."""
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.target)) as broker:
            with self.lock:
                self.open |= {client, broker}
            back = threading.Thread(target=self.pump, args=(broker, client), daemon=True)
            back.start()
            self.pump(client, broker)
            back.join()

    def pump(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                sink.sendall(data)
                self.passed += len(data)
        self.close({source, sink})

    def cut_on(self) -> None:
        while not self.ended.wait(self.seconds):
            if self.passed >= BEFORE_THE_FIRST:
                self.cuts += 1
                self.cut()

    def cut(self) -> None:
        with self.lock:
            now = set(self.open)
        self.close(now)

    def close(self, sockets: set[socket.socket]) -> None:
        with self.lock:
            sockets &= self.open
            self.open -= sockets
            for one in sockets:
                with contextlib.suppress(OSError):
                    # Without a goodbye: what is under way is lost on both sides.
                    one.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                    one.shutdown(socket.SHUT_RDWR)
