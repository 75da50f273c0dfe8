"""These are the methods of both clients. `AsyncClient` inherits them, and `Client` runs each to its end."""

from collections.abc import AsyncGenerator, Callable, Iterable, Mapping
from functools import partial
from typing import Any, Unpack, cast
from urllib.parse import quote

from . import _requests
from ._attempt import Call, table_path
from ._batch import batch
from ._cluster import Cluster
from ._ensure import ensure_table
from ._errors import Refused
from ._feed import Feed
from ._requests import encode
from ._shapes import (
    BatchResult,
    Change,
    Changes,
    ChangesOptions,
    Conflict,
    ConflictName,
    Conflicts,
    ConflictsOptions,
    Count,
    CountOptions,
    Decision,
    Definition,
    FeedOptions,
    History,
    Index,
    Item,
    ItemWriteOptions,
    Page,
    QueryOptions,
    ReadOptions,
    ScanOptions,
    SettleOptions,
    Table,
    WatchOptions,
    Write,
    WriteOptions,
    Written,
)
from ._watch import watch

FOLLOW_WAIT_MS = 5000


class Calls:
    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    async def tables(self, **options: Unpack[ReadOptions]) -> list[Table]:
        """Lists the tables."""
        return cast("list[Table]", (await self._read("/v1/tables", options))["tables"])

    async def table(self, name: str, **options: Unpack[ReadOptions]) -> Table:
        """Returns a table's definition."""
        return cast("Table", await self._read(table_path(name), options))

    async def define_table(self, name: str, definition: Definition) -> Table:
        """Defines a table. Repeating a definition changes nothing. It succeeds once a majority has agreed."""
        call = _requests.change_table("PUT", name, definition)
        return cast("Table", await self._cluster.call(call))

    async def ensure_table(self, name: str, definition: Definition) -> Table:
        """Defines a table, or makes the safe changes that it lacks. If others remain, it then fails and names them."""
        return await ensure_table(self._cluster, name, definition)

    async def alter_table(self, name: str, changes: Definition) -> Table:
        """Adds declared fields, or changes a table's strategy, read level, custom resolver, indexes or lifetime."""
        call = _requests.change_table("PATCH", name, changes)
        return cast("Table", await self._cluster.call(call))

    async def drop_table(self, name: str) -> None:
        """Drops a table and its items."""
        await self._cluster.call(_requests.change_table("DELETE", name))

    async def indexes(self, table: str) -> list[Index]:
        """Lists a table's indexes, with their progress in the region that answers."""
        return cast("list[Index]", (await self._read(table_path(table, "indexes"), {}))["indexes"])

    async def get(self, table: str, key: str, **options: Unpack[ReadOptions]) -> Item | None:
        """Returns an item, or None if it does not exist."""
        return cast("Item | None", await self._read_item(table_path(table, "item"), key, options))

    async def get_many(self, keys: Iterable[tuple[str, str]], **options: Unpack[ReadOptions]) -> list[Item | None]:
        """Returns the item of each pair of table and key, all from one view."""
        body = encode({"reads": [{"table": table, "key": key} for table, key in keys]})
        return cast("list[Item | None]", (await self._read("/v1/reads", options, body))["items"])

    async def put(self, table: str, key: str, value: Any, **options: Unpack[ItemWriteOptions]) -> Written:
        """Writes a whole value. `{"floor": 0, "value": 100}` creates a bounded counter."""
        call = _requests.write_item("PUT", table, key, encode(value), options)
        return cast("Written", await self._cluster.call(call))

    async def patch(
        self, table: str, key: str, operations: Mapping[str, Any], **options: Unpack[ItemWriteOptions]
    ) -> Written:
        """Applies operations of the table's type, such as `{"increment": {"/views": 1}}`."""
        call = _requests.write_item("PATCH", table, key, encode(operations), options)
        return cast("Written", await self._cluster.call(call))

    async def merge(
        self, table: str, key: str, fields: Mapping[str, Any], **options: Unpack[ItemWriteOptions]
    ) -> Written:
        """Sets the given fields of a document, and keeps the others. None removes a field."""
        return await self.patch(table, key, {"merge": fields}, **options)

    async def delete(self, table: str, key: str, **options: Unpack[ItemWriteOptions]) -> None:
        """Deletes an item, if it exists."""
        await self._cluster.call(_requests.write_item("DELETE", table, key, None, options))

    async def transact(self, writes: Iterable[Write], **options: Unpack[WriteOptions]) -> list[Written]:
        """Applies all writes or none. A refusal names the entry in `index`."""
        call = _requests.write_many("/v1/transactions", [_requests.entry(write) for write in writes], options)
        return cast("list[Written]", await self._cluster.call(call))

    async def batch(self, writes: Iterable[Write], **options: Unpack[WriteOptions]) -> list[BatchResult]:
        """Applies each write alone. A failed entry raises nothing: check the `status` of each result.

        A long batch takes several requests. If it stops between them, it raises `BatchInterrupted`.
        """
        return await batch(self._cluster, writes, options)

    async def scan_page(self, table: str, **options: Unpack[ScanOptions]) -> Page:
        """Returns one page of a table, in the order of its keys."""
        return cast("Page", await self._cluster.call(_requests.scan(table, options)))

    def scan(self, table: str, **options: Unpack[ScanOptions]) -> AsyncGenerator[Item, None]:
        """Yields the items of all pages."""
        return self._list(partial(_requests.scan, table), options, "items")

    async def query_page(self, table: str, index: str, **options: Unpack[QueryOptions]) -> Page:
        """Returns one page of an index."""
        return cast("Page", await self._cluster.call(_requests.query(table, index, options)))

    def query(self, table: str, index: str, **options: Unpack[QueryOptions]) -> AsyncGenerator[Item, None]:
        """Yields the items of all pages of an index."""
        return self._list(partial(_requests.query, table, index), options, "items")

    async def count_page(self, table: str, **options: Unpack[CountOptions]) -> Count:
        """Returns the count of one page. The counts of all pages add up."""
        return cast("Count", await self._cluster.call(_requests.count(table, options)))

    async def count(self, table: str, **options: Unpack[CountOptions]) -> int:
        """Counts the items that `scan` would yield, or with `index` those of `query`."""
        count = 0
        while True:
            page = await self.count_page(table, **options)
            count += page["count"]
            if page["next"] is None:
                return count
            options["cursor"] = page["next"]

    async def changes(self, since: str, **options: Unpack[ChangesOptions]) -> Changes:
        """Returns one page of the feed after a position. The `next` of `changes("now")` is the present position."""
        return cast("Changes", await self._cluster.call(_requests.changes(since, options)))

    async def follow(self, since: str, **options: Unpack[FeedOptions]) -> AsyncGenerator[Change, None]:
        """Yields the changes after a position for ever, through outages and from any region.

        An entry may repeat, and none is missed. "now" means the time of the first iteration.
        """
        # This polls instead of streaming, so that it shares the code of every other call.
        feed = Feed(self._cluster, "change feed")
        while True:
            # "now" must become a position before any wait, or a repetition would skip changes.
            wait_ms = None if since == "now" else FOLLOW_WAIT_MS
            page = await feed.persist(_requests.changes(since, {**options, "wait_ms": wait_ms}))
            for change in page["changes"]:
                yield change
            since = page["next"]

    def watch(self, table: str, **options: Unpack[WatchOptions]) -> AsyncGenerator[list[Item], None]:
        """Yields the result of a query, and then each new one. It follows writes and expiry, from any region."""
        return watch(self._cluster, table, options)

    async def conflicts_page(self, **options: Unpack[ConflictsOptions]) -> Conflicts:
        """Returns one page of the conflicts, each with its winning and its losing write."""
        return cast("Conflicts", await self._read("/v1/conflicts", options))

    def conflicts(self, **options: Unpack[ConflictsOptions]) -> AsyncGenerator[Conflict, None]:
        """Yields the conflicts of all pages."""
        return self._list(partial(_requests.read, "/v1/conflicts"), options, "conflicts")

    async def conflict(self, conflict: ConflictName, **options: Unpack[ReadOptions]) -> Conflict | None:
        """Returns a conflict as it is now, or None if it has ended."""
        listed = self.conflicts(table=conflict["table"], key=conflict["key"], **options)
        found = [other async for other in listed if other["id"] == conflict["id"]]
        return found[0] if found else None

    async def settle(self, conflict: ConflictName, decision: Decision, **options: Unpack[SettleOptions]) -> Conflict:
        """With "restore" writes the lost value again, and with "dismiss" keeps the winner. "undo" takes either back."""
        path = "/v1/conflicts/" + "/".join(quote(part, safe="") for part in (conflict["id"], decision))
        query = {**options, "table": conflict["table"], "key": conflict["key"]}
        call = _requests.write("POST", path, None, query, [conflict["table"]])
        return cast("Conflict", await self._cluster.call(call))

    async def history(self, table: str, key: str, **options: Unpack[ReadOptions]) -> History | None:
        """Returns the writes that an item consists of, and its conflicts, or None if the region has no trace of it."""
        return cast("History | None", await self._read_item(table_path(table, "item", "history"), key, options))

    async def _read(self, path: str, options: Mapping[str, Any], body: bytes | None = None) -> Any:
        return await self._cluster.call(_requests.read(path, options, body))

    async def _read_item(self, path: str, key: str, options: ReadOptions) -> Any:
        try:
            return await self._read(path, {**options, "key": key})
        except Refused as error:
            if error.code == "no_such_item":
                return None
            raise

    async def _list(
        self, page_call: Callable[[Mapping[str, Any]], Call], options: Mapping[str, Any], member: str
    ) -> AsyncGenerator[Any, None]:
        """Yields the entries of all pages. An empty page need not be the last."""
        while True:
            page = await self._cluster.call(page_call(options))
            for entry in page[member]:
                yield entry
            if page["next"] is None:
                return
            options = {**options, "cursor": page["next"]}
