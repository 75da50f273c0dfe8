"""A network namespace in a sandbox. The sandbox's process stays outside, and runs programs and opens sockets in it."""

import concurrent.futures
import ctypes
import os
import socket
import subprocess

from upgrade.assertions import Failure

from .sandbox import FOLDER

CLONE_NEWNET = 0x40000000


def run(*command: str, script: str = "") -> str:
    """Runs a program that must succeed, with `script` as its input, and returns its output."""
    done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(command)}: {done.stderr.strip()}")
    return done.stdout


class Namespace:
    def __init__(self, name: str) -> None:
        run("ip", "netns", "add", name)
        self.file = FOLDER / "netns" / name
        # A command that begins with these words runs in the namespace.
        self.launcher = ["nsenter", f"--net={self.file}"]

    def run(self, *command: str, script: str = "") -> str:
        return run(*self.launcher, *command, script=script)

    def ip(self, *commands: str) -> None:
        self.run("ip", "-batch", "-", script="\n".join(commands))

    def set_ipv4(self, setting: str, value: str) -> None:
        self.run("tee", f"/proc/sys/net/ipv4/{setting}", script=value)

    def open_socket(self, family: socket.AddressFamily, kind: socket.SocketKind) -> socket.socket:
        """A socket stays in the namespace of the thread that opened it, so a new thread enters this one."""

        def enter_and_open() -> socket.socket:
            with self.file.open() as file:
                # Python has `os.setns` only from 3.12 on.
                if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), CLONE_NEWNET) != 0:
                    raise Failure(f"cannot enter {self.file}: {os.strerror(ctypes.get_errno())}")
            return socket.socket(family, kind)

        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            return thread.submit(enter_and_open).result()
