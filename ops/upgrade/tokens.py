"""Access tokens, which must allow and refuse the same calls in every mix of the releases.

The old release makes an operator's token, which all other calls of the check send, and revokes the first one.
It also makes restricted tokens, and so do both releases in a mixed cluster.
"""

import dataclasses
import http.client

from . import space, tables
from .assertions import TIMEOUT_S, Failure, expect, expect_items, until
from .connections import NO_TOKEN
from .region import Region, in_each
from .site import ADMIN, API

# This table has a home, so a write carries its token's permissions to a region of the other release.
GRANTED = "/v1/tables/granted"
WITHHELD = "/v1/tables/withheld"
DATABASE = 4
GRANT = {"scopes": ["read", "write"], "tables": ["granted", f"redis-{DATABASE}"], "key_prefix": "own:"}


@dataclasses.dataclass
class RestrictedToken:
    name: str
    secret: str
    # The prefix of the paths in the token's only space. That of `default` is empty.
    prefix: str


def wait_for_status(regions: list[Region], token: str, prefix: str, status: int) -> None:
    """A new token or a revocation takes a moment to reach the other regions."""
    path = f"{prefix}/v1/tables"

    def differing() -> object:
        answers = {region.name: region.connections.send(API, "GET", path, None, {}, token) for region in regions}
        return {name: answer for name, answer in answers.items() if answer.status != status} or None

    until(f"every region answers a token with {status}", differing)


class Tokens:
    def __init__(self, regions: list[Region]) -> None:
        self.regions = regions
        self.prefixes = ["", space.PREFIX]
        self.restricted: list[RestrictedToken] = []
        first = regions[0]
        self.revoked = first.site.token
        first.site.token = self.create(first, {"name": "operator", "scopes": ["administer"]}, self.prefixes)
        _, revoked_id, _ = self.revoked.split("_", 2)
        first.admin("DELETE", f"/v1/tokens/{revoked_id}")
        for prefix in self.prefixes:
            wait_for_status(regions, self.revoked, prefix, 401)

        first.call("PUT", f"/v1/tables/redis-{DATABASE}", {"type": "redis"})
        for prefix in self.prefixes:
            copies = len(space.MEMBERS if prefix else regions)
            first.call("PUT", prefix + GRANTED, {"type": "register", "strategy": tables.home_strategy("c")})
            first.call("PUT", prefix + WITHHELD, {"type": "register"})
            for key in ("own:kept", "foreign"):
                first.call("PUT", f"{prefix}{GRANTED}/items/{key}?w={copies}", key)
        self.create_in(first)

    def create(self, region: Region, request: dict[str, object], prefixes: list[str]) -> str:
        secret: str = region.admin("POST", "/v1/tokens", request)["token"]
        for prefix in prefixes:
            wait_for_status(self.regions, secret, prefix, 200)
        return secret

    def create_in(self, region: Region) -> None:
        """Makes a restricted token for each space."""
        for prefix in self.prefixes:
            name = f"token-{len(self.restricted)}-by-{region.name}"
            request: dict[str, object] = {"name": name, **GRANT}
            if prefix:
                request["spaces"] = [space.NAME]
            self.restricted.append(RestrictedToken(name, self.create(region, request, [prefix]), prefix))

    def check(self) -> None:
        in_each(self.regions, self.check_at)

    def check_at(self, region: Region) -> None:
        check_plain_text_is_refused(region)
        self.check_strangers_are_refused(region)
        for token in self.restricted:
            try:
                self.check_restricted(region, token)
            except Failure as failure:
                raise Failure(f"with {token.name}: {failure}") from failure

    def check_strangers_are_refused(self, region: Region) -> None:
        for token in (NO_TOKEN, self.revoked):
            for prefix in self.prefixes:
                region.call("GET", f"{prefix}{GRANTED}/items/own:kept", token=token, refusal="unauthenticated")
        region.call("GET", "/v1/members", listener=ADMIN, token=NO_TOKEN, refusal="unauthenticated")
        region.redis(DATABASE, "GET", "own:kept", token=NO_TOKEN, refusal="NOAUTH")

    def check_restricted(self, region: Region, token: RestrictedToken) -> None:
        granted = token.prefix + GRANTED
        region.call("PUT", f"{granted}/items/own:written", 1, token=token.secret)
        page = region.call("GET", f"{granted}/items", token=token.secret)
        # The write above may not have arrived here yet.
        seen = {item["key"]: item["value"] for item in page["items"] if item["key"] != "own:written"}
        expect_items(f"the scan of {granted} at {region.name}", seen, {"own:kept": "own:kept"})

        forbidden = [f"{granted}/items/foreign", f"{token.prefix}{WITHHELD}/items/own:written"]
        forbidden += [f"{prefix}{GRANTED}/items/own:written" for prefix in self.prefixes if prefix != token.prefix]
        for path in forbidden:
            region.call("PUT", path, 1, token=token.secret, refusal="forbidden")
        region.call("GET", "/v1/members", listener=ADMIN, token=token.secret, refusal="forbidden")
        # Only `default` has a Redis listener.
        if not token.prefix:
            region.redis(DATABASE, "SET", "own:written", 1, token=token.secret)
            region.redis(DATABASE, "SET", "foreign", 1, token=token.secret, refusal="NOPERM")


def check_plain_text_is_refused(region: Region) -> None:
    for listener in (API, ADMIN):
        connection = http.client.HTTPConnection("127.0.0.1", region.port(listener), timeout=TIMEOUT_S)
        try:
            connection.request("GET", "/livez")
            expect(f"the status without TLS at port {connection.port}", connection.getresponse().status, 400)
        finally:
            connection.close()
