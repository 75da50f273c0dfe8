"""Concurrent writes under each resolver. The old release stores them, and the new one settles some.

One region is cut off, and both sides write the item `k` of each table. Until the end nothing else writes there,
so every answer about these tables must stay as it was, with its versions, times and ids.
"""

import dataclasses
from typing import Any

from .assertions import expect, expect_items, expect_unchanged
from .region import Region, wait_for_equal_digests
from .tables import FIELDS


@dataclasses.dataclass
class Case:
    definition: dict[str, object]
    # The bodies of the two PUTs.
    earlier: object
    later: object
    merged: object
    # The values in the conflict log.
    lost: list[object]
    # What both sides hold before they are cut off.
    initial: object = None


def register(resolver: str) -> dict[str, object]:
    return {"type": "register", "resolver": resolver}


CASES = {
    "kept-open": Case(register("last_write_wins"), earlier=1, later=2, merged=2, lost=[1]),
    "kept-dismissed": Case(register("last_write_wins"), earlier=1, later=2, merged=2, lost=[1]),
    "kept-first": Case(register("first_write_wins"), earlier=1, later=2, merged=1, lost=[2]),
    "kept-max": Case(register("max"), earlier=2, later=1, merged=2, lost=[1]),
    "kept-min": Case(register("min"), earlier=1, later=2, merged=1, lost=[2]),
    "kept-siblings": Case(register("siblings"), earlier=1, later=2, merged={"siblings": [1, 2]}, lost=[]),
    "kept-custom": Case({**register("custom"), "function": "total"}, earlier=1, later=2, merged=3, lost=[]),
    "kept-set": Case(
        {"type": "set", "resolver": "remove_wins"}, initial=["x"], earlier=["y"], later=["z"], merged=["y", "z"], lost=[]
    ),
    "kept-flag": Case({"type": "flag", "resolver": "disable_wins"}, earlier=False, later=True, merged=False, lost=[True]),
    "kept-document": Case(
        {"type": "document", "fields": FIELDS},
        initial={"title": "zero"},
        earlier={"title": "one", "views": 1, "tags": ["x"]},
        later={"title": "two", "views": 2, "tags": ["y"]},
        merged={"title": "two", "views": 3, "tags": ["x", "y"]},
        lost=["one"],
    ),
    "redis-2": Case({"type": "redis"}, earlier="one", later="two", merged="two", lost=["one"]),
}
COUCH_DOCUMENT = "/couch/kept-revisions/k"
COUCH_CHECKPOINT = "/couch/kept-revisions/_local/device"


def set_links(region: Region, peers: list[Region], action: str) -> None:
    for peer in peers:
        region.admin("POST", f"/v1/links/{peer.name}/{action}")


def write_concurrently(regions: list[Region]) -> None:
    *connected, cut_off = regions
    first = connected[0]
    for table, case in CASES.items():
        first.call("PUT", f"/v1/tables/{table}", case.definition)
        if case.initial is not None:
            first.call("PUT", f"/v1/tables/{table}/items/k", case.initial, key="initial")
    first.call("PUT", "/couch/kept-revisions")
    first.call("PUT", COUCH_CHECKPOINT, {"last_seq": 7})
    parent = first.call("PUT", COUCH_DOCUMENT, {"city": "Oslo"})["rev"]
    wait_for_equal_digests(regions)

    set_links(cut_off, connected, "pause")
    for table, case in CASES.items():
        first.call("PUT", f"/v1/tables/{table}/items/k", case.earlier, key="earlier")
    # The deeper branch wins.
    child = first.call("PUT", COUCH_DOCUMENT, {"_rev": parent, "city": "Bern"})["rev"]
    first.call("PUT", COUCH_DOCUMENT, {"_rev": child, "city": "Rome"})
    for table, case in CASES.items():
        cut_off.call("PUT", f"/v1/tables/{table}/items/k", case.later, key="later")
    cut_off.call("PUT", COUCH_DOCUMENT, {"_rev": parent, "city": "Lima"})
    set_links(cut_off, connected, "resume")
    wait_for_equal_digests(regions)


def conflicts_of(region: Region, table: str) -> Any:
    return region.call("GET", f"/v1/conflicts?table={table}")["conflicts"]


def lost_values(region: Region, table: str) -> list[object]:
    return [conflict["lost"].get("value") for conflict in conflicts_of(region, table)]


def read_answers(region: Region) -> dict[str, Any]:
    paths = [f"{COUCH_DOCUMENT}?conflicts=true&revs=true", COUCH_CHECKPOINT]
    for table in [*CASES, "kept-revisions"]:
        paths += [f"/v1/tables/{table}", f"/v1/tables/{table}/items/k", f"/v1/conflicts?table={table}"]
    answers = {path: region.call("GET", path) for path in paths}
    resolver = region.admin("GET", "/v1/resolvers/total")
    # The load defines another table with this function.
    del resolver["tables"]
    answers["/v1/resolvers/total"] = resolver
    return answers


class Conflicts:
    def __init__(self, regions: list[Region]) -> None:
        first = regions[0]
        write_concurrently(regions)
        for table, case in CASES.items():
            expect(f"the conflict log of {table}", lost_values(first, table), case.lost)
        expect("the conflict log of kept-revisions", lost_values(first, "kept-revisions"), [{"city": "Lima"}])
        dismissed = conflicts_of(first, "kept-dismissed")[0]["id"]
        first.call("POST", f"/v1/conflicts/{dismissed}/dismiss", key="dismiss")
        wait_for_equal_digests(regions)
        self.answers = read_answers(first)

    def check(self, region: Region) -> None:
        for table, case in CASES.items():
            expect_items(f"{table} at {region.name}", region.items(table), {"k": case.merged})
        expect_items(f"kept-revisions at {region.name}", region.items("kept-revisions"), {"k": {"city": "Rome"}})
        for path, answer in read_answers(region).items():
            expect_unchanged(f"the answer to {path} at {region.name}: ", answer, self.answers[path])

    def settle(self, regions: list[Region]) -> None:
        """Settles conflicts by the ids and versions that the old release gave them."""
        last = regions[-1]
        for table, action in {"kept-open": "restore", "kept-document": "restore", "kept-dismissed": "undo"}.items():
            conflict = self.answers[f"/v1/conflicts?table={table}"]["conflicts"][0]
            last.call("POST", f"/v1/conflicts/{conflict['id']}/{action}", key=action)
        path = "/v1/tables/kept-siblings/items/k"
        last.call("PUT", path, 3, key="settle", headers={"If-Match": f'"{self.answers[path]["version"]}"'})
        wait_for_equal_digests(regions)
        for region in regions:
            expect(f"the restored register at {region.name}", region.items("kept-open"), {"k": 1})
            expect(f"the restored field at {region.name}", region.items("kept-document")["k"]["title"], "one")
            expect(f"the settled siblings at {region.name}", region.items("kept-siblings"), {"k": 3})
            states = [conflict["state"] for conflict in conflicts_of(region, "kept-dismissed")]
            expect(f"the state of the reopened conflict at {region.name}", states, ["open"])
