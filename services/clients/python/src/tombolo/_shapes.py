"""These are the shapes of options and answers. They are plain dictionaries, with the names of the REST API.

So the manual describes both at once, and a new field needs no new client.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, Required, TypedDict

Consistency = Literal["eventual", "read_your_writes", "monotonic_reads", "session", "bounded", "quorum", "strong"]
Outcome = Literal["not_applied", "applied_locally", "unknown"]
OnSessionLoss = Literal["refuse", "wait", "continue"]
Decision = Literal["restore", "dismiss", "undo"]
# A condition on values, such as {"status": "open", "votes": {"$gt": 5}}.
Selector = Mapping[str, Any]
_ConflictState = Literal["open", "restored", "dismissed"]
_RedisType = Literal["string", "hash", "set", "zset", "list", "stream"]


class Item(TypedDict, total=False):
    """An item. It has `siblings` in place of `value` after concurrent writes, and neither under `keys_only`.

    A bounded counter has `floor` and `shares` wherever it has `value`.
    A Redis key has `type`, and `encoding` or `key_base64` if its value or its key is no text.
    """

    key: Required[str]
    version: Required[str]
    value: Any
    type: _RedisType
    encoding: Literal["base64"]
    key_base64: str
    floor: int
    shares: dict[str, int]
    siblings: list[Any]
    # The number of open conflicts.
    conflicts: int
    written_at: str
    written_in: str
    expires_at: str


class Written(TypedDict):
    """The answer to a write. A patch adds the new value. In a transaction, an absent item has no version."""

    key: str
    version: str | None
    value: NotRequired[Any]
    siblings: NotRequired[list[Any]]
    expires_at: NotRequired[str]


class BatchResult(TypedDict, total=False):
    """The result of one entry of a batch. A failed entry has a `code`."""

    key: Required[str]
    status: Required[int]
    version: str | None
    expires_at: str
    code: str
    detail: str
    outcome: Outcome
    retryable: bool
    shares: dict[str, int]
    session_lost: bool


class Page(TypedDict):
    """One page of a scan or an index. The feed continues from the first page's `position`."""

    items: list[Item]
    next: str | None
    position: str
    # The number of rows that the page has looked at.
    examined: NotRequired[int]


class Count(TypedDict):
    """One page of a count."""

    count: int
    next: str | None
    position: str
    examined: int


class Change(TypedDict):
    """An entry of the change feed. That of a dropped table has no key and no version."""

    position: str
    table: str
    region: str
    written_at: str
    key: NotRequired[str]
    version: NotRequired[str]
    value: NotRequired[Any]
    type: NotRequired[_RedisType]
    encoding: NotRequired[Literal["base64"]]
    key_base64: NotRequired[str]
    floor: NotRequired[int]
    shares: NotRequired[dict[str, int]]
    siblings: NotRequired[list[Any]]
    deleted: NotRequired[Literal[True]]
    dropped: NotRequired[Literal[True]]
    # The item's `written_at` and `written_in`, if its value is not from this change.
    value_written_at: NotRequired[str]
    value_written_in: NotRequired[str]
    # False if the item does not match the `filter`. The entry then has no value.
    matches: NotRequired[Literal[False]]
    expires_at: NotRequired[str]


class Changes(TypedDict):
    """One page of the change feed."""

    changes: list[Change]
    next: str
    # True if the page ends before the present.
    more: NotRequired[Literal[True]]
    # With `latest` and without `more`: the time by which the region judges `expires_at`.
    time: NotRequired[str]


class PastWrite(TypedDict, total=False):
    """A write that a conflict or a history shows."""

    region: Required[str]
    written_at: Required[str]
    value: Any
    type: _RedisType
    encoding: Literal["base64"]
    deleted: bool


class HistoryWrite(PastWrite):
    """A write of a history. One that `stands` has won."""

    path: str
    change: str
    stands: bool


class ConflictName(TypedDict):
    """The members that name a conflict."""

    id: str
    table: str
    key: str


class Conflict(ConflictName):
    """A write that has lost against another."""

    key_base64: NotRequired[str]
    path: str
    kept: PastWrite
    lost: PastWrite
    resolver: str
    reason: Literal["concurrent", "lower_than_standing", "higher_than_standing", "earlier_generation"]
    state: _ConflictState
    revision: NotRequired[str]


class Conflicts(TypedDict):
    """One page of conflicts."""

    conflicts: list[Conflict]
    next: str | None


class History(TypedDict, total=False):
    """An item's winning writes, and the losing ones that are not settled. Optional members depend on its type."""

    key: Required[str]
    version: Required[str]
    writes: Required[list[HistoryWrite]]
    conflicts: Required[list[Conflict]]
    key_base64: str
    floor: int
    shares: dict[str, int]
    replaced: list[dict[str, Any]]
    resolution: dict[str, Any]
    stored: dict[str, int]
    totals: dict[str, str]


class Definition(TypedDict, total=False):
    """A table's definition, or the parts of it that an alteration changes."""

    type: Literal["register", "counter", "bounded_counter", "set", "flag", "document", "revisions", "text", "redis"]
    resolver: str
    # The name of the function of the resolver "custom".
    function: str
    strategy: Mapping[str, Any]
    consistency: Consistency
    fields: Mapping[str, Mapping[str, str]]
    indexes: Mapping[str, Mapping[str, Sequence[str]] | None]
    ttl_ms: int | None
    # The time for which conflicts are kept. None is the region's setting.
    conflict_retention_s: int | None
    # True if a text table keeps deleted content, so that Yjs snapshots open.
    keep_history: bool
    # The size beyond which a redis table evicts keys. None removes the bound.
    bytes_max: int | None
    # The keys that it evicts. "volatile-lru" spares those without a TTL.
    eviction: Literal["allkeys-lru", "volatile-lru"]


