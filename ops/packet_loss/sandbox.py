"""Calls a function in a new process that has its own network, mounts and process ids.

Nothing needs cleaning up, even after a SIGKILL. The process ends with its parent, and the kernel then ends all
that it has started, and frees its namespaces and its files. A user other than root gets a user namespace too.
"""

import importlib
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Callable
from typing import Any

from upgrade.assertions import Failure

# In a sandbox this is an empty file system in memory. `ip netns` keeps its names there too.
FOLDER = pathlib.Path("/run")
# A failure shows this many lines of each log, because the logs end with the sandbox.
LOG_LINES = 15


class Sandbox:
    def __init__(self, function: Callable[..., object], *arguments: object) -> None:
        """Starts the call. Its arguments and its result travel as JSON.

        Only the main thread may do this, because the process ends with the thread that started it.
        """
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        unshare = ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]
        python = [sys.executable, "-B", "-m", __name__, function.__module__, function.__name__, json.dumps(arguments)]
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *unshare, *python],
            cwd=pathlib.Path(__file__).parents[1],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def result(self) -> Any:
        """Waits for the function's result, or raises `Failure`."""
        output, errors = self.process.communicate()
        if self.process.returncode != 0:
            raise Failure(errors.strip() or f"the sandbox ended with status {self.process.returncode}")
        return json.loads(output)


def last_log_lines() -> list[str]:
    lines = []
    for log in sorted(FOLDER.glob("*.log")):
        lines.append(f"--- the end of {log.name}")
        lines += log.read_text().splitlines()[-LOG_LINES:]
    return lines


def call_inside(module: str, function: str, arguments: str) -> None:
    if os.getpid() != 1:
        sys.exit("This module runs only in the namespaces that ops/packet-loss-check makes.")
    subprocess.run(["mount", "--no-mtab", "-t", "tmpfs", "tmpfs", FOLDER], check=True)
    try:
        result = getattr(importlib.import_module(module), function)(*json.loads(arguments))
    except Failure as failure:
        sys.exit("\n".join([str(failure), *last_log_lines()]))
    print(json.dumps(result))


if __name__ == "__main__":
    call_inside(*sys.argv[1:])
