"""Sends single requests to one region, over TLS. Connections are reused, because a handshake costs more than a write."""

import collections
import dataclasses
import http.client
import json
from typing import Any

from . import resp
from .assertions import TIMEOUT_S
from .site import REDIS, Site

# A request with this access token sends none.
NO_TOKEN = ""


@dataclasses.dataclass
class Answer:
    status: int
    body: Any

    def is_temporary(self) -> bool:
        # A bounded counter's shares can be in a region that is down.
        is_short = self.status == 409 and self.body.get("code") == "allowance_exhausted"
        return is_short or self.status in (503, 504)


class Connections:
    """Any thread may send. It takes an idle connection, and puts it back unless it has failed."""

    def __init__(self, region: str, site: Site) -> None:
        self.region = region
        self.site = site
        self.idle_by_listener: dict[int, list[http.client.HTTPSConnection]] = collections.defaultdict(list)
        self.idle_by_redis_token: dict[str, list[resp.Connection]] = collections.defaultdict(list)

    def send(self, listener: int, method: str, path: str, body: object, headers: dict[str, str], token: str) -> Answer:
        """Sends bytes as they are, and any other body as JSON. No answer counts as 503."""
        all_headers = {"Content-Type": "application/json", **headers}
        if token != NO_TOKEN:
            all_headers["Authorization"] = f"Bearer {token}"
        sent = body if body is None or isinstance(body, bytes) else json.dumps(body)
        idle = self.idle_by_listener[listener]
        try:
            connection = idle.pop()
        except IndexError:
            address = self.site.address(self.region)
            port = self.site.port(self.region, listener)
            connection = http.client.HTTPSConnection(address, port, timeout=TIMEOUT_S, context=self.site.tls)
        try:
            connection.request(method, path, sent, all_headers)
            response = connection.getresponse()
            text = response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return Answer(503, repr(error))
        idle.append(connection)
        is_json = text and "json" in response.getheader("Content-Type", "")
        return Answer(response.status, json.loads(text) if is_json else text)

    def send_redis(self, database: int, command: resp.Command, token: str) -> Any:
        """Returns the reply, or raises `OSError` or `ErrorReply`."""
        idle = self.idle_by_redis_token[token]
        commands: list[resp.Command] = [["SELECT", database], command]
        try:
            connection = idle.pop()
        except IndexError:
            connection = resp.Connection(self.site.port(self.region, REDIS), self.site.tls)
            if token != NO_TOKEN:
                commands.insert(0, ["AUTH", token])
        try:
            replies = [connection.send(each) for each in commands]
        except (OSError, resp.ErrorReply):
            connection.close()
            raise
        idle.append(connection)
        return replies[-1]
