"""Comparing and waiting. Both raise `Failure`, which says what was seen instead."""

import json
import time
from collections.abc import Callable
from typing import Any

# Only a failing run waits this long.
TIMEOUT_S = 180


class Failure(Exception):
    pass


def until(what: str, check: Callable[[], object], timeout_s: int = TIMEOUT_S) -> None:
    """Polls until `check` returns None. Anything else is what it saw instead."""
    deadline = time.monotonic() + timeout_s
    while (seen := check()) is not None:
        if time.monotonic() > deadline:
            raise Failure(f"not within {timeout_s} s: {what}: {seen}")
        time.sleep(0.1)


def as_json(value: object) -> str:
    """Values are compared as JSON, because Python takes `True` and `1.0` for 1."""
    return json.dumps(value, sort_keys=True, ensure_ascii=False)


def expect(what: str, found: object, expected: object) -> None:
    if as_json(found) != as_json(expected):
        raise Failure(f"{what} is {as_json(found)}, not {as_json(expected)}")


def expect_items(what: str, found: dict[str, Any], expected: dict[str, Any]) -> None:
    """Compares key by key, so that a failure names the item."""
    for key in sorted(found.keys() | expected.keys()):
        expect(f"{what}: {key}", found.get(key), expected.get(key))


def expect_unchanged(what: str, now: Any, before: Any) -> None:
    """Compares two answers. A later release may add members to an object."""
    if isinstance(now, dict) and isinstance(before, dict):
        for name, member in before.items():
            expect_unchanged(f"{what}/{name}", now.get(name), member)
    elif isinstance(now, list) and isinstance(before, list) and len(now) == len(before):
        for index, element in enumerate(before):
            expect_unchanged(f"{what}/{index}", now[index], element)
    else:
        expect(what, now, before)
