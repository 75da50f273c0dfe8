"""A cluster chooses the region for each attempt of a call, and repeats the call where that is safe.

A call that has had no effect may go to any region. A write that may have arrived stays with its region, which
recognizes its key. It moves only if every region would recognize the key, or if a second application is harmless.
"""

import json
import random
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any
from urllib.parse import quote

from ._errors import OutcomeUnknown, Refused, TomboloError, Unreachable, refusal
from ._region import NoAnswer, Region
from ._session import Session

PAUSE_S_MIN = 0.05
PAUSE_S_MAX = 1.0


@dataclass(frozen=True)
class Call:
    """A request, and what decides about its repetitions."""

    method: str
    target: str
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None
    # The time that the request allows the region to wait.
    waits_s: float = 0.0
    is_write: bool = False
    tables: frozenset[str] = frozenset()
    repeats_anywhere: bool = False
    # The member of the answer that the caller gets, or None for all of it.
    member: str | None = None


class Failure(Exception):
    """A failed attempt."""

    def __init__(self, error: TomboloError, *, may_have_applied: bool, retry_after_s: float = 0.0) -> None:
        super().__init__(error)
        self.error = error
        self.may_have_applied = may_have_applied
        self.retry_after_s = retry_after_s


@dataclass(frozen=True)
class Cluster:
    """The regions, credentials and session of a client."""

    regions: Sequence[Region]
    token: str | Callable[[], str] | None
    session: Session
    timeout_s: float
    retry_s: float

    def call(self, call: Call, reached: Region | None = None) -> Any:
        """Returns the answer's JSON. `reached` is a region that an earlier attempt of a write may have reached."""
        deadline = time.monotonic() + self.retry_s
        key = call.headers.get("Idempotency-Key")
        is_free = call.repeats_anywhere
        tried: set[Region] = set()
        pause_s = PAUSE_S_MIN
        region = reached if reached and not is_free else self._best()
        refused: TomboloError | None = None
        while True:
            try:
                header = self.session.header(partial(self._join, region))
                result = self._attempt(region, call, header)
                return _doubt_refusals(result) if reached and isinstance(result, list) else result
            except Failure as caught:
                failure = caught
            tried.add(region)
            # A region's answer says more than another region's silence.
            refused = failure.error if isinstance(failure.error, Refused) else refused
            if call.is_write and failure.may_have_applied:
                reached = reached or region
            if not is_transient(failure.error) or (reached and not key and not is_free):
                break
            # A rate limit is a request to wait, not a fault of the region.
            if not (isinstance(failure.error, Refused) and failure.error.status == 429):
                region.avoid()
                is_free = is_free or (reached is not None and self._have_durable_homes(call.tables))
                region = reached if reached and not is_free else self._best()
            if region in tried:
                wait_s = max(failure.retry_after_s, random.uniform(pause_s / 2, pause_s))
                if time.monotonic() + wait_s > deadline:
                    break
                time.sleep(wait_s)
                pause_s = min(2 * pause_s, PAUSE_S_MAX)
        error = refused or failure.error
        if reached:
            # A refusal of a repetition does not prove that the first attempt had no effect.
            raise OutcomeUnknown(error, reached.url, key, partial(self.call, call, reached)) from error
        raise error

    def _best(self) -> Region:
        return min(self.regions, key=Region.rank)

    def _have_durable_homes(self, tables: frozenset[str]) -> bool:
        """Returns true if a home decides each repetition, and does so through a failover."""
        for table in tables:
            try:
                strategy = self._attempt(self._best(), Call("GET", table_path(table)), "")["strategy"]
            except Failure:
                return False
            if strategy.get("acks") not in ("sync", "semi_sync"):
                return False
        return True

    def _join(self, region: Region, tokens: str) -> None:
        try:
            self._attempt(region, Call("GET", "/livez"), tokens)
        except Failure as failure:
            raise Failure(failure.error, may_have_applied=False) from failure

    def _attempt(self, region: Region, call: Call, session: str) -> Any:
        headers = dict(call.headers)
        if session:
            headers["Tombolo-Session"] = session
        if self.token:
            # A token from a file ends with a line break. `http.client` would refuse it, and quote it in the error.
            token = self.token() if callable(self.token) else self.token
            headers["Authorization"] = f"Bearer {token.strip()}"
        try:
            answer = region.send(call.method, call.target, headers, call.body, self.timeout_s + call.waits_s)
        except NoAnswer as error:
            raise Failure(Unreachable(f"{region.url}: {error}"), may_have_applied=error.was_sent) from error
        self.session.update(session, answer.headers["Tombolo-Session"])
        if answer.status == 204:
            return None
        try:
            body = json.loads(answer.body)
        except ValueError:
            body = None
        if isinstance(body, dict) and answer.status < 300:
            return body[call.member] if call.member else body
        if isinstance(body, dict) and {"status", "code", "detail", "outcome"} <= body.keys():
            if call.method == "DELETE" and body["code"] == "no_such_item":
                return None
            after = answer.headers.get("Retry-After", "")
            raise Failure(
                refusal(body),  # type: ignore[arg-type]
                may_have_applied=body["outcome"] != "not_applied",
                retry_after_s=int(after) if after.isdecimal() else 0,
            )
        # A proxy has answered. Only a 4xx says that it did not pass the request on.
        detail = f"{region.url} answered with status {answer.status} and an unexpected body"
        if 400 <= answer.status < 500:
            foreign = Refused(
                {
                    "status": answer.status,
                    "code": "http_error",
                    "detail": detail,
                    "outcome": "not_applied",
                    "retryable": False,
                }
            )
            raise Failure(foreign, may_have_applied=False)
        raise Failure(Unreachable(detail), may_have_applied=True)


def _doubt_refusals(results: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Marks the failed entries of a repeated batch, which its first attempt may have written."""
    return [{**result, "outcome": "unknown"} if "code" in result else result for result in results]


def is_transient(error: TomboloError) -> bool:
    """Returns true if a later attempt or another region may succeed."""
    return (
        not isinstance(error, Refused)
        or error.status >= 500
        or error.status in (408, 429)
        or error.code == "not_a_member"
    )


def table_path(table: str, *rest: str) -> str:
    """Returns the path of a table, or of a resource below it."""
    return "/v1/tables/" + "/".join(quote(part, safe="") for part in (table, *rest))
