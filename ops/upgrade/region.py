"""One region: its process, and calls to it that outlast its restarts."""

import dataclasses
import http.client
import json
import os
import pathlib
import signal
import subprocess
from typing import Any

from . import resp
from .assertions import TIMEOUT_S, Failure, until

NAMES = ["a", "b", "c"]
# The offsets of a region's ports. Each further region adds 10.
API = 1
ADMIN = 2
REPLICATION = 3
REDIS = 4

Binary = str | pathlib.Path


@dataclasses.dataclass
class Site:
    """What the regions of one run share."""

    base_port: int
    data: pathlib.Path
    logs: pathlib.Path
    # Without a database, the regions are on files.
    database_url: str | None

    def port(self, region: str, listener: int) -> int:
        return self.base_port + 10 * NAMES.index(region) + listener


@dataclasses.dataclass
class Answer:
    status: int
    body: Any

    def is_temporary(self) -> bool:
        # A bounded counter's shares can be in a region that is down.
        is_short = self.status == 409 and self.body.get("code") == "allowance_exhausted"
        return is_short or self.status in (503, 504)


def settings(name: str, site: Site) -> str:
    members = ",".join(f"{peer}=127.0.0.1:{site.port(peer, REPLICATION)}" for peer in NAMES)
    lines = [
        f'region.name = "{name}"',
        f"region.data_dir = {json.dumps(str(site.data / name))}",
        f'listen.api = "127.0.0.1:{site.port(name, API)}"',
        f'listen.admin = "127.0.0.1:{site.port(name, ADMIN)}"',
        f'listen.replication = "127.0.0.1:{site.port(name, REPLICATION)}"',
        f'listen.redis = "127.0.0.1:{site.port(name, REDIS)}"',
        'cluster.id = "upgrade-check"',
        f'cluster.regions = "{members}"',
        # The old release must leave items in the state file too, and not only in the journal.
        "overlay.seal_bytes = 262144",
    ]
    if site.database_url:
        lines.append(f'storage.url = "{site.database_url}"')
        lines.append("storage.single_copy = true")
        # A busy machine must not end the lease.
        lines.append("storage.lease_ms = 5000")
    return "\n".join(lines) + "\n"


class Region:
    def __init__(self, name: str, site: Site) -> None:
        self.name = name
        self.site = site
        self.process: subprocess.Popen[bytes] | None = None
        self.log = site.logs / f"{name}.log"
        self.settings = site.data / f"{name}.toml"
        self.settings.write_text(settings(name, site))

    def port(self, listener: int) -> int:
        return self.site.port(self.name, listener)

    def start(self, binary: Binary) -> None:
        variables = {k: v for k, v in os.environ.items() if not k.startswith(("TOMBOLO__", "OTEL_"))}
        command: list[Binary] = [binary, "serve", "--end-with-parent", "--config", self.settings]
        with self.log.open("a") as log:
            self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, env=variables)

    def wait_ready(self) -> None:
        assert self.process and self.process.stdout
        # The line proves that this process holds the ports, before any request is sent to them.
        if not self.process.stdout.readline():
            raise Failure(f"{self.name} did not start: {self.log.read_text().splitlines()[-1:]}")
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

    def send(self, listener: int, method: str, path: str, body: object, headers: dict[str, str]) -> Answer:
        """Sends bytes as they are, and any other body as JSON. No answer counts as 503."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port(listener), timeout=30)
        try:
            sent = body if body is None or isinstance(body, bytes) else json.dumps(body)
            connection.request(method, path, sent, {"Content-Type": "application/json", **headers})
            response = connection.getresponse()
            text = response.read()
            is_json = text and "json" in response.getheader("Content-Type", "")
            return Answer(response.status, json.loads(text) if is_json else text)
        except (OSError, http.client.HTTPException) as error:
            return Answer(503, repr(error))
        finally:
            connection.close()

    def call(
        self,
        method: str,
        path: str,
        body: object = None,
        *,
        key: str | None = None,
        headers: dict[str, str] | None = None,
        listener: int = API,
        refusal: str | None = None,
    ) -> Any:
        """Repeats a request while it fails temporarily, and returns the answer's body.

        `key` is the idempotency key. The request must succeed, or get the error code `refusal` if that is given.
        """
        what = f"{method} {path} at {self.name}"
        all_headers = dict(headers or {})
        if key:
            all_headers["Idempotency-Key"] = key
        answer = Answer(503, None)

        def attempt() -> object:
            nonlocal answer
            answer = self.send(listener, method, path, body, all_headers)
            return answer if answer.is_temporary() else None

        until(what, attempt)
        if refusal is None and answer.status >= 300:
            raise Failure(f"{what}: {answer.status} {answer.body}")
        if refusal is not None and (answer.status < 300 or answer.body["code"] != refusal):
            raise Failure(f"{what} was not refused with {refusal}: {answer.status} {answer.body}")
        return answer.body

    def admin(self, method: str, path: str, body: object = None) -> Any:
        return self.call(method, path, body, listener=ADMIN)

    def redis(self, database: int, *command: str | int) -> Any:
        """Repeats a command while it fails temporarily, so it must be harmless to apply twice."""
        what = f"{command} in database {database} at {self.name}"
        reply = None

        def attempt() -> object:
            nonlocal reply
            try:
                reply = resp.send(self.port(REDIS), database, command)
            except OSError as error:
                return repr(error)
            except resp.ErrorReply as error:
                if not str(error).startswith(("TRYAGAIN", "UNCONFIRMED", "LOADING")):
                    raise Failure(f"{what}: {error}") from error
                return str(error)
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

    def items(self, table: str) -> dict[str, Any]:
        """Returns each key's value. Sets are sorted, and siblings are `{"siblings": [value, …]}`."""
        values: dict[str, Any] = {}
        for item in self.scan(f"/v1/tables/{table}/items"):
            if "siblings" in item:
                values[item["key"]] = {"siblings": sorted(sibling["value"] for sibling in item["siblings"])}
            elif isinstance(item["value"], list):
                values[item["key"]] = sorted(item["value"])
            else:
                values[item["key"]] = item["value"]
        return values


def wait_for_equal_digests(regions: list[Region]) -> None:
    def differing() -> object:
        digests = [region.admin("GET", "/v1/digests") for region in regions]
        states = [(digest["version_vector"], digest["digest"]) for digest in digests]
        return None if states.count(states[0]) == len(states) else states

    until("the digests are equal", differing)
