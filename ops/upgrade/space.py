"""A space that the old release creates on two regions, and the load in it.

The third region is the space's witness, so the space survives the loss of a home. It is also an outsider, which
relays its client's calls. It is upgraded second, so both releases relay to members whose releases differ.
"""

import collections
from typing import Any

from . import tables
from .assertions import expect, expect_items, until
from .region import Region
from .rest_load import add_part

NAME = "eu"
PREFIX = f"/spaces/{NAME}"
MEMBERS = ["a", "c"]
OUTSIDER = "b"
HOME = tables.home_strategy("c")
TABLES: dict[str, dict[str, object]] = {
    # `default` has tables with these names too, and must not get their items.
    "multi-register": {"type": "register"},
    "multi-counter": {"type": "counter"},
    "home-counter": {"type": "counter", "strategy": HOME},
}
HOME_TABLES = [f"{PREFIX}/v1/tables/home-counter"]


def members(regions: list[Region]) -> list[Region]:
    return [region for region in regions if region.name in MEMBERS]


def create(regions: list[Region]) -> None:
    regions[0].admin("PUT", f"/v1/spaces/{NAME}", {"regions": MEMBERS, "witness": OUTSIDER})

    def inactive() -> object:
        lists = [region.admin("GET", "/v1/spaces")["spaces"] for region in regions]
        states = [listed["state"] for spaces in lists for listed in spaces if listed["name"] == NAME]
        return None if states == ["active"] * len(regions) else lists

    until("every region lists the space as active", inactive)
    for table, definition in TABLES.items():
        regions[0].call("PUT", f"{PREFIX}/v1/tables/{table}", definition)


class SpaceWriter:
    """Writes through one region, and keeps its part of what each table must hold.

    An outsider of 0.4.0 may relay a repetition to the other member, which would apply it again.
    So each register is written once, and the outsider's writer increments only at a home.
    """

    def __init__(self, name: str, region: Region) -> None:
        self.name = name
        self.region = region
        self.writes = 0
        self.expected: dict[str, dict[str, Any]] = collections.defaultdict(dict)
        # The path of each increment, by its idempotency key.
        self.increments: dict[str, str] = {}

    def write_round(self, nth: int) -> None:
        item = f"{self.name}-in-space-{nth}"
        self.region.call("PUT", f"{PREFIX}/v1/tables/multi-register/items/{item}", nth, key=self.next_key())
        self.expected["multi-register"][item] = nth
        self.increment("home-counter")
        if self.region.name in MEMBERS:
            self.increment("multi-counter")

    def next_key(self) -> str:
        self.writes += 1
        return f"{self.name}-{self.writes}"

    def increment(self, table: str) -> None:
        path = f"{PREFIX}/v1/tables/{table}/items/shared"
        key = self.next_key()
        self.region.call("PATCH", path, {"increment": 1}, key=key)
        self.increments[key] = path
        self.expected[table]["shared"] = self.expected[table].get("shared", 0) + 1

    def repeat_increments(self) -> None:
        for key, path in self.increments.items():
            self.region.call("PATCH", path, {"increment": 1}, key=key)


def check(region: Region, writers: list[SpaceWriter]) -> None:
    role = region.admin("GET", f"/v1/spaces/{NAME}")["here"]["role"]
    expect(f"the role of {region.name} in the space", role, "member" if region.name in MEMBERS else "witness")
    expected: dict[str, dict[str, Any]] = {}
    for writer in writers:
        add_part(expected, writer.expected)
    for table in TABLES:
        expect_items(f"{table} in the space at {region.name}", region.items(table, PREFIX), expected[table])
