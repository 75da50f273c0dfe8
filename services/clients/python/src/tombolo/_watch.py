"""A watch runs a query, and keeps its result current with long polls of the change feed.

It asks only while its consumer waits. So nothing piles up behind a slow consumer, whose next result is the latest.
A page of the feed without `more` shows all its items as of one moment, so the list then has only whole transactions.
The feed has no entry for an item that a new JWT reveals or hides, so other grants make the query run again.
The watch compares digests of the grants, because a run for each new JWT would repeat the download at every renewal.
"""

import math
import time
from collections.abc import AsyncGenerator, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any

from . import _requests
from ._attempt import Call
from ._cluster import Cluster
from ._errors import PositionExpired, Refused, is_stale
from ._feed import Feed, is_outage
from ._live_list import LiveList
from ._shapes import Item, WatchOptions

PAGE_ITEMS = 1000
POLL_MS = 5000
# The least time between two steps, so that a burst of writes shares one.
STEP_INTERVAL_S = 0.025
# A result of several pages is shown after this many runs, even if writes have overlapped each of them.
RUNS_MAX = 3
# The regions' clocks may differ by this much. A longer step back is a correction.
CLOCK_SKEW_S = 1


async def watch(cluster: Cluster, table: str, options: WatchOptions) -> AsyncGenerator[list[Item], None]:
    query = {name: value for name, value in options.items() if value is not None}
    if unknown := query.keys() - WatchOptions.__optional_keys__:
        raise TypeError(f"watch takes no option {min(unknown)!r}")
    if "equal" in query and "index" not in query:
        raise TypeError("equal needs an index")
    limit = query.get("limit", 1)
    if not isinstance(limit, int) or limit < 1:
        raise ValueError("limit must be a whole number, at least 1")
    feed = Feed(cluster, f"watch of {table}")
    watcher = Watcher(feed, table, query)
    shown = None
    while True:
        next_step_at = time.monotonic() + STEP_INTERVAL_S
        try:
            items = await watcher.step()
        except Exception as error:
            if not watcher.recover(error):
                raise
            await feed.back_off(error)
            continue
        if items is not None and items != shown:
            shown = items
            yield list(items)
        await cluster.runtime.sleep(max(0, next_step_at - time.monotonic()))


@dataclass
class Run:
    """The pages that a run of the query has read so far. They outlast an outage, so no page is fetched twice."""

    # An item that moves in an index may be on two pages.
    items: dict[str, Item] = field(default_factory=dict)
    cursor: str | None = None
    is_one_view: bool = True


