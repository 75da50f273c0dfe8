"""A failed call raises one of these errors. Only `OutcomeUnknown` means that a write may have taken effect."""

from collections.abc import Callable
from typing import Any

from ._shapes import BatchResult, Problem

SESSION_LOST: Problem = {
    "status": 503,
    "code": "stale_replica",
    "detail": "The session held changes that no reachable region has; it goes on without them",
    "outcome": "not_applied",
    "retryable": True,
    "session_lost": True,
}

REPEAT = "Call repeat() on this error, or read the item. A new call can apply the write twice."
READ_FIRST = "Read the present state before you write again. A new call can apply the write twice."


class TomboloError(Exception):
    """The base of all errors of a call. `remedy` says what to do, if that is known."""

    remedy: str | None = None


class Unreachable(TomboloError):
    """No region answered, and nothing was written."""


class Untrusted(Unreachable):
    """The regions' certificates do not match the client's authority or their URLs. A call does not wait for a cure."""


class Intercepted(Unreachable):
    """A proxy or a captive portal has refused a request of a feed."""


class Refused(TomboloError):
    """A region answered with an error. Decide by `code`, which is stable.

    `session_lost` is true if the session has given up changes, so that the next call goes on without them.
    """

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem)
        self.problem = problem
        self.status = problem["status"]
        self.code = problem["code"]
        self.remedy = problem.get("remedy")
        self.index = problem.get("index")
        self.session_lost = problem.get("session_lost", False)

    def __str__(self) -> str:
        message = f"{self.problem['detail']} ({self.code})"
        return f"{message}\nhelp: {self.remedy}" if self.remedy else message


class ConditionFailed(Refused):
    """`if_match` or `if_none_match` did not hold. In a transaction, `index` names the entry."""


class PositionExpired(Refused):
    """The region lacks the changes since the position. Scan again, and follow from the scan's position."""


class OutcomeUnknown(TomboloError):
    """A write was not confirmed, and may have taken effect.

    `repeat()` sends it again with its key, to a region where that is safe. It returns what the call would have.
    After half of the client's `idempotency_ttl_s` it sends nothing, and raises this error again.
    With `AsyncClient`, await it.
    """

    def __init__(self, cause: Exception, region: str, key: str | None, repeat: Callable[[], Any]) -> None:
        # The cause's remedy may advise a retry, because it does not know of the earlier attempt.
        self.remedy = REPEAT if key else READ_FIRST
        super().__init__(f"The write to {region} may have taken effect: {_without_help(cause)}\nhelp: {self.remedy}")
        self.cause = cause
        self.region = region
        self.idempotency_key = key
        self.repeat = repeat


class BatchInterrupted(OutcomeUnknown):
    """A batch of several requests has stopped midway. `repeat()` goes on from there, and returns all results.

    `results` belongs to the first entries. The next `unknown` entries may have been written. All later ones were not.
    """

    def __init__(
        self, error: Exception, results: list[BatchResult], unknown: int, key: str | None, repeat: Callable[[], Any]
    ) -> None:
        if isinstance(error, OutcomeUnknown):
            super().__init__(error.cause, error.region, key, repeat)
        else:
            super().__init__(error, "", key, repeat)
        progress = f"The batch stopped after {len(results)} entries, {unknown} more in doubt"
        self.args = (f"{progress}: {_without_help(error)}\nhelp: {self.remedy}",)
        self.results = results
        self.unknown = unknown


def _without_help(error: Exception) -> str:
    return str(error).partition("\nhelp: ")[0]


def refusal(problem: Problem) -> Refused:
    """Returns the error for a problem's code."""
    kinds = {"version_mismatch": ConditionFailed, "position_expired": PositionExpired}
    return kinds.get(problem["code"], Refused)(problem)


def is_stale(error: Exception | None) -> bool:
    """Returns true if a region lacks changes that the request requires."""
    return isinstance(error, Refused) and error.code == "stale_replica"


def is_outside(error: Exception | None) -> bool:
    """Returns true if a region does not hold the space, and does not relay."""
    return isinstance(error, Refused) and error.code == "outside_space"


def is_proxy_refusal(error: Exception) -> bool:
    """Returns true if something other than a region has refused a request, and has not asked for a repetition."""
    return isinstance(error, Refused) and error.code == "http_error" and not is_transient(error)


def is_personal(error: Exception) -> bool:
    """Returns true if a region has failed for a client's session or token, and may serve all others."""
    if isinstance(error, Intercepted):
        return True
    return is_stale(error) or (isinstance(error, Refused) and error.code == "jwks_unavailable")


def is_transient(error: Exception) -> bool:
    """Returns true if a later attempt or another region may succeed."""
    if not isinstance(error, Refused):
        return isinstance(error, Unreachable) and not isinstance(error, Untrusted)
    return error.status >= 500 or error.status in (408, 429) or error.code in ("not_a_member", "outside_space")