class Table(Definition):
    """A table as a region shows it."""

    name: str
    id: str
    regions: list[str]
    # A guarantee that the table lacks, or that a change could not keep.
    warning: NotRequired[str]


class Difference(TypedDict):
    """A difference between a table and a definition. `name` is that of a field or an index."""

    member: str
    name: NotRequired[str]
    current: Any
    requested: Any
    safe: bool
    action: Literal["patch", "keep", "manual", "new_table"]
    detail: str


class Index(TypedDict):
    """The state of an index in one region."""

    name: str
    fields: list[str]
    state: Literal["ready", "building"]
    items_done: int
    items_total: int | None


class Problem(TypedDict):
    """The body of an error. `index` names the entry of a transaction."""

    status: int
    code: str
    detail: str
    outcome: Outcome
    retryable: bool
    # Advice for people. It is missing where the detail says enough.
    remedy: NotRequired[str]
    index: NotRequired[int]
    # For `allowance_exhausted`: the share of each region.
    shares: NotRequired[dict[str, int]]
    # For `definition_pending`: a guarantee that does not hold yet.
    warning: NotRequired[str]
    # The regions that the request waits for.
    regions: NotRequired[list[str]]
    # For `outside_space`: the space, its regions, and the URLs of some of them.
    space: NotRequired[str]
    members: NotRequired[list[str]]
    urls: NotRequired[dict[str, str]]
    # For `table_exists`: the differences, the alteration that makes the safe ones, and its condition.
    differences: NotRequired[list[Difference]]
    patch: NotRequired[Definition]
    etag: NotRequired[str]
    # The client sets this when its session has given up changes.
    session_lost: NotRequired[bool]


class ItemOptions(TypedDict, total=False):
    """The condition and the lifetime of one write."""

    if_match: str
    if_none_match: Literal["*"]
    ttl_ms: int | Literal["none"]


class Write(ItemOptions, total=False):
    """An entry of a transaction or a batch. It has one of `put`, `patch`, `delete` and `check`."""

    table: Required[str]
    key: Required[str]
    put: Any
    patch: Mapping[str, Any]
    delete: Literal[True]
    check: Literal[True]


class WriteOptions(TypedDict, total=False):
    """The options of every write."""

    w: int
    timeout_ms: int
    wait_ms: int
    consistency: Consistency
    # The default is a random key. With None the write has no key, and is not repeated once it may have arrived.
    idempotency_key: str | None
    # True says that applying the write twice is harmless, so any region may get a repetition.
    repeat_anywhere: bool


class ItemWriteOptions(ItemOptions, WriteOptions, total=False):
    """The options of a write to one item. `minimal` leaves the value out of the answer."""

    scope: Literal["global"]
    minimal: bool


class SettleOptions(WriteOptions, total=False):
    """The options of settling a conflict. `if_match` is a version of its item."""

    if_match: str
    scope: Literal["global"]


class ReadOptions(TypedDict, total=False):
    """The options of every read."""

    consistency: Consistency
    max_staleness_ms: int
    r: int
    wait_ms: int
    timeout_ms: int


class PageOptions(ReadOptions, total=False):
    """The options of every listing. `limit` is the size of one page."""

    prefix: str
    filter: Selector | None
    # Returns only these members of each value, such as ["/title"].
    fields: Sequence[str] | None
    reverse: bool
    keys_only: bool
    limit: int
    cursor: str | None


class ScanOptions(PageOptions, total=False):
    """A range of keys. `from_` is inclusive, and `to` exclusive."""

    from_: str
    to: str


class QueryOptions(PageOptions, total=False):
    """A range of an index. `equal` fixes its leading fields, and `from_` and `to` bound the next one."""

    equal: list[Any] | tuple[Any, ...]
    from_: Any
    to: Any


class CountOptions(ReadOptions, total=False):
    """A range of keys, or with `index` a range of that index."""

    prefix: str
    filter: Selector | None
    index: str | None
    equal: list[Any] | tuple[Any, ...]
    from_: Any
    to: Any
    cursor: str | None


class WatchOptions(TypedDict, total=False):
    """A range of keys, or with `index` a range of that index. `limit` is the most items of a result."""

    prefix: str
    filter: Selector | None
    fields: Sequence[str] | None
    index: str | None
    equal: list[Any] | tuple[Any, ...]
    from_: Any
    to: Any
    reverse: bool
    limit: int | None


class ConflictsOptions(ReadOptions, total=False):
    """The conflicts to list. `limit` is the size of one page."""

    table: str
    key: str
    state: _ConflictState
    limit: int
    cursor: str | None


class FeedOptions(TypedDict, total=False):
    """The changes to show. With `latest`, a page has one entry for each item, as it always has for a text."""

    table: str | None
    prefix: str | None
    filter: Selector | None
    fields: Sequence[str] | None
    latest: bool | None


class ChangesOptions(FeedOptions, total=False):
    """The options of one page of the feed."""

    limit: int | None
    wait_ms: int | None
