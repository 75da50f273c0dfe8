"""The load through REST. Each write is repeated with its Idempotency-Key until it is acknowledged."""

import collections
import dataclasses
from typing import Any

from . import tables
from .assertions import expect, expect_items
from .region import Region


@dataclasses.dataclass
class Patch:
    """An acknowledged patch that would show if it were applied twice."""

    path: str
    body: object
    key: str
    version: str


class RestWriter:
    """Writes through one region, and keeps its part of what each table must hold.

    All writers change the items named `shared…`. Every other item has one writer, and begins with its name.
    """

    def __init__(self, name: str, region: Region) -> None:
        self.name = name
        self.region = region
        self.writes = 0
        self.expected: dict[str, dict[str, Any]] = collections.defaultdict(dict)
        self.shared_words: list[str] = []
        self.patches: list[Patch] = []

    def write_round(self, nth: int) -> None:
        for strategy in tables.STRATEGIES:
            self.write_registers(f"{strategy}-register", nth)
            self.add(f"{strategy}-counter", f"shared-{nth % 3}", 1)
            self.write_set(f"{strategy}-set", nth)
            self.put(f"{strategy}-flag", self.name, nth % 2 == 0)
            self.write_documents(f"{strategy}-document", nth)
        for table in tables.SPECIAL_REGISTERS:
            self.put(table, self.name, nth)
        for table in tables.STOCKS:
            self.add(table, "shared", 1 if nth % 3 == 2 else -2)
        self.write_texts(nth)

    def next_key(self) -> str:
        self.writes += 1
        return f"{self.name}-{self.writes}"

    def write(self, method: str, table: str, item: str, body: object = None) -> None:
        self.region.call(method, f"/v1/tables/{table}/items/{item}", body, key=self.next_key())

    def put(self, table: str, item: str, value: object) -> None:
        self.write("PUT", table, item, value)
        self.expected[table][item] = value

    def patch(self, table: str, item: str, body: object) -> None:
        path = f"/v1/tables/{table}/items/{item}"
        key = self.next_key()
        answer = self.region.call("PATCH", path, body, key=key)
        self.patches.append(Patch(path, body, key, answer["version"]))

    def add(self, table: str, item: str, amount: int) -> None:
        self.patch(table, item, {"increment": amount} if amount > 0 else {"decrement": -amount})
        self.expected[table][item] = self.expected[table].get(item, 0) + amount

    def write_registers(self, table: str, nth: int) -> None:
        self.put(table, self.name, {"round": nth})
        self.put(table, f"{self.name}-{nth}", {"round": nth})
        if nth % 3 == 2:
            self.write("DELETE", table, f"{self.name}-{nth - 2}")
            del self.expected[table][f"{self.name}-{nth - 2}"]

    def write_set(self, table: str, nth: int) -> None:
        elements = self.expected[table].setdefault(self.name, [])
        self.write("PATCH", table, self.name, {"add": [nth]})
        elements.append(nth)
        if nth % 3 == 2:
            self.write("PATCH", table, self.name, {"remove": [nth - 2]})
            elements.remove(nth - 2)

    def write_documents(self, table: str, nth: int) -> None:
        own = self.expected[table].setdefault(self.name, {"views": 0, "tags": [], "best": 0, "notes": {}})
        # `best` falls again after every seventh round, and must keep its maximum.
        body: dict[str, object] = {
            "increment": {"/views": 1},
            "add": {"/tags": [f"{nth:05}"]},
            "merge": {"best": nth % 7, "notes": {f"n{nth}": [nth]}},
        }
        own["views"] += 1
        own["tags"].append(f"{nth:05}")
        own["best"] = max(own["best"], nth % 7)
        own["notes"][f"n{nth}"] = [nth]
        if nth % 3 == 2:
            body["remove"] = {"/tags": [f"{nth - 2:05}"]}
            body["unset"] = [f"/notes/n{nth - 2}"]
            own["tags"].remove(f"{nth - 2:05}")
            del own["notes"][f"n{nth - 2}"]
        self.patch(table, self.name, body)

        self.patch(table, "shared", {"increment": {"/views": 1}, "merge": {self.name: nth}})
        self.expected[table]["shared"] = {"views": nth + 1, self.name: nth}

    def write_texts(self, nth: int) -> None:
        text = self.expected["text"].get(self.name, "")
        # Each character is one UTF-16 unit, so Python's positions are the text's.
        at = len(text) // 2
        body: dict[str, object] = {"insert": {"at": at, "text": f"é{nth} "}}
        if nth % 3 == 2:
            body["delete"] = {"at": 1, "count": 2}
            text = text[:1] + text[3:]
        self.patch("text", self.name, body)
        self.expected["text"][self.name] = f"{text[:at]}é{nth} {text[at:]}"

        word = f"{self.name}😀{nth}"
        self.patch("shared-text", "shared", {"insert": {"at": 0, "text": f"{word} "}})
        self.shared_words.insert(0, word)

    def repeat_patches(self) -> None:
        for patch in self.patches:
            answer = self.region.call("PATCH", patch.path, patch.body, key=patch.key)
            expect(f"the version of the repeated {patch.key} on {patch.path}", answer["version"], patch.version)


def add_part(total: dict[str, Any], part: dict[str, Any]) -> None:
    """Adds one writer's part. Writers share only numbers, which add up, and objects."""
    for name, value in part.items():
        if isinstance(value, dict):
            add_part(total.setdefault(name, {}), value)
        elif name in total:
            total[name] += value
        else:
            total[name] = value


def expected_tables(writers: list[RestWriter]) -> dict[str, dict[str, Any]]:
    expected = {table: {"shared": tables.STOCK_VALUE} for table in tables.STOCKS}
    for writer in writers:
        add_part(expected, writer.expected)
    return expected


def check(region: Region, writers: list[RestWriter]) -> None:
    expected = expected_tables(writers)
    for table, items in expected.items():
        expect_items(f"{table} at {region.name}", region.items(table), items)

    for strategy in tables.STRATEGIES:
        table = f"{strategy}-register"
        entries = sorted((value["round"], key) for key, value in expected[table].items())
        found = region.scan(f"/v1/tables/{table}/indexes/by_round")
        expect(f"the index of {table} at {region.name}", [(item["value"]["round"], item["key"]) for item in found], entries)

    lasting = [item["key"] for item in region.scan("/v1/tables/expiring/items") if "expires_at" not in item]
    expect(f"the list of items without a deadline at {region.name}", lasting, [])

    # The writers' words interleave in any order, but each writer's keep theirs.
    words = collections.defaultdict(list)
    for word in region.items("shared-text")["shared"].split():
        words[word.partition("😀")[0]].append(word)
    expect_items(f"the shared text at {region.name}", words, {writer.name: writer.shared_words for writer in writers})


def sell_out(region: Region, writers: list[RestWriter]) -> None:
    """One region must be able to borrow all shares of a bounded counter, and no more."""
    expected = expected_tables(writers)
    for table in tables.STOCKS:
        path = f"/v1/tables/{table}/items/shared"
        rest = expected[table]["shared"] - tables.STOCK_FLOOR
        answer = region.call("PATCH", path, {"decrement": rest}, key="sell-out")
        expect(f"{table} after its last sale", answer["value"], tables.STOCK_FLOOR)
        region.call("PATCH", path, {"decrement": 1}, refusal="below_floor")
