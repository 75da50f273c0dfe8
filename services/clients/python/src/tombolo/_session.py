"""A session holds the tokens that cover all answers so far.

Concurrent calls get tokens of which none covers the others, so keeping only the last would lose writes. The client
cannot merge them, because they are opaque and signed. So a call sends all tokens. The region joins them, and the token
of its answer replaces those that were sent.

A session that gives up lost changes begins a new era. The answer to a call of an earlier era would bring them back.
"""

import re
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from ._process import PerProcess
from ._runtime import Runtime

# Proxies commonly refuse header lines of more than 8 KiB. Two of the longest tokens fit.
HEADER_BYTES_MAX = 6000


@dataclass(frozen=True)
class Header:
    """The tokens that a call sends, and the era that they belong to."""

    tokens: str
    era: int


class Session:
    """The tokens of one session. Threads or tasks may share it."""

    def __init__(self, runtime: Runtime, text: str) -> None:
        self.era = 0
        # No real token is that long. A huge one would break the connection, which counts as an outage for all users.
        self._tokens = {token[:HEADER_BYTES_MAX]: None for token in _split(header_text(text))}
        self._has_unreported_loss = False
        self._changing = PerProcess(threading.Lock)
        # Held while a call asks regions for shorter or new tokens. No other starts meanwhile.
        self._rewriting = runtime.lock()

    def __str__(self) -> str:
        return ",".join(self._tokens.copy())

    async def header(self, join: Callable[[Header], Awaitable[None]]) -> Header:
        """Returns the header for a call. While that is too long, `join` sends a part of it to a region."""
        async with self._rewriting:
            while len(text := str(self)) > HEADER_BYTES_MAX:
                await join(Header(text[: HEADER_BYTES_MAX + 1].rpartition(",")[0] or text, self.era))
                if str(self) == text:
                    break
            return Header(text, self.era)

    def add(self, tokens: str) -> None:
        """Adds tokens that come from no call of the session."""
        with self._changing.get():
            self._replace("", tokens)

    def update(self, sent: Header, received: str | None) -> bool:
        """Replaces the tokens that a call sent with that of its answer. Returns false if its era has ended."""
        with self._changing.get():
            if sent.era != self.era:
                return False
            if received:
                self._replace(sent.tokens, received)
            return True

    async def renew(self, era: int, surviving: Callable[[], Awaitable[str]]) -> None:
        """Ends `era`, unless it has ended, and replaces all its tokens with the surviving ones."""
        async with self._rewriting:
            with self._changing.get():
                if era != self.era:
                    return
                self.era += 1
                lost = str(self)
            # If this is cancelled, the lost tokens stay, and the next call finds the loss again.
            kept = await surviving()
            with self._changing.get():
                self._replace(lost, kept)
                self._has_unreported_loss = True

    def take_loss(self) -> bool:
        """Returns true once after each renewal."""
        with self._changing.get():
            has_loss = self._has_unreported_loss
            self._has_unreported_loss = False
            return has_loss

    def _replace(self, old: str, new: str) -> None:
        # A thread that reads the session meanwhile must find every write covered, so the new tokens come first.
        added = _split(new)
        self._tokens |= added
        for token in old.split(","):
            if token not in added:
                self._tokens.pop(token, None)


def header_text(text: str) -> str:
    """Makes a user's text fit a header. Regions refuse the result like any bad token, and no error quotes it."""
    return re.sub("[^ -~]", "?", text.strip())


def _split(text: str) -> dict[str, None]:
    return dict.fromkeys(token for token in text.split(",") if token)
