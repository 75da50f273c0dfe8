"""A session holds the tokens that cover all answers so far.

Concurrent calls get tokens of which none covers the others, so keeping only the last would lose writes. A call
sends all tokens. The region joins them, and the token of its answer replaces those that were sent.
"""

import threading
from collections.abc import Callable

# Proxies commonly refuse header lines of more than 8 KiB. Two of the longest tokens fit.
HEADER_BYTES_MAX = 6000


class Session:
    """The tokens of one session. Threads may share it."""

    def __init__(self, text: str) -> None:
        self._tokens = _split(text)
        self._changing = threading.Lock()
        self._shortening = threading.Lock()

    def __str__(self) -> str:
        return ",".join(self._tokens)

    def header(self, join: Callable[[str], object]) -> str:
        """Returns the header for a call. While that is too long, `join` sends a part of it to a region."""
        if len(text := str(self)) <= HEADER_BYTES_MAX:
            return text
        with self._shortening:
            while len(text := str(self)) > HEADER_BYTES_MAX:
                join(text[: HEADER_BYTES_MAX + 1].rpartition(",")[0] or text)
                if str(self) == text:
                    break
            return text

    def update(self, sent: str, received: str | None) -> None:
        """Replaces the tokens that a call sent with that of its answer."""
        if received:
            covered = _split(sent)
            with self._changing:
                self._tokens = {token: None for token in self._tokens if token not in covered} | _split(received)


def _split(text: str) -> dict[str, None]:
    return dict.fromkeys(token for token in text.split(",") if token)
