"""One region: its process, and calls to it that outlast its restarts."""

import concurrent.futures
import select
import signal
import subprocess
from collections.abc import Callable
from typing import Any

from . import resp
from .assertions import TIMEOUT_S, Failure, until
from .connections import Answer, Connections
from .releases import Release
from .site import ADMIN, API, Site


class Region:
    def __init__(self, name: str, site: Site) -> None:
        self.name = name
        self.site = site
        self.process: subprocess.Popen[bytes] | None = None
        self.connections = Connections(name, site)
        self.log = site.logs / f"{name}.log"

    def port(self, listener: int) -> int:
        return self.site.port(self.name, listener)

    def start(self, release: Release, clock_offset_ms: int = 0) -> None:
        settings = self.site.settings_file(self.name)
        command = [*self.site.launcher(self.name), str(release.binary), "serve", "--end-with-parent", f"--config={settings}"]
        variables = self.site.region_environment(self.name) | {"TOMBOLO__CLOCK__OFFSET_MS": str(clock_offset_ms)}
        # The connections to the former process are closed.
        self.connections = Connections(self.name, self.site)
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, env=variables)

    def has_started(self) -> bool:
        """Waits until the process prints its first line, or ends without one."""
        assert self.process and self.process.stdout
        readable, _, _ = select.select([self.process.stdout], [], [], TIMEOUT_S)
        if not readable:
            raise Failure(f"{self.name} neither started nor ended within {TIMEOUT_S} s: {self.last_log_lines()}")
        return bool(self.process.stdout.readline())

    def last_log_lines(self) -> list[str]:
        return self.log.read_text().splitlines()[-3:]

    def wait_ready(self) -> None:
        # The line proves that this process holds the ports, before any request is sent to them.
        if not self.has_started():
            raise Failure(f"{self.name} did not start: {self.last_log_lines()}")
        self.call("GET", "/readyz")

    def stop(self, how: signal.Signals = signal.SIGTERM) -> None:
        assert self.process
        self.process.send_signal(how)
        status = self.process.wait(TIMEOUT_S)
        if status != (0 if how == signal.SIGTERM else -how):
            raise Failure(f"{self.name} ended with status {status}")

    def kill(self) -> None:
        """Ends the process if it still runs."""
        if self.process:
            self.process.kill()
            self.process.wait()

    def call(
        self,
        method: str,
        path: str,
        body: object = None,
        *,
        key: str | None = None,
        headers: dict[str, str] | None = None,
        listener: int = API,
        token: str | None = None,
        refusal: str | None = None,
    ) -> Any:
        """Repeats a request while it fails temporarily, and returns the answer's body.

        `key` is the idempotency key, and `token` replaces the operator's access token.
        The request must succeed, or get the error code `refusal` if that is given.
        """
        what = f"{method} {path} at {self.name}"
        all_headers = dict(headers or {})
        if key:
            all_headers["Idempotency-Key"] = key
        sent_token = self.site.token if token is None else token
        answer = Answer(503, None)

        def attempt() -> object:
            nonlocal answer
            answer = self.connections.send(listener, method, path, body, all_headers, sent_token)
            return answer if answer.is_temporary() else None

        until(what, attempt)
        if refusal is None and answer.status >= 300:
            raise Failure(f"{what}: {answer.status} {answer.body}")
        if refusal is not None and (answer.status < 300 or answer.body["code"] != refusal):
            raise Failure(f"{what} was not refused with {refusal}: {answer.status} {answer.body}")
        return answer.body

    def admin(self, method: str, path: str, body: object = None) -> Any:
        return self.call(method, path, body, listener=ADMIN)

    def redis(self, database: int, *command: str | int, token: str | None = None, refusal: str | None = None) -> Any:
        """Repeats a command while it fails temporarily, so it must be harmless to apply twice.

        The command must succeed, or get an error that begins with `refusal` if that is given.
        """
        what = f"{command} in database {database} at {self.name}"
        sent_token = self.site.token if token is None else token
        reply = None

        def attempt() -> object:
            nonlocal reply
            try:
                reply = self.connections.send_redis(database, command, sent_token)
            except OSError as error:
                return repr(error)
            except resp.ErrorReply as error:
                if str(error).startswith(("TRYAGAIN", "UNCONFIRMED", "LOADING")):
                    return str(error)
                if refusal is not None and str(error).startswith(refusal):
                    return None
                raise Failure(f"{what}: {error}") from error
            if refusal is not None:
                raise Failure(f"{what} was not refused with {refusal}: {reply}")
            return None

        until(what, attempt)
        return reply

    def scan(self, path: str, cursor: str | None = None) -> list[dict[str, Any]]:
        """Returns the items of all pages of a scan or an index query."""
        items = []
        while True:
            page = self.call("GET", f"{path}?limit=1000" + (f"&cursor={cursor}" if cursor else ""))
            items += page["items"]
            cursor = page["next"]
            if cursor is None:
                return items

    def items(self, table: str, prefix: str = "") -> dict[str, Any]:
        """Returns each key's value. Sets are sorted, and siblings are `{"siblings": [value, …]}`.

        `prefix` is that of a space's paths.
        """
        values: dict[str, Any] = {}
        for item in self.scan(f"{prefix}/v1/tables/{table}/items"):
            if "siblings" in item:
                values[item["key"]] = {"siblings": sorted(sibling["value"] for sibling in item["siblings"])}
            elif isinstance(item["value"], list):
                values[item["key"]] = sorted(item["value"])
            else:
                values[item["key"]] = item["value"]
        return values


def in_each(regions: list[Region], action: Callable[[Region], None]) -> None:
    """Acts in all regions at once, and raises the first region's failure."""
    with concurrent.futures.ThreadPoolExecutor(len(regions)) as threads:
        list(threads.map(action, regions))


def wait_for_equal_digests(regions: list[Region], prefix: str = "") -> None:
    def differing() -> object:
        digests = [region.admin("GET", f"{prefix}/v1/digests") for region in regions]
        states = [(digest["version_vector"], digest["digest"]) for digest in digests]
        return None if states.count(states[0]) == len(states) else states

    until(f"the answers to {prefix}/v1/digests are equal", differing)
