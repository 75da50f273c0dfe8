"""A throwaway cluster for tests, under any runner. It needs the `tombolo` binary.

`tombolo test-cluster` owns the regions and their directory. It removes both when this process ends in any way.
"""

import json
import os
import subprocess
import threading
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal, Self

from . import AsyncClient, Client

__all__ = ["Cluster", "ClusterError", "Region", "start_cluster"]

WRONG_USAGE = 2


class ClusterError(Exception):
    """The cluster did not start, or could not do what a test asked."""


@dataclass(frozen=True)
class Region:
    """The addresses of a region. `pid` is None after `stop` and `kill`."""

    name: str
    url: str
    admin_url: str
    redis_url: str
    pid: int | None


class _Supervisor:
    """Runs `tombolo test-cluster`, which answers each line with a line."""

    def __init__(self, binary: str) -> None:
        self._binary = binary
        self._lock = threading.Lock()
        self._unanswered = 0
        try:
            # In a session of its own, it survives a kill of the runner's process group, and cleans up.
            self._process = subprocess.Popen(
                [binary, "test-cluster"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
            )
        except OSError as error:
            remedy = "put tombolo in the PATH, or name it in TOMBOLO_BIN"
            raise ClusterError(f'Cannot run "{binary}" ({error.strerror}); {remedy}') from None
        assert self._process.stdin and self._process.stdout
        self._commands = self._process.stdin
        self._answers = self._process.stdout

    def ask(self, command: Mapping[str, object]) -> Any:
        with self._lock:
            if self._commands.closed:
                raise ClusterError("The cluster is closed")
            # The exit code tells why the pipe is broken.
            with suppress(BrokenPipeError):
                self._commands.write(json.dumps(command).encode() + b"\n")
                self._commands.flush()
            self._unanswered += 1
            # A runner's time limit may have interrupted an earlier call, whose answer comes first.
            while self._unanswered:
                line = self._answers.readline()
                self._unanswered -= 1
        if not line:
            if self._process.wait() == WRONG_USAGE:
                raise ClusterError(f'"{self._binary}" lacks the command test-cluster; upgrade it')
            raise ClusterError(f"The cluster has ended ({self._process.returncode})")
        answer = json.loads(line)
        if "error" in answer:
            raise ClusterError(answer["error"])
        return answer

    def close(self) -> None:
        # Closing the pipe is not enough, because a forked process may hold it too.
        self._process.terminate()
        self._process.wait()
        self._answers.close()
        with suppress(BrokenPipeError):
            self._commands.close()


class Cluster:
    """A running cluster, from `start_cluster`. It executes its calls one after the other.

    `token` is an administrator's, and `ca` the PEM file of the CA, if the options ask for them. `directory` holds each
    region's data, REGION.toml and REGION.log.
    """

    def __init__(self, supervisor: _Supervisor, description: Mapping[str, Any]) -> None:
        self._supervisor = supervisor
        self._resources = ExitStack()
        self._resources.callback(supervisor.close)
        self.regions = [Region(**region) for region in description["regions"]]
        self.urls = [region.url for region in self.regions]
        self.directory = Path(description["directory"])
        self.token: str | None = description["token"]
        self.ca: str | None = description["ca"]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def region(self, name: str) -> Region:
        """Returns the region of that name."""
        for region in self.regions:
            if region.name == name:
                return region
        raise ClusterError(f'the cluster has no region "{name}"')

    def client(self, region: str | None = None, **options: Any) -> Client:
        """Returns a new client of one region, or of all. It is an administrator, unless `options` has a token."""
        return self._resources.enter_context(Client(**self._access(region) | options))

    def async_client(self, region: str | None = None, **options: Any) -> AsyncClient:
        """Returns such a client for asyncio. Close it in its event loop, with `async with`."""
        return AsyncClient(**self._access(region) | options)

    def sign_jwt(self, claims: Mapping[str, object]) -> str:
        """Returns a JWT that the regions accept. `iss`, `aud` and `exp` have defaults."""
        return str(self._supervisor.ask({"sign_jwt": dict(claims)})["jwt"])

    def put_space(self, name: str, goal: Mapping[str, object]) -> None:
        """Creates or changes a space, such as `{"regions": ["eu-west"]}`, and waits until it is active."""
        self._execute(put_spaces={name: dict(goal)})

    def cut(self, region: str, peer: str | None = None) -> None:
        """Cuts the link between two regions, or all links of one. Clients still reach both."""
        self._execute(cut=[region] if peer is None else [region, peer])

    def heal(self, region: str | None = None, peer: str | None = None) -> None:
        """Heals one link, those of one region, or all, and waits until they are up."""
        self._execute(heal=[end for end in (region, peer) if end is not None])

    def stop(self, region: str) -> None:
        """Shuts a region down in order."""
        self._execute(stop=region)

    def kill(self, region: str) -> None:
        """Ends a region as a crash does."""
        self._execute(kill=region)

    def restart(self, region: str) -> None:
        """Starts a region again, with its data and ports. A running one is stopped first."""
        self._execute(restart=region)

    def converged(self, timeout_s: float = 30.0) -> None:
        """Waits until all running regions have the same data and access tokens."""
        self._execute(converged={"timeout_ms": round(1000 * timeout_s)})

    def close(self) -> None:
        """Ends the regions, and deletes their data."""
        self._resources.close()

    def _access(self, region: str | None) -> dict[str, Any]:
        return {"regions": self.urls if region is None else self.region(region).url, "token": self.token, "ca": self.ca}

    def _execute(self, **command: object) -> None:
        self.regions = [Region(**region) for region in self._supervisor.ask(command)["regions"]]


def start_cluster(
    *,
    regions: Sequence[str] | None = None,
    spaces: Mapping[str, Mapping[str, object]] | None = None,
    settings: str = "",
    tokens: bool = False,
    tls: bool = False,
    wan: Literal["none", "real"] = "none",
    ports: str | None = None,
    binary: str | os.PathLike[str] | None = None,
) -> Cluster:
    """Starts a cluster on free ports, and waits until its regions are linked.

    `regions` takes names that `tombolo demo --list` shows; the default is us-east, eu-west and ap-southeast. `settings`
    is TOML for every region. `tokens` requires access tokens or JWTs over plain HTTP, and `tls` over TLS. With
    `wan="real"`, the links have the latency between the real places. `spaces` has the goals of `put_space`.

    `ports` defaults to TOMBOLO_TEST_PORTS, or "10000-19999". `binary` defaults to TOMBOLO_BIN, or `tombolo`.
    """
    options = {"regions": regions, "settings": settings, "tokens": tokens, "tls": tls, "wan": wan, "ports": ports}
    supervisor = _Supervisor(os.fspath(binary or os.environ.get("TOMBOLO_BIN") or "tombolo"))
    try:
        return Cluster(supervisor, supervisor.ask({**options, "spaces": spaces} if spaces else options))
    except BaseException:
        supervisor.close()
        raise
