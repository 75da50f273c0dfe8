"""A minimal client of RESP2, the protocol of Redis."""

import io
import socket
from collections.abc import Sequence
from typing import Any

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


def send(port: int, database: int, command: Command) -> Any:
    """Sends one command on a new connection, and returns its reply."""
    with socket.create_connection(("127.0.0.1", port), timeout=30) as connection, connection.makefile("rb") as stream:
        connection.sendall(encode(["SELECT", database]))
        read_reply(stream)
        connection.sendall(encode(command))
        return read_reply(stream)
