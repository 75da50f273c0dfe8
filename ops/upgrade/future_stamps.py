"""An item that the old release has stamped with a wrong clock. Later writes must replace it in every mix of releases."""

import datetime

from .assertions import Failure, until
from .region import Region
from .releases import Release
from .tables import DAY_MS

TABLE = "future-stamps"
ITEMS = f"/v1/tables/{TABLE}/items"
# From this protocol on, an item's stamp does not pass to the other items of its change.
OWN_TIME_PROTOCOL = 7


def is_in_future(item: dict[str, str]) -> bool:
    soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
    return item["written_at"] > soon.strftime("%Y-%m-%dT%H:%M:%S")


class FutureStamps:
    def __init__(self, regions: list[Region], old: Release) -> None:
        self.regions = regions
        self.writes = 0
        for region in regions:
            region.call("PUT", f"/v1/tables/{TABLE}", {"type": "register"})
        *others, region = regions
        peers = [other.name for other in others]
        # Behind a cut, no majority corrects the stamp.
        for peer in peers:
            region.admin("POST", f"/v1/links/{peer}/pause")
        for offset_ms in (DAY_MS, 0):
            region.stop()
            region.start(old, clock_offset_ms=offset_ms)
            region.wait_ready()
            region.call("PUT", f"{ITEMS}/ahead", 0)
        for peer in peers:
            region.admin("POST", f"/v1/links/{peer}/resume")
        self.wait_for_value()

    def wait_for_value(self) -> None:
        for region in self.regions:
            self.wait_for_value_in(region)

    def wait_for_value_in(self, region: Region) -> None:
        def other_value() -> object:
            items = region.items(TABLE)
            return None if items.get("ahead") == self.writes else items or "no item"

        until(f"the item from the future is replaced at {region.name}", other_value)

    def check(self, region: Region, protocol: int) -> None:
        """Writes that item and a new one in one change."""
        self.writes += 1
        keys = ["ahead", f"other-{self.writes}"]
        writes = [{"table": TABLE, "key": key, "put": self.writes} for key in keys]
        region.call("POST", "/v1/transactions", {"writes": writes}, key=keys[1])
        self.wait_for_value()
        items = [region.call("GET", f"{ITEMS}/{key}") for key in keys]
        if [is_in_future(item) for item in items] != [True, protocol < OWN_TIME_PROTOCOL]:
            raise Failure(f"{region.name} has these stamps under protocol {protocol}: {items}")
