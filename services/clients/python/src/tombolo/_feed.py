"""A feed makes the calls of one `watch` or `follow`, which must outlive a bad network.

On a train, the token function cannot renew a login, and a captive portal answers 403. An ordinary call fails with
such an error, so that its caller can decide. A feed has no such caller, so it takes both for an outage.
A watch also outlives a refused certificate, because that is how a portal answers `https`.
"""

import logging
import random
import time
from collections.abc import Awaitable
from dataclasses import dataclass, replace
from typing import Any

from ._attempt import Call, Failure, Reply, Sender
from ._cluster import Cluster
from ._errors import Intercepted, Unreachable, Untrusted, is_proxy_refusal, is_transient
from ._region import Region

PAUSE_S_MIN = 0.5
PAUSE_S_MAX = 4.0
# A portal may ask for hours, although the device soon leaves its network.
RETRY_AFTER_S_MAX = 60.0


class NoToken(Exception):
    """The token function has failed. It is no `TomboloError`, because it says nothing about a region."""


def is_outage(error: Exception) -> bool:
    """Returns true unless a region has refused for good, or the program has a mistake."""
    return isinstance(error, NoToken | Unreachable) or is_transient(error)


class Feed:
    """`name` stands for the feed in the log."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self._sender = _FeedSender(cluster.runtime, cluster.sender.token, cluster.sender.timeout_s)
        self._cluster = replace(cluster, sender=self._sender)
        self._name = name
        self._pause_s = PAUSE_S_MIN

    async def call(self, call: Call) -> Any:
        """Returns the answer's JSON. A feed does not end for a lost session, so it leaves that to another call."""
        result = await self._cluster.call(replace(call, reports_loss=False))
        self._pause_s = PAUSE_S_MIN
        return result

    async def persist(self, call: Call) -> Any:
        """Repeats a read through any outage, unless the client trusts no region."""
        while True:
            try:
                return await self.call(call)
            except Exception as error:
                if not is_outage(error) or isinstance(error, Untrusted):
                    raise
                await self.back_off(error)

    async def back_off(self, error: Exception) -> None:
        """Waits after a failed call, and longer after each further one."""
        logging.getLogger("tombolo").warning("The %s is interrupted: %s", self._name, error)
        await self._cluster.runtime.sleep(self._sender.retry_after_s + self._pause_s * random.random())
        self._pause_s = min(2 * self._pause_s, PAUSE_S_MAX)


@dataclass
class _FeedSender(Sender):
    # The `Retry-After` of the latest attempt.
    retry_after_s: float = 0.0
    # The time that the token function took last. It gets that much more, so that a slow one succeeds in the end.
    token_s: float = 0.0

    async def send(self, region: Region, call: Call, session: str = "") -> Reply:
        reply = await super().send(region, call, session)
        self.retry_after_s = min(reply.retry_after_s, RETRY_AFTER_S_MAX)
        if not reply.failure:
            return reply
        error = reply.failure.error
        outage = Intercepted(str(error)) if is_proxy_refusal(error) else error
        return replace(reply, failure=Failure(outage, may_have_applied=False, retry_after_s=self.retry_after_s))

    async def _current_token(self) -> str | None:
        try:
            token = self.token() if callable(self.token) else self.token
        except Exception as error:
            raise NoToken(f"The token function has failed: {error!r}") from error
        # The blocking runtime refuses to wait. That is a mistake of the program, and no outage.
        return await self.runtime.resolve(self._in_time(token)) if isinstance(token, Awaitable) else token

    async def _in_time(self, token: Awaitable[str]) -> str:
        started_at = time.monotonic()
        try:
            return await self.runtime.resolve(token, self.timeout_s + self.token_s)
        except Exception as error:
            raise NoToken(f"The token function has failed: {error!r}") from error
        finally:
            self.token_s = time.monotonic() - started_at
