"""A batch that exceeds one request travels in parts, one after the other, so entries on one key keep their order.

The same entries always give the same parts and keys. A batch that fits one request is sent as it is.
"""

import uuid
from collections.abc import Awaitable, Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, cast

from . import _requests
from ._cluster import Cluster
from ._errors import BatchInterrupted, OutcomeUnknown, Refused
from ._requests import Entry
from ._shapes import BatchResult, Write, WriteOptions

# Every region takes this much in one request, whatever its settings.
ENTRIES_MAX = 1000
BODY_BYTES_MAX = 4 << 20
KEY_LENGTH_MAX = 255
# The first entry needs no comma.
FRAME_BYTES = len('{"writes":[]}') - 1


@dataclass
class _Part:
    keys: list[str | None]
    send: Callable[[], Awaitable[Any]]
    results: list[BatchResult] | None = None
    may_have_applied: bool = False


async def batch(cluster: Cluster, writes: Iterable[Write], options: WriteOptions) -> list[BatchResult]:
    """Returns a result for each write, in their order."""
    key = options.get("idempotency_key", uuid.uuid4().hex)
    parts = []
    for index, entries in enumerate(_split(map(_requests.entry, writes))):
        if index > 0:
            # Other tasks run while a long batch is serialized.
            await cluster.runtime.sleep(0)
        call = _requests.write_many("/v1/batch", entries, {**options, "idempotency_key": _part_key(key, index)})
        parts.append(_Part([entry.key for entry in entries], partial(cluster.call, call)))
    if len(parts) == 1:
        return cast("list[BatchResult]", await parts[0].send())
    return await _send_rest(cluster, parts, key)


def _split(entries: Iterable[Entry]) -> Iterator[list[Entry]]:
    part: list[Entry] = []
    body_bytes = FRAME_BYTES
    for entry in entries:
        entry_bytes = len(entry.text) + 1
        if len(part) == ENTRIES_MAX or (part and body_bytes + entry_bytes > BODY_BYTES_MAX):
            yield part
            part = []
            body_bytes = FRAME_BYTES
        part.append(entry)
        body_bytes += entry_bytes
    yield part


def _part_key(key: str | None, index: int) -> str | None:
    if key is None or index == 0:
        return key
    suffix = f"~part{index + 1}"
    if len(key) + len(suffix) > KEY_LENGTH_MAX:
        raise ValueError(f'idempotency_key must leave room for "{suffix}" within {KEY_LENGTH_MAX} characters')
    return key + suffix


async def _send_rest(cluster: Cluster, parts: list[_Part], key: str | None) -> list[BatchResult]:
    """Sends the parts that have no results yet."""
    results: list[BatchResult] = []
    for part in parts:
        try:
            part.results = part.results or await _send(part)
        except Exception as error:
            if not results and not part.may_have_applied:
                raise
            if isinstance(error, Refused) and error.index is not None:
                error.index = error.problem["index"] = len(results) + error.index
            unknown = len(part.keys) if part.may_have_applied else 0
            repeat = cluster.runtime.expose(partial(_send_rest, cluster, parts, key))
            raise BatchInterrupted(error, results, unknown, key, repeat) from error
        results += part.results
    return results


async def _send(part: _Part) -> list[BatchResult]:
    try:
        return cast("list[BatchResult]", await part.send())
    except OutcomeUnknown as error:
        # A new call might go to a region that lacks the key.
        part.send = partial(_repeat, error)
        part.may_have_applied = True
        raise
    except Refused as error:
        # An entry that fits no request fails alone, like any other value that is too large.
        if error.status != 413 or len(part.keys) > 1:
            raise
        return [cast("BatchResult", {**error.problem, "key": part.keys[0]})]


async def _repeat(error: OutcomeUnknown) -> Any:
    results = error.repeat()
    return await results if isinstance(results, Awaitable) else results
