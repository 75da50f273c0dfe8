"""The client turns each method into one REST call."""

import copy
import dataclasses
import json
import logging
import os
import ssl
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Self, Unpack, cast, get_args
from urllib.parse import quote, urlencode

from ._attempt import Call, Sender, table_path
from ._cluster import PAUSE_S_MAX, Cluster
from ._errors import Refused, TomboloError, is_transient
from ._region import Region, trusting
from ._session import Session
from ._shapes import (
    BatchResult,
    Change,
    Changes,
    Definition,
    Index,
    Item,
    ItemWriteOptions,
    OnSessionLoss,
    Page,
    QueryOptions,
    ReadOptions,
    ScanOptions,
    Table,
    Write,
    WriteOptions,
    Written,
)

FOLLOW_WAIT_MS = 5000
# The time for which a region waits by default until all others have confirmed a definition.
DEFINITION_WAIT_S = 5.0


class Client:
    """A session with a cluster. Threads may share it, and a forked process may go on using it.

    `regions` lists the URLs of API listeners, the nearest first. `token` is a token or a JWT, or a function that
    returns the current one. `ca` is the PEM file of a private authority, or a whole TLS context. An attempt may be
    silent for `timeout_s` beyond the waits that it asks for. A call starts no further round after `retry_s`.

    `on_session_loss` says what happens when only unreachable regions have changes of the session. With "refuse" one
    call fails, and the session goes on without them. With "continue" none fails. With "wait" the session keeps them.

    `idempotency_ttl_s` asks the regions to keep each idempotency key only that long, which saves their disks. The
    client then repeats a write for at most half of that time, also through `OutcomeUnknown.repeat`.
    """

    def __init__(
        self,
        regions: str | Sequence[str],
        *,
        token: str | Callable[[], str] | None = None,
        ca: str | os.PathLike[str] | ssl.SSLContext | None = None,
        session: str = "",
        timeout_s: float = 10.0,
        retry_s: float = 10.0,
        on_session_loss: OnSessionLoss = "refuse",
        idempotency_ttl_s: int | None = None,
    ) -> None:
        urls = [regions] if isinstance(regions, str) else regions
        if not urls:
            raise ValueError("A client needs at least one region")
        if on_session_loss not in get_args(OnSessionLoss):
            raise ValueError('on_session_loss must be "refuse", "wait" or "continue"')
        if idempotency_ttl_s is not None and (type(idempotency_ttl_s) is not int or idempotency_ttl_s < 1):
            raise ValueError("idempotency_ttl_s must be a whole number of seconds, at least 1")
        tls = ca if ca is None or isinstance(ca, ssl.SSLContext) else trusting(ca)
        sender = Sender(token, timeout_s)
        listeners = [Region(url, tls) for url in urls]
        self._cluster = Cluster(listeners, sender, Session(session), retry_s, on_session_loss, idempotency_ttl_s)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        for region in self._cluster.regions:
            region.close()

    @property
    def session(self) -> str:
        """The session as text. A client that starts with it sees all that this one has written and read."""
        return str(self._cluster.session)

    def with_session(self, session: str = "") -> Self:
        """Returns a client with a session of its own, which shares this one's connections."""
        other = copy.copy(self)
        other._cluster = dataclasses.replace(self._cluster, session=Session(session))
        return other

    def tables(self, **options: Unpack[ReadOptions]) -> list[Table]:
        """Lists the tables."""
        return cast("list[Table]", self._read("/v1/tables", options)["tables"])

    def table(self, name: str, **options: Unpack[ReadOptions]) -> Table:
        """Returns a table's definition."""
        return cast("Table", self._read(table_path(name), options))

    def define_table(self, name: str, definition: Definition) -> Table:
        """Defines a table. Repeating a definition changes nothing. It succeeds once a majority has agreed."""
        return cast("Table", self._change_table("PUT", name, definition))

    def alter_table(self, name: str, changes: Definition) -> Table:
        """Changes a table's strategy, read level, custom resolver, indexes or default lifetime."""
        return cast("Table", self._change_table("PATCH", name, changes))

    def drop_table(self, name: str) -> None:
        """Drops a table and its items."""
        self._change_table("DELETE", name, None)

    def indexes(self, table: str) -> list[Index]:
        """Lists a table's indexes, with their progress in the region that answers."""
        return cast("list[Index]", self._read(table_path(table, "indexes"), {})["indexes"])

    def get(self, table: str, key: str, **options: Unpack[ReadOptions]) -> Item | None:
        """Returns an item, or None if it does not exist."""
        try:
            return cast("Item", self._read(table_path(table, "item"), {**options, "key": key}))
        except Refused as error:
            if error.code == "no_such_item":
                return None
            raise

    def get_many(self, keys: Iterable[tuple[str, str]], **options: Unpack[ReadOptions]) -> list[Item | None]:
        """Returns the item of each pair of table and key, all from one view."""
        body = _json({"reads": [{"table": table, "key": key} for table, key in keys]})
        return cast("list[Item | None]", self._read("/v1/reads", options, body)["items"])

    def put(self, table: str, key: str, value: Any, **options: Unpack[ItemWriteOptions]) -> Written:
        """Writes a whole value. `{"floor": 0, "value": 100}` creates a bounded counter."""
        return cast("Written", self._write_item("PUT", table, key, _json(value), options))

    def patch(
        self, table: str, key: str, operations: Mapping[str, Any], **options: Unpack[ItemWriteOptions]
    ) -> Written:
        """Applies operations of the table's type, such as `{"increment": {"/views": 1}}`."""
        return cast("Written", self._write_item("PATCH", table, key, _json(operations), options))

    def merge(self, table: str, key: str, fields: Mapping[str, Any], **options: Unpack[ItemWriteOptions]) -> Written:
        """Sets the given fields of a document, and keeps the others. None removes a field."""
        return self.patch(table, key, {"merge": fields}, **options)

    def delete(self, table: str, key: str, **options: Unpack[ItemWriteOptions]) -> None:
        """Deletes an item, if it exists."""
        self._write_item("DELETE", table, key, None, options)

    def transact(self, writes: Iterable[Write], **options: Unpack[WriteOptions]) -> list[Written]:
        """Applies all writes or none. A refusal names the entry in `index`."""
        return cast("list[Written]", self._write_many("/v1/transactions", writes, options))

    def batch(self, writes: Iterable[Write], **options: Unpack[WriteOptions]) -> list[BatchResult]:
        """Applies each write alone. A failed entry raises nothing: check the `status` of each result."""
        return cast("list[BatchResult]", self._write_many("/v1/batch", writes, options))

    def scan_page(self, table: str, **options: Unpack[ScanOptions]) -> Page:
        """Returns one page of a table, in the order of its keys."""
        return cast("Page", self._read(table_path(table, "items"), options))

    def scan(self, table: str, **options: Unpack[ScanOptions]) -> Iterator[Item]:
        """Yields the items of all pages."""
        return _items(self.scan_page, (table,), options)

    def query_page(self, table: str, index: str, **options: Unpack[QueryOptions]) -> Page:
        """Returns one page of an index."""
        # Each value travels as JSON, so that the string "7" does not become the number 7.
        query: dict[str, Any] = {**options}
        if not isinstance(query.setdefault("equal", []), list | tuple):
            raise TypeError("equal must be a list, with one value for each leading field")
        query["equal"] = [_json(value) for value in query["equal"]]
        query |= {name: _json(query[name]) for name in ("from_", "to") if query.get(name) is not None}
        return cast("Page", self._read(table_path(table, "indexes", index), query))

    def query(self, table: str, index: str, **options: Unpack[QueryOptions]) -> Iterator[Item]:
        """Yields the items of all pages of an index."""
        return _items(self.query_page, (table, index), options)

    def changes(
        self,
        since: str,
        *,
        table: str | None = None,
        prefix: str | None = None,
        limit: int | None = None,
        wait_ms: int | None = None,
        latest: bool | None = None,
    ) -> Changes:
        """Returns one page of the feed after a position. `changes("now")["next"]` is the present position.

        With `latest`, the page has one entry for each item, as it always has for a text.
        """
        query = {"since": since, "table": table, "prefix": prefix, "limit": limit, "wait_ms": wait_ms, "latest": latest}
        return cast("Changes", self._read("/v1/changes", query))

    def follow(
        self, since: str, *, table: str | None = None, prefix: str | None = None, latest: bool | None = None
    ) -> Iterator[Change]:
        """Yields the changes after a position for ever, through outages and from any region.

        An entry may repeat, and none is missed. "now" means the time of the first iteration.
        """
        while True:
            # "now" must become a position before any wait, or a repetition would skip changes.
            wait_ms = None if since == "now" else FOLLOW_WAIT_MS
            query = {"since": since, "table": table, "prefix": prefix, "wait_ms": wait_ms, "latest": latest}
            try:
                # The feed does not end for a lost session, so it leaves the report to another call.
                page = self._cluster.call(Call("GET", _target("/v1/changes", query), waits_s=_waits_s(query)))
            except TomboloError as error:
                if not is_transient(error):
                    raise
                logging.getLogger("tombolo").warning("The change feed is interrupted: %s", error)
                time.sleep(PAUSE_S_MAX)
                continue
            yield from page["changes"]
            since = page["next"]

    def _read(self, path: str, query: Mapping[str, Any], body: bytes | None = None) -> Any:
        method, headers = ("POST", {"Content-Type": "application/json"}) if body else ("GET", {})
        call = Call(method, _target(path, query), headers, body, _waits_s(query), reports_loss=_needs_session(query))
        return self._cluster.call(call)

    def _change_table(self, method: str, name: str, definition: Definition | None) -> Any:
        headers = {"Idempotency-Key": uuid.uuid4().hex}
        call = Call(method, table_path(name), headers, waits_s=DEFINITION_WAIT_S, is_write=True, repeats_anywhere=True)
        if definition is not None:
            call = dataclasses.replace(
                call,
                headers=headers | {"Content-Type": "application/json"},
                body=_json(definition),
                defines=name,
                alters_strategy=method == "PATCH" and "strategy" in definition,
            )
        return self._cluster.call(call)

    def _write_item(self, method: str, table: str, key: str, body: bytes | None, options: ItemWriteOptions) -> Any:
        return self._write(method, table_path(table, "item"), body, {**options, "key": key}, [table])

    def _write_many(self, path: str, writes: Iterable[Write], options: WriteOptions) -> Any:
        entries = list(writes)
        tables = [entry["table"] for entry in entries]
        return self._write("POST", path, _json({"writes": entries}), options, tables, "results")

    def _write(
        self,
        method: str,
        path: str,
        body: bytes | None,
        options: Mapping[str, Any],
        tables: Iterable[str],
        member: str | None = None,
    ) -> Any:
        query = dict(options)
        if "if_match" in query and not query["if_match"]:
            raise ValueError("if_match must be a version or '*'")
        version = query.pop("if_match", None)
        headers = {
            "Content-Type": "application/json" if body else None,
            "Idempotency-Key": query.pop("idempotency_key", uuid.uuid4().hex),
            "If-Match": version if version in (None, "*") else f'"{version}"',
            "If-None-Match": query.pop("if_none_match", None),
            "Prefer": "return=minimal" if query.pop("minimal", False) else None,
        }
        repeats_anywhere = query.pop("repeat_anywhere", False)
        call = Call(
            method,
            _target(path, query),
            {name: value for name, value in headers.items() if value is not None},
            body,
            _waits_s(query),
            is_write=True,
            tables=frozenset(tables),
            repeats_anywhere=repeats_anywhere,
            member=member,
            reports_loss=_needs_session(query),
        )
        return self._cluster.call(call)


def _items(read_page: Callable[..., Page], names: tuple[str, ...], options: Mapping[str, Any]) -> Iterator[Item]:
    while True:
        page = read_page(*names, **options)
        yield from page["items"]
        if page["next"] is None:
            return
        options = {**options, "cursor": page["next"]}


def _json(value: Any) -> bytes:
    return json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()


def _target(path: str, query: Mapping[str, Any]) -> str:
    pairs = [
        (name.removesuffix("_"), str(value).lower() if isinstance(value, bool) else value)
        for name, value in query.items()
        if value is not None
    ]
    return f"{path}?{urlencode(pairs, doseq=True, quote_via=quote)}".removesuffix("?")


def _needs_session(query: Mapping[str, Any]) -> bool:
    return query.get("consistency") not in ("eventual", "bounded", "quorum")


def _waits_s(query: Mapping[str, Any]) -> float:
    return sum(query.get(name) or 0 for name in ("wait_ms", "timeout_ms")) / 1000
