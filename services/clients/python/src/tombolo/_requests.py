"""These functions turn the arguments of a method into a REST call. They send nothing."""

import json
import uuid
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

from ._attempt import Call, table_path
from ._shapes import Definition, Write

# The time for which a region waits by default until all others have confirmed a definition.
DEFINITION_WAIT_S = 5.0
ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


class Entry(NamedTuple):
    """A serialized entry of a transaction or a batch."""

    table: str
    key: str | None
    text: bytes


def read(path: str, options: Mapping[str, Any], body: bytes | None = None) -> Call:
    query = dict(options)
    if query.get("filter") is not None:
        query["filter"] = encode(query["filter"])
    if "fields" in query:
        query["field"] = query.pop("fields")
    method, headers = ("POST", {"Content-Type": "application/json"}) if body else ("GET", {})
    return Call(method, _target(path, query), headers, body, _waits_s(query), reports_loss=_needs_session(query))


def scan(table: str, options: Mapping[str, Any]) -> Call:
    return read(table_path(table, "items"), options)


def query(table: str, index: str, options: Mapping[str, Any]) -> Call:
    equal = options.get("equal", [])
    if not isinstance(equal, list | tuple):
        raise TypeError("equal must be a list, with one value for each leading field")
    # Each value travels as JSON, so that the string "7" does not become the number 7.
    bounds = {name: encode(options[name]) for name in ("from_", "to") if options.get(name) is not None}
    return read(table_path(table, "indexes", index), {**options, **bounds, "equal": [encode(value) for value in equal]})


def count(table: str, options: Mapping[str, Any]) -> Call:
    counting = {**options, "count": True, "index": None}
    if options.get("index") is not None:
        return query(table, options["index"], counting)
    if "equal" in options:
        raise TypeError("equal needs an index")
    return scan(table, counting)


def changes(since: str, options: Mapping[str, Any]) -> Call:
    call = read("/v1/changes", {**options, "since": since})
    return replace(call, requires=frozenset({"changes", "next"}), skips_queue=bool(options.get("wait_ms")))


def change_table(method: str, name: str, definition: Definition | None = None, etag: str | None = None) -> Call:
    headers = {"Idempotency-Key": uuid.uuid4().hex}
    if etag:
        headers["If-Match"] = etag
    call = Call(method, table_path(name), headers, waits_s=DEFINITION_WAIT_S, is_write=True, repeats_anywhere=True)
    if definition is None:
        return call
    return replace(
        call,
        headers=headers | {"Content-Type": "application/json"},
        body=encode(definition),
        defines=name,
        alters_strategy=method == "PATCH" and "strategy" in definition,
    )


def write_item(method: str, table: str, key: str, body: bytes | None, options: Mapping[str, Any]) -> Call:
    # The key travels in the query, because proxies rewrite paths.
    return write(method, table_path(table, "item"), body, {**options, "key": key}, [table])


def entry(write: Write) -> Entry:
    return Entry(write["table"], write.get("key"), encode(write))


def write_many(path: str, entries: Sequence[Entry], options: Mapping[str, Any]) -> Call:
    body = b'{"writes":[%b]}' % b",".join(entry.text for entry in entries)
    return write("POST", path, body, options, (entry.table for entry in entries), "results")


def write(
    method: str,
    path: str,
    body: bytes | None,
    options: Mapping[str, Any],
    tables: Iterable[str],
    member: str | None = None,
) -> Call:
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
    return Call(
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


def encode(value: Any) -> bytes:
    return ENCODER.encode(value).encode()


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
