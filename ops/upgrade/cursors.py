"""Cursors that the old release hands out under load. The new one must continue them, in every region."""

from .assertions import expect, expect_items
from .couch_load import DATABASE
from .region import Region

TABLE = "multi-register"
ITEMS = f"/v1/tables/{TABLE}/items"


class Cursors:
    def __init__(self, region: Region) -> None:
        first_page = region.call("GET", f"{ITEMS}?limit=1")
        self.first_key = first_page["items"][0]["key"]
        self.scan_cursor = first_page["next"]
        self.feed_position = first_page["position"]
        self.copy = region.items(TABLE)

        changes = region.call("GET", f"{DATABASE}/_changes")
        self.couch_sequence = changes["last_seq"]
        self.couch_copy = {row["id"]: row["changes"][0]["rev"] for row in changes["results"]}

    def check(self, region: Region) -> None:
        items = region.items(TABLE)
        rest = [item["key"] for item in region.scan(ITEMS, self.scan_cursor)]
        expect(f"the rest of the scan at {region.name}", rest, [key for key in items if key > self.first_key])

        expect_items(f"the copy that follows the feed at {region.name}", self.follow_feed(region), items)

        copy = dict(self.couch_copy)
        for row in region.call("GET", f"{DATABASE}/_changes?since={self.couch_sequence}")["results"]:
            copy[row["id"]] = row["changes"][0]["rev"]
        winners = {row["id"]: row["value"]["rev"] for row in region.call("GET", f"{DATABASE}/_all_docs")["rows"]}
        expect_items(f"the copy that follows _changes at {region.name}", copy, winners)

    def follow_feed(self, region: Region) -> dict[str, object]:
        copy = dict(self.copy)
        position = self.feed_position
        while True:
            page = region.call("GET", f"/v1/changes?table={TABLE}&limit=1000&since={position}")
            for entry in page["changes"]:
                if entry.get("deleted"):
                    copy.pop(entry["key"], None)
                else:
                    copy[entry["key"]] = entry["value"]
            if not page.get("more"):
                return copy
            position = page["next"]
