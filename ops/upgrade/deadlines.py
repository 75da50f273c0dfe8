"""Deadlines that the old release sets. They must stay as they are, and hide their items once they pass."""

from .assertions import expect_items, until
from .region import Region
from .tables import DAY_MS

TABLE = "kept-deadlines"
ITEMS = f"/v1/tables/{TABLE}/items"
# This one passes while the check runs.
SHORT_MS = 15_000


class Deadlines:
    def __init__(self, region: Region) -> None:
        region.call("PUT", f"/v1/tables/{TABLE}", {"type": "register", "ttl_ms": DAY_MS})
        region.call("PUT", f"{ITEMS}/expired?ttl_ms=1", 1)
        region.call("PUT", f"{ITEMS}/short?ttl_ms={SHORT_MS}", 1)
        region.call("PUT", f"{ITEMS}/never?ttl_ms=none", 1)
        self.expected = {
            "never": "no deadline",
            "default": region.call("PUT", f"{ITEMS}/default", 1)["expires_at"],
            "own": region.call("PUT", f"{ITEMS}/own?ttl_ms={2 * DAY_MS}", 1)["expires_at"],
        }

    def check(self, region: Region) -> None:
        until(f"the short lifetime ends at {region.name}", lambda: region.items(TABLE).get("short"))
        found = {item["key"]: item.get("expires_at", "no deadline") for item in region.scan(ITEMS)}
        expect_items(f"the deadlines at {region.name}", found, self.expected)
