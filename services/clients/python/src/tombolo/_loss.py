"""These functions find out whether a session is lost, and what is left of it.

`stale_replica` alone proves no loss. It also answers a bound on staleness, a version, a position of the feed, and a
home that is behind. The list of tables depends on the session alone, and a region that is behind forwards it.

The client cannot take single changes out of a token. So it replaces a lost session by the tokens of scans, each of
which covers the whole view of a reachable region.
"""

from collections.abc import Iterable

from ._attempt import Call, Sender, table_path
from ._errors import TomboloError, is_stale
from ._region import Region

# The time for which a region waits for a session's changes by default.
WAIT_S = 1.0


async def is_lost(sender: Sender, regions: Iterable[Region], tokens: str) -> bool:
    """Returns true if regions refuse the session, and none of them can serve it."""
    is_refused = False
    for region in regions:
        reply = await sender.send(region, Call("GET", "/v1/tables", waits_s=WAIT_S), tokens)
        if reply.has_loss:
            return True
        # A failed token function or a rate limit may hide the region that has the changes.
        if not reply.failure or not isinstance(reply.failure.error, TomboloError):
            return False
        if reply.refusal and reply.refusal.status == 429:
            return False
        is_refused = is_refused or is_stale(reply.refusal)
    return is_refused


async def surviving(sender: Sender, regions: Iterable[Region], tokens: str = "") -> str:
    """Returns `tokens` with all that `regions` show, which includes every write of the session that they have."""
    for region in regions:
        listed = await sender.send(region, Call("GET", "/v1/tables", requires=frozenset({"tables"})))
        if not listed.failure and listed.result["tables"]:
            tokens = await with_view(sender, region, listed.result["tables"][0]["name"], tokens)
    return tokens


async def with_view(sender: Sender, region: Region, table: str, tokens: str = "") -> str:
    """Returns `tokens` with all that `region` shows of any table, or unchanged if it cannot scan `table` with them."""
    scan = table_path(table, "items") + "?limit=1&keys_only=true&consistency=session"
    reply = await sender.send(region, Call("GET", scan, waits_s=WAIT_S), tokens)
    return tokens if reply.failure or not reply.token else reply.token


async def salvage(sender: Sender, region: Region, token: str) -> str:
    """Returns a token for an answer of an earlier era: its own, unless that still has the lost changes."""
    reply = await sender.send(region, Call("GET", "/v1/tables?wait_ms=0"), token)
    return await surviving(sender, [region]) if reply.failure else reply.token or ""
