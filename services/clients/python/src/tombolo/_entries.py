"""A failover can fail some entries of a batch while others succeed.

The client then sends the whole batch again with its key, so that no entry is applied twice. The caller gets what all
attempts together show of each entry.
"""

from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

# The codes with which a failover fails an entry.
HOME_CODES = ("home_unavailable", "forward_unanswered", "write_concern_unmet")


@dataclass
class EntryResults:
    has_lost_answer: bool
    # It is None until an attempt has results.
    results: list[Any] | None = None

    def add(self, results: list[Any]) -> Any:
        """Adds the results of an attempt. Returns an entry that another attempt may write, or None."""
        self.results = [self._join(earlier, result) for earlier, result in zip_longest(self.results or [], results)]
        if any(result.get("session_lost") for result in results):
            # The caller must get the report of a lost session, which comes only once.
            return None
        return next((result for result in self.results if result.get("code") in HOME_CODES), None)

    def add_lost_answer(self) -> None:
        """Records an attempt without results, which may have written any entry."""
        self.has_lost_answer = True
        self.results = self.results and [_doubted(result) for result in self.results]

    def _join(self, earlier: Any, result: Any) -> Any:
        if earlier and "code" not in earlier:
            return earlier
        is_refusal_in_doubt = result.get("outcome") == "not_applied" and earlier and earlier["outcome"] != "not_applied"
        return _doubted(result) if self.has_lost_answer or is_refusal_in_doubt else result


def _doubted(result: Any) -> Any:
    return {**result, "outcome": "unknown"} if "code" in result else result
