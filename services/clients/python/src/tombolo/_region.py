"""A region sends single HTTP requests over pooled connections. It never repeats one."""

import os
import ssl
from typing import Literal
from urllib.parse import urlsplit

from ._runtime import Answer, NoAnswer, Request, Runtime

# OpenSSL's codes for a certificate that lacks the host name or the address.
NAME_MISMATCHES = (62, 64)


class Region:
    """The API listener of one region. All sessions and users share its connections and its health."""

    def __init__(self, runtime: Runtime, url: str, tls: ssl.SSLContext | None, prefix: str) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError(f"Region {url!r} must begin with http:// or https:// and a host")
        self.url = url
        # True from a request without an answer until the next answer.
        self.is_silent = False
        self.has_answered = False
        # The reason why the latest connection refused the region's certificate.
        self.distrust: str | None = None
        self.base_path = parts.path.rstrip("/") + prefix
        self.is_tls = parts.scheme == "https"
        # Its part in the client's space, and the time until which that counts as known.
        self.role: Literal["member", "relays", "refuses"] = "member"
        self.role_until = 0.0
        self.avoided_until = 0.0
        self.pool = runtime.pool(parts.netloc, (tls or ssl.create_default_context()) if self.is_tls else None)
        # The number of requests without an answer, and the cause of the latest.
        self.silences = 0
        self._silence = ""

    def has_fallen_silent(self, silences: int) -> bool:
        """Returns true if the latest request got no answer, and ended after the caller noted `silences`."""
        return self.is_silent and self.silences != silences

    async def send_in_turn(self, request: Request) -> Answer:
        """Sends a request once the pool has room for it."""
        silences = self.silences
        async with self.pool.turn(request.headers.get("Authorization", "")):
            # Otherwise a long queue would time out round after round, with each of its writes in doubt.
            if self.has_fallen_silent(silences):
                raise NoAnswer(self._silence, was_sent=False)
            return await self.send(request)

    async def send(self, request: Request) -> Answer:
        """Returns the answer to one request, or raises `NoAnswer`."""
        try:
            answer = await self.pool.send(request)
        except NoAnswer as error:
            cause = error.__cause__
            self.distrust = _distrust(cause) if isinstance(cause, ssl.SSLCertVerificationError) else None
            self.is_silent = True
            self.silences += 1
            self._silence = self.distrust or str(error)
            raise NoAnswer(self._silence, was_sent=error.was_sent) from cause
        self.is_silent = False
        self.has_answered = True
        self.distrust = None
        return answer


def trusting(ca: str | os.PathLike[str]) -> ssl.SSLContext:
    """Returns a TLS context that trusts the authorities in a PEM file."""
    try:
        return ssl.create_default_context(cafile=ca)
    except OSError as error:
        detail = f'Cannot read the certificate authority in ca="{os.fspath(ca)}": {error.strerror}'
        raise type(error)(error.errno, detail) from error


def _distrust(error: ssl.SSLCertVerificationError) -> str:
    if error.verify_code in NAME_MISMATCHES:
        return f"the certificate is for another host; use a name that it lists: {error}"
    return f"the certificate is not trusted; check that `ca` names the cluster's certificate authority: {error}"
