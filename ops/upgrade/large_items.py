"""Large collections, which are stored in pages.

Each kind has two items. Every release writes `written`. Only the old one writes `kept`.
"""

from typing import Any

from .assertions import Failure, expect_items, until
from .region import Region, wait_for_equal_digests

DATABASE = 3
# An item of this many elements is well above the size from which items are stored in pages.
ELEMENTS = 2000
SETS = "large-sets"
DOCUMENTS = "large-documents"


def element(nth: int) -> str:
    return f"{nth:0100}"


def pairs(words: list[str]) -> dict[str, str]:
    return dict(zip(words[::2], words[1::2], strict=True))


class LargeItems:
    def __init__(self, regions: list[Region]) -> None:
        first = regions[0]
        for table, data_type in {SETS: "set", DOCUMENTS: "document", f"redis-{DATABASE}": "redis"}.items():
            first.call("PUT", f"/v1/tables/{table}", {"type": data_type})
        self.held = {"kept": range(ELEMENTS), "written": range(ELEMENTS)}
        for key, numbers in self.held.items():
            add(first, key, numbers)
        wait_for_equal_digests(regions)

    def write(self, region: Region) -> None:
        """Adds an element to each written item, and removes its oldest. Always call it with the same region."""
        held = self.held["written"]
        add(region, "written", range(held.stop, held.stop + 1))
        oldest = element(held.start)
        region.redis(DATABASE, "LREM", "list:written", 1, oldest)
        for command, kind in {"HDEL": "hash", "SREM": "set", "ZREM": "zset"}.items():
            region.redis(DATABASE, command, f"{kind}:written", oldest)
        region.call("PATCH", f"/v1/tables/{SETS}/items/written", {"remove": [oldest]})
        region.call("PATCH", f"/v1/tables/{DOCUMENTS}/items/written", {"unset": [f"/{oldest}"]})
        self.held["written"] = range(held.start + 1, held.stop + 1)

    def write_until_paged(self, regions: list[Region]) -> None:
        """Writes through the first region, until each one has written pages since its start."""

        def unpaged() -> object:
            self.write(regions[0])
            return [region.name for region in regions if pages_written(region) == 0] or None

        until("every region writes pages", unpaged)

    def check(self, region: Region) -> None:
        for key, numbers in self.held.items():
            values = {element(nth): str(nth) for nth in numbers}
            names = list(values)
            expected = {"list": names, "hash": values, "set": names, "zset": values, SETS: names, DOCUMENTS: values}
            expect_items(f"the large items {key} at {region.name}", read(region, key), expected)


def add(region: Region, key: str, numbers: range) -> None:
    values = {element(nth): str(nth) for nth in numbers}
    region.redis(DATABASE, "RPUSH", f"list:{key}", *values)
    region.redis(DATABASE, "SADD", f"set:{key}", *values)
    region.redis(DATABASE, "HSET", f"hash:{key}", *(word for pair in values.items() for word in pair))
    region.redis(DATABASE, "ZADD", f"zset:{key}", *(word for pair in values.items() for word in reversed(pair)))
    region.call("PATCH", f"/v1/tables/{SETS}/items/{key}", {"add": list(values)})
    fields = {f"/{name}": value for name, value in values.items()}
    region.call("PATCH", f"/v1/tables/{DOCUMENTS}/items/{key}", {"set": fields})


def read(region: Region, key: str) -> dict[str, Any]:
    return {
        "list": region.redis(DATABASE, "LRANGE", f"list:{key}", 0, -1),
        "hash": pairs(region.redis(DATABASE, "HGETALL", f"hash:{key}")),
        "set": sorted(region.redis(DATABASE, "SMEMBERS", f"set:{key}")),
        "zset": pairs(region.redis(DATABASE, "ZRANGE", f"zset:{key}", 0, -1, "WITHSCORES")),
        SETS: sorted(region.call("GET", f"/v1/tables/{SETS}/items/{key}")["value"]),
        DOCUMENTS: region.call("GET", f"/v1/tables/{DOCUMENTS}/items/{key}")["value"],
    }


def pages_written(region: Region) -> float:
    for line in region.admin("GET", "/metrics").decode().splitlines():
        name, _, value = line.partition(" ")
        if name == "tombolo_collection_pages_written_total":
            return float(value)
    raise Failure(f"{region.name} has no metric of written pages")