class Watcher:
    """The list of one watch, and its place in the feed."""

    def __init__(self, feed: Feed, table: str, query: Mapping[str, Any]) -> None:
        self._feed = feed
        self._table = table
        self._query = query
        self._run: Run | None = None
        self._list: LiveList | None = None
        self._position = ""
        # The latest digest of the readable keys. It depends on the table and the prefix, which all requests share.
        self._grants: str | None = None
        # False if the next poll must answer at once.
        self._may_wait = False
        # The runs of the query since the last result.
        self._runs = 0
        # The region's clock less the monotonic one. Until it is known, every deadline is due for a poll.
        self._clock_offset_s = math.inf
        # The latest time by which the list may have lost expired items. Only the feed tells the time.
        self._judged_at_s = -math.inf
        self._has_answer = False

    async def step(self) -> list[Item] | None:
        """Runs the query, or polls once. Returns the result if it is fit to show."""
        # A run has no time, so a poll reads the clock at once, unless one has just done so.
        needs_clock = not self._list and self._judged_at_s == -math.inf
        is_whole = await (self._poll(self._list) if self._list else self._run_query())
        self._has_answer = True
        self._may_wait = is_whole and not needs_clock
        if not is_whole or not self._list:
            return None
        self._runs = 0
        return self._list.items

    def recover(self, error: Exception) -> bool:
        """Prepares the step after a failed one. Returns false if the error ends the watch."""
        self._may_wait = False
        status = error.status if isinstance(error, Refused) else None
        # A JWT may expire during a poll. The next call asks for the current one, whose grants may differ.
        may_renew = status == 401 and self._has_answer
        if may_renew:
            self._has_answer = False
        is_change_too_large = status == 413 and self._list is not None
        # The session covers all that was shown, so it keeps a new run from going back in time.
        if may_renew or is_change_too_large or isinstance(error, PositionExpired) or is_stale(error):
            self._begin_again()
            return True
        return is_outage(error)

    def _begin_again(self) -> None:
        self._run = None
        self._list = None
        self._judged_at_s = -math.inf

    async def _run_query(self) -> bool:
        options = {**self._query, "consistency": "session"}
        index = options.pop("index", None)
        limit = options.get("limit", math.inf)
        run = self._run = self._run or Run()
        while True:
            options.update(cursor=run.cursor, limit=min(PAGE_ITEMS, limit - len(run.items)))
            if index is None:
                call = _requests.scan(self._table, options)
            else:
                call = _requests.query(self._table, index, options)
            page = await self._page(replace(call, requires=frozenset({"items", "next", "position"})))
            if page is None:
                return False
            if run.cursor is None:
                self._position = page["position"]
            run.is_one_view &= page["position"] == self._position
            for item in page["items"]:
                run.items.setdefault(item["key"], item)
            run.cursor = page["next"]
            if run.cursor is None or len(run.items) >= limit:
                break
        self._run = None
        self._list = LiveList(self._query, list(run.items.values()), is_cut=run.cursor is not None)
        self._runs += 1
        return run.is_one_view or self._runs >= RUNS_MAX

    async def _poll(self, live: LiveList) -> bool:
        options = {name: self._query.get(name) for name in ("prefix", "filter", "fields")}
        options.update(table=self._table, latest=True, limit=PAGE_ITEMS, consistency="session")
        page = await self._page(_requests.changes(self._position, {**options, "wait_ms": self._wait_ms(live)}))
        if page is None:
            return False
        if any(change.get("dropped") for change in page["changes"]):
            detail = f'Table "{self._table}" was dropped'
            raise Refused(
                {"status": 404, "code": "no_such_table", "detail": detail, "outcome": "not_applied", "retryable": False}
            )
        self._position = page["next"]
        # Only a page that reaches the present has a time. Before that, an extension of a deadline may still come.
        now_s = -math.inf
        if "time" in page:
            now_s = datetime.fromisoformat(page["time"]).timestamp()
            self._clock_offset_s = now_s - time.monotonic()
            # A clock that was ahead has hidden items that have not expired.
            if now_s < self._judged_at_s - CLOCK_SKEW_S:
                self._judged_at_s = now_s
                self._list = None
                return False
            self._judged_at_s = max(self._judged_at_s, now_s)
        if live.apply(page["changes"], now_s) == "current":
            return not page.get("more")
        self._list = None
        return False

    async def _page(self, call: Call) -> Any:
        """Returns a page. If its grants are not those of the pages before it, the watch begins again instead."""
        page = await self._feed.call(replace(call, shows_grants=True))
        earlier = self._grants
        # A region of an earlier release sends no digest.
        self._grants = page["grants"] or earlier
        is_first_page = self._run is not None and self._run.cursor is None
        if is_first_page or earlier in (None, self._grants):
            return page
        self._begin_again()
        return None

    def _wait_ms(self, live: LiveList) -> int | None:
        """Returns the wait of a poll, which ends at the next deadline. Without one, the poll answers at once."""
        if not self._may_wait:
            return None
        if live.deadline_s == math.inf:
            return POLL_MS
        left_s = live.deadline_s - time.monotonic() - self._clock_offset_s
        return min(math.ceil(1000 * left_s), POLL_MS) if left_s > 0 else None
