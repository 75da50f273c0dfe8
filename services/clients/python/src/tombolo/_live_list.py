"""A live list holds the result of a query, and applies pages of the change feed to it.

It knows the order of keys, and nothing of selectors or indexes. So some pages outdate it, and the query must run
again: one that concerns an index's result, or one that leaves a gap below the limit.
"""

import math
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Literal, cast

from ._shapes import Change, Item


class LiveList:
    """The items of a query, in its order. `is_cut` says that the limit may hide further ones."""

    def __init__(self, query: Mapping[str, Any], items: list[Item], *, is_cut: bool) -> None:
        self._query = query
        self._is_cut = is_cut
        self._replace(items)

    def apply(self, changes: list[Change], now_s: float) -> Literal["current", "outdated"]:
        """Applies the entries, and drops what has expired at `now_s`. An outdated list is of no further use."""
        has_changed = self.deadline_s <= now_s
        for change in changes:
            key = change["key"]
            if change.get("deleted") or change.get("matches") is False:
                has_changed |= self._by_key.pop(key, None) is not None
            elif "index" in self._query:
                return "outdated"
            elif self._covers(key):
                # The feed shows only the length of a large Redis collection.
                if "length" in change:
                    return "outdated"
                self._by_key[key] = _item_of(change)
                has_changed = True
        if not has_changed:
            return "current"
        items = [item for item in self._by_key.values() if _deadline_s(item) > now_s]
        limit = self._query.get("limit", len(items))
        if self._is_cut and len(items) < limit:
            return "outdated"
        if "index" not in self._query:
            items.sort(key=lambda item: item["key"], reverse=self._query.get("reverse", False))
        self._is_cut |= len(items) > limit
        self._replace(items[:limit])
        return "current"

    def _replace(self, items: list[Item]) -> None:
        self.items = items
        # The earliest deadline of the items, in seconds since 1970.
        self.deadline_s = min(map(_deadline_s, items), default=math.inf)
        self._by_key = {item["key"]: item for item in items}

    def _covers(self, key: str) -> bool:
        """Returns true if the key is in the query's range, and not beyond the limit."""
        end = self._query.get("to")
        if key < self._query.get("from_", "") or (end and key >= end):
            return False
        if not self._is_cut:
            return True
        last = self.items[-1]["key"]
        return key >= last if self._query.get("reverse") else key <= last


def _deadline_s(item: Item) -> float:
    return datetime.fromisoformat(item["expires_at"]).timestamp() if "expires_at" in item else math.inf


def _item_of(change: Change) -> Item:
    """Returns an entry's item as a scan shows it."""
    item = {name: member for name, member in change.items() if name not in ("position", "table", "region")}
    item["written_at"] = item.pop("value_written_at", change["written_at"])
    item["written_in"] = item.pop("value_written_in", change["region"])
    return cast(Item, item)
