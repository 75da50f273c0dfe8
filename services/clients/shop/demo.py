"""This module runs `tombolo demo` on free ports, with data that lasts as long as the demo."""

import os
import re
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

BINARY = os.environ.get("TOMBOLO_BIN", "tombolo")
BASE_PORTS = range(28000, 29000, 40)


@dataclass(frozen=True)
class Demo:
    """The regions of a running demo. `ca` and `token` belong to one with `--secure`."""

    urls: list[str]
    admin_urls: list[str]
    pids: list[int]
    data: str
    ca: str | None
    token: str | None


@contextmanager
def demo(*arguments: str, origins: Sequence[str] = ()) -> Iterator[Demo]:
    """Runs a demo of up to four regions, which pages of `origins` may call. Prints its errors at the end."""
    environment = os.environ | {"TOMBOLO__HTTP__CORS_ALLOW_ORIGINS": ",".join(origins)}
    with reserved_ports() as base_port, tempfile.TemporaryDirectory() as data, tempfile.TemporaryFile("a+") as log:
        command = [BINARY, "demo", "--base-port", str(base_port), "--data-dir", data, *arguments]
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=log, text=True) as process:
            try:
                said = ""
                for line in process.stdout or ():
                    if line == "ready\n":
                        break
                    said += line
                else:
                    raise RuntimeError("tombolo demo ended before it was ready")
                named = dict(re.findall(r"^(ca|token)=(.*)", said, re.MULTILINE))
                urls, admin_urls, pids = (re.findall(rf" {name}=(\S+)", said) for name in ("api", "admin", "pid"))
                yield Demo(urls, admin_urls, [int(pid) for pid in pids], data, named.get("ca"), named.get("token"))
            finally:
                process.terminate()
                process.communicate()
                log.seek(0)
                sys.stderr.writelines(line for line in log if re.search("^tombolo:|ERROR|panicked", line))


@contextmanager
def reserved_ports() -> Iterator[int]:
    """Yields a base port, and holds it so that other demos skip the ports after it. No region listens on it."""
    for base in BASE_PORTS:
        with ExitStack() as reservation:
            try:
                reservation.enter_context(socket.create_server(("127.0.0.1", base)))
                for offset in (1, 2, 3, 4, 11, 12, 13, 14, 21, 22, 23, 24, 31, 32, 33, 34):
                    socket.create_server(("127.0.0.1", base + offset)).close()
            except OSError:
                continue
            yield base
            return
    raise RuntimeError(f"No ports are free between {BASE_PORTS.start} and {BASE_PORTS.stop}")
