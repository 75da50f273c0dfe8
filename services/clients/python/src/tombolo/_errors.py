"""A failed call raises one of these errors. Only `OutcomeUnknown` means that a write may have taken effect."""

from collections.abc import Callable
from typing import Any

from ._shapes import Problem


class TomboloError(Exception):
    """The base of all errors of a call."""


class Unreachable(TomboloError):
    """No region answered, and nothing was written."""


class Refused(TomboloError):
    """A region answered with an error. Decide by `code`, which is stable."""

    def __init__(self, problem: Problem) -> None:
        super().__init__(problem)
        self.problem = problem
        self.status = problem["status"]
        self.code = problem["code"]
        self.index = problem.get("index")

    def __str__(self) -> str:
        return f"{self.problem['detail']} ({self.code})"


class ConditionFailed(Refused):
    """`if_match` or `if_none_match` did not hold. In a transaction, `index` names the entry."""


class PositionExpired(Refused):
    """The region lacks the changes since the position. Scan again, and follow from the scan's position."""


class OutcomeUnknown(TomboloError):
    """A write was not confirmed, and may have taken effect.

    `repeat()` sends it again with its key, to a region where that is safe. It returns what the call would have.
    """

    def __init__(self, cause: TomboloError, region: str, key: str | None, repeat: Callable[[], Any]) -> None:
        super().__init__(f"The write to {region} may have taken effect: {cause}")
        self.cause = cause
        self.region = region
        self.idempotency_key = key
        self.repeat = repeat


def refusal(problem: Problem) -> Refused:
    """Returns the error for a problem's code."""
    kinds = {"version_mismatch": ConditionFailed, "position_expired": PositionExpired}
    return kinds.get(problem["code"], Refused)(problem)
