"""A minimal client of RESP2, the protocol of Redis."""

import io
import socket
import ssl
from collections.abc import Sequence
from typing import Any

from .assertions import TIMEOUT_S

Command = Sequence[str | int]


class ErrorReply(Exception):
    pass


def encode(command: Command) -> bytes:
    words = [str(word).encode() for word in command]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


def read_reply(stream: io.BufferedReader) -> Any:
    line = stream.readline().decode()
    if not line.endswith("\r\n"):
        raise ConnectionError("the connection closed before the reply")
    text = line[1:-2]
    match line[0]:
        case "+":
            return text
        case ":":
            return int(text)
        case "$" | "*" if text == "-1":
            return None
        case "$":
            return stream.read(int(text) + 2)[:-2].decode()
        case "*":
            return [read_reply(stream) for _ in range(int(text))]
        case _:
            raise ErrorReply(text)


class Connection:
    def __init__(self, port: int, tls: ssl.SSLContext) -> None:
        plain = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
        self.socket = tls.wrap_socket(plain, server_hostname="127.0.0.1")
        self.stream = self.socket.makefile("rb")

    def send(self, command: Command) -> Any:
        self.socket.sendall(encode(command))
        return read_reply(self.stream)

    def close(self) -> None:
        self.stream.close()
        self.socket.close()
