"""A region sends single HTTP requests over pooled connections. It never repeats one."""

import http.client
import os
import selectors
import ssl
import time
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import urlsplit

from ._process import PerProcess

# A region that has failed is asked last for this long.
AVOID_S = 30.0
# OpenSSL's codes for a certificate that lacks the host name or the address.
NAME_MISMATCHES = (62, 64)


class NoAnswer(Exception):
    """A request got no answer. Unless `was_sent`, it cannot have arrived."""

    def __init__(self, cause: object, *, was_sent: bool) -> None:
        super().__init__(str(cause) or type(cause).__name__)
        self.was_sent = was_sent


@dataclass(frozen=True)
class Answer:
    """A complete HTTP response."""

    status: int
    headers: http.client.HTTPMessage
    body: bytes


class Region:
    """The API listener of one region. Threads and forked processes may share it."""

    def __init__(self, url: str, tls: ssl.SSLContext | None) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname:
            raise ValueError(f"Region {url!r} must begin with http:// or https:// and a host")
        self.url = url
        # True from a request without an answer until the next answer.
        self.is_silent = False
        self.has_answered = False
        # The reason why the latest connection refused the region's certificate.
        self.distrust: str | None = None
        self._host = parts.netloc
        self._base = parts.path.rstrip("/")
        self._tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None
        self._idle: PerProcess[deque[http.client.HTTPConnection]] = PerProcess(deque)
        self._avoided_until = 0.0

    def avoid(self) -> None:
        """Moves the region behind all others for a while."""
        self._avoided_until = time.monotonic() + AVOID_S

    def restore(self) -> None:
        """Returns the region to its place in the order."""
        self._avoided_until = 0.0

    def rank(self) -> float:
        """Orders regions: the healthy ones first, then the one whose failure is oldest."""
        return self._avoided_until if self._avoided_until > time.monotonic() else 0.0

    def send(
        self, method: str, target: str, headers: Mapping[str, str], body: bytes | None, timeout_s: float
    ) -> Answer:
        """Returns the answer to one request, or raises `NoAnswer`."""
        connection = self._take_idle() or self._connect(timeout_s)
        try:
            connection.sock.settimeout(timeout_s)
            try:
                connection.request(method, self._base + target, body, headers)
            except (BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
                # A region refuses a long body before it has read it all. Its answer may still be readable.
                is_reusable = False
            else:
                is_reusable = True
            response = connection.getresponse()
            answer = Answer(response.status, response.headers, response.read())
        except BaseException as error:
            connection.close()
            if isinstance(error, OSError | http.client.HTTPException):
                self.is_silent = True
                raise NoAnswer(error, was_sent=True) from error
            raise
        self.is_silent = False
        self.has_answered = True
        self.distrust = None
        if is_reusable and not response.will_close:
            self._idle.get().append(connection)
        else:
            connection.close()
        return answer

    def close(self) -> None:
        """Closes the idle connections."""
        while connection := self._take_idle():
            connection.close()

    def _connect(self, timeout_s: float) -> http.client.HTTPConnection:
        connection = (
            http.client.HTTPSConnection(self._host, timeout=timeout_s, context=self._tls)
            if self._tls
            else http.client.HTTPConnection(self._host, timeout=timeout_s)
        )
        try:
            connection.connect()
        except OSError as error:
            connection.close()
            self.is_silent = True
            self.distrust = _distrust(error) if isinstance(error, ssl.SSLCertVerificationError) else None
            raise NoAnswer(self.distrust or error, was_sent=False) from error
        return connection

    def _take_idle(self) -> http.client.HTTPConnection | None:
        while True:
            try:
                connection = self._idle.get().pop()
            except IndexError:
                return None
            # An idle socket is readable only if the region has closed it. A write on it would count as sent.
            with selectors.DefaultSelector() as selector:
                selector.register(connection.sock, selectors.EVENT_READ)
                if not selector.select(0):
                    return connection
            connection.close()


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
