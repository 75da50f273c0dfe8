"""A temporary PostgreSQL server on loopback, without standbys."""

import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator

from .assertions import TIMEOUT_S, Failure, until

# PostgreSQL refuses to run as root, so root runs it as this user.
NOBODY = 65534
INITDB_OPTIONS = ["--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync", "--username=postgres"]
# Each of the three regions opens up to 30 connections.
SERVER_OPTIONS = ["--listen_addresses=127.0.0.1", "--unix_socket_directories=", "--max_connections=150"]


def find_programs() -> pathlib.Path:
    """Returns the folder of the first installation that has a server."""
    debian = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), reverse=True)
    initdb = shutil.which("initdb", path=os.pathsep.join([*os.get_exec_path(), *map(str, debian)]))
    if initdb is None:
        raise Failure(
            "PostgreSQL's initdb is neither on the PATH nor in /usr/lib/postgresql/*/bin."
            " Install PostgreSQL, or pass --storage files"
        )
    if shutil.which("setpriv") is None:
        raise Failure("setpriv, which starts PostgreSQL, is not on the PATH. Install util-linux")
    # Only some of the programs may be linked into the PATH.
    return pathlib.Path(initdb).resolve().parent


@contextlib.contextmanager
def run_program(command: list[str], folder: str, log: pathlib.Path) -> Iterator[subprocess.Popen[bytes]]:
    """Runs one of PostgreSQL's programs. It ends with the block, or when this process is killed."""
    setpriv = ["setpriv", "--pdeathsig=QUIT"]
    if os.getuid() == 0:
        setpriv += [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
    variables = {"PATH": os.pathsep.join(os.get_exec_path()), "PGDATA": "data"}
    with log.open("a") as output:
        process = subprocess.Popen(
            setpriv + command, cwd=folder, env=variables, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        yield process
    finally:
        # SIGKILL would leak shared memory.
        process.send_signal(signal.SIGQUIT)
        process.wait()


@contextlib.contextmanager
def server(programs: pathlib.Path, port: int, log: pathlib.Path) -> Iterator[str]:
    """Yields the URL of an empty server. Afterwards only its log is left."""
    with tempfile.TemporaryDirectory(prefix="tombolo-upgrade-postgres-") as folder:
        if os.getuid() == 0:
            os.chown(folder, NOBODY, NOBODY)
        with run_program([str(programs / "initdb"), *INITDB_OPTIONS], folder, log) as initdb:
            if initdb.wait(TIMEOUT_S) != 0:
                raise Failure(f"initdb failed: {log.read_text()}")
        with run_program([str(programs / "postgres"), f"--port={port}", *SERVER_OPTIONS], folder, log) as process:
            wait_ready(process, log)
            yield f"postgres://postgres@127.0.0.1:{port}/postgres"


def wait_ready(process: subprocess.Popen[bytes], log: pathlib.Path) -> None:
    def starting() -> object:
        has_ended = process.poll() is not None
        text = log.read_text()
        if has_ended:
            raise Failure(f"PostgreSQL did not start: {text.splitlines()[-5:]}")
        # The line proves that this process holds the port.
        return None if "database system is ready to accept" in text else text.splitlines()[-1:]

    until("PostgreSQL accepts connections", starting)
