# SPDX-License-Identifier: Apache-2.0
"""A slow line on loopback. Its buffer has no limit, so TCP does not notice that it is slow."""

import queue
import socket
import threading
import time
from contextlib import suppress

PACKET = 4096


class SlowLine:
    """Forwards connections to a port, at `rate` bytes per second in each direction."""

    def __init__(self, to: int, rate: int) -> None:
        self.to, self.rate = to, rate
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self.listener.getsockname()[1]
        self.sockets: list[socket.socket] = []
        self.lock = threading.Lock()
        self.carried = 0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with suppress(OSError):
            while near := self.listener.accept()[0]:
                try:
                    far = socket.create_connection(("127.0.0.1", self.to))
                except OSError:
                    near.close()
                    continue
                with self.lock:
                    self.sockets += [near, far]
                    for source, target in [(near, far), (far, near)]:
                        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                        buffer: queue.SimpleQueue[bytes] = queue.SimpleQueue()
                        threading.Thread(target=self.fill, args=(source, buffer), daemon=True).start()
                        threading.Thread(target=self.drain, args=(buffer, target), daemon=True).start()

    def fill(self, source: socket.socket, buffer: queue.SimpleQueue[bytes]) -> None:
        with suppress(OSError):
            while packet := source.recv(PACKET):
                buffer.put(packet)
        buffer.put(b"")

    def drain(self, buffer: queue.SimpleQueue[bytes], target: socket.socket) -> None:
        free_at = 0.0
        with suppress(OSError):
            while packet := buffer.get():
                # A sleep that lasts too long is made up for.
                free_at = max(free_at, time.monotonic() - 0.05) + len(packet) / self.rate
                time.sleep(max(0, free_at - time.monotonic()))
                target.sendall(packet)
                with self.lock:
                    self.carried += len(packet)
            target.shutdown(socket.SHUT_RDWR)

    def cut(self) -> None:
        """Ends the connections, and loses what is buffered. New ones are accepted."""
        with self.lock:
            while self.sockets:
                with self.sockets.pop() as it, suppress(OSError):
                    it.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()
