"""Another program's download: one plain TCP stream between two hosts, as fast as TCP lets it run."""

import contextlib
import socket
import struct
import threading

from .network import Network, host_address

CHUNK = bytes(64 << 10)


class Download:
    def __init__(self, network: Network, server: str, client: str) -> None:
        """Connects, and transfers until `stop`."""
        self.received_bytes = 0
        self.receiver = network.hosts[client].open_socket(socket.AF_INET, socket.SOCK_STREAM)
        with network.hosts[server].open_socket(socket.AF_INET, socket.SOCK_STREAM) as listener:
            listener.bind((host_address(server), 0))
            listener.listen()
            self.receiver.connect(listener.getsockname())
            self.sender, _ = listener.accept()
        self.threads = [threading.Thread(target=work, daemon=True) for work in (self.send, self.receive)]
        for thread in self.threads:
            thread.start()

    def send(self) -> None:
        with contextlib.suppress(ConnectionError):
            while True:
                self.sender.sendall(CHUNK)

    def receive(self) -> None:
        with contextlib.suppress(ConnectionError):
            while data := self.receiver.recv(len(CHUNK)):
                self.received_bytes += len(data)

    def stop(self) -> None:
        # With a linger time of zero, closing discards the bytes that are not yet sent.
        self.sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        for end in (self.sender, self.receiver):
            # A shutdown wakes the thread. It fails if the connection has already ended.
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
        for thread in self.threads:
            thread.join()
        self.sender.close()
        self.receiver.close()
