"""The runtime of `AsyncClient` uses asyncio's sockets, and h11 for HTTP.

The client must know whether a request was sent, and nothing below it may repeat one or keep a user's cookies. h11 only
parses, and has no dependencies. It is an extra, so `Client` needs none.

A connection returns to its pool only after a complete answer. A cancelled call closes its own, so no other call can
read its answer.
"""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any, Generic, TypeVar, cast
from urllib.parse import urlsplit
from weakref import WeakValueDictionary

from ._runtime import Answer, NoAnswer, Pool, Request, Runtime, is_readable

try:
    import h11
except ImportError as error:
    raise ImportError("AsyncClient needs the package h11; install it, or tombolo with its extra [async]") from error

T = TypeVar("T")

# The concurrent requests to one region. Those of three regions fit the usual limit of 1,024 open files.
REQUESTS_MAX = 256
# One token gets only a share of them, which stays below the default of `jwt.connections_max`.
TOKEN_REQUESTS_MAX = 64


class AsyncioRuntime(Runtime):
    def pool(self, host: str, tls: ssl.SSLContext | None) -> Pool:
        return _Pool(host, tls)

    def lock(self) -> AbstractAsyncContextManager[object]:
        return _Lock()

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def resolve(self, token: Awaitable[str], timeout_s: float | None = None) -> str:
        if timeout_s is None:
            return await token
        async with asyncio.timeout(timeout_s):
            # Other calls may wait for the same renewal of a login, so a timeout must not cancel it.
            return await asyncio.shield(token)

    def expose(self, work: Callable[[], Coroutine[Any, Any, Any]]) -> Callable[[], Any]:
        return work


class _PerLoop(Generic[T]):
    """A value that each event loop creates for itself. A client may outlive a loop, but sockets and locks cannot."""

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[asyncio.AbstractEventLoop, T] = {}

    def get(self) -> T:
        loop = asyncio.get_running_loop()
        if loop not in self._values:
            for other in list(self._values):
                if other.is_closed():
                    self._values.pop(other, None)
            self._values[loop] = self._create()
        return self._values[loop]


class _Lock:
    def __init__(self) -> None:
        self._lock = _PerLoop(asyncio.Lock)

    async def __aenter__(self) -> None:
        await self._lock.get().acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.get().release()


class _Connection(asyncio.Protocol):
    """It reads while it writes, because a region refuses a long body before it has read it all."""

    def __init__(self) -> None:
        self._http = h11.Connection(h11.CLIENT)
        self._has_news = asyncio.Event()
        self._is_closed = asyncio.Event()
        self._error: Exception | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def data_received(self, data: bytes) -> None:
        self._http.receive_data(data)
        self._has_news.set()

    def connection_lost(self, error: Exception | None) -> None:
        self._error = error
        self._is_closed.set()
        self.data_received(b"")

    def abort(self) -> None:
        if not self._is_closed.is_set():
            self._transport.abort()

    async def wait_closed(self) -> None:
        await self._is_closed.wait()

    def is_idle(self) -> bool:
        """Returns true if both sides have ended the last exchange, and nothing has arrived since."""
        if self._http.our_state is not h11.IDLE or any(self._http.trailing_data) or self._transport.is_closing():
            return False
        return not self._transport.get_write_buffer_size()

    def is_usable(self) -> bool:
        """Also asks the socket, because a busy loop may not have seen yet that the region has closed it."""
        socket = self._transport.get_extra_info("socket") if self.is_idle() else None
        return socket is not None and not is_readable(socket.fileno())

    async def exchange(self, head: h11.Request, body: bytes, timeout_s: float) -> Answer:
        events = (head, h11.Data(data=body), h11.EndOfMessage())
        self._transport.write(b"".join(self._http.send(event) or b"" for event in events))
        while not isinstance(response := await self._next_event(timeout_s), h11.Response):
            # An interim answer, such as 100, says nothing.
            pass
        chunks = []
        while isinstance(event := await self._next_event(timeout_s), h11.Data):
            chunks.append(event.data)
        if self._http.our_state is self._http.their_state is h11.DONE:
            self._http.start_next_cycle()
        headers = {name.decode(): value.decode("latin-1") for name, value in response.headers}
        return Answer(response.status_code, headers, b"".join(chunks))

    async def _next_event(self, timeout_s: float) -> object:
        try:
            while (event := self._http.next_event()) is h11.NEED_DATA:
                await self._wait_for_news(timeout_s)
        except h11.RemoteProtocolError as error:
            cause = "the connection ended without a valid answer" if self._is_closed.is_set() else error
            raise ConnectionError(self._error or cause) from error
        return event

    async def _wait_for_news(self, timeout_s: float) -> None:
        self._has_news.clear()
        try:
            async with asyncio.timeout(timeout_s):
                await self._has_news.wait()
        except TimeoutError:
            # A loop that was blocked sees the answer and the timer at once.
            if not self._has_news.is_set():
                raise


class _Pool(Pool):
    def __init__(self, host: str, tls: ssl.SSLContext | None) -> None:
        parts = urlsplit(f"//{host}")
        self._host = host.encode("ascii" if host.isascii() else "idna").decode()
        self._address = (parts.hostname or host, parts.port or (443 if tls else 80))
        self._tls = tls
        self._idle: _PerLoop[list[_Connection]] = _PerLoop(list)
        self._turns = _PerLoop(lambda: asyncio.Semaphore(REQUESTS_MAX))
        # An entry lasts only while a request has that token.
        self._token_turns: _PerLoop[WeakValueDictionary[str, asyncio.Semaphore]] = _PerLoop(WeakValueDictionary)

    @asynccontextmanager
    async def turn(self, credential: str) -> AsyncIterator[None]:
        token_turns = self._token_turns.get().setdefault(credential, asyncio.Semaphore(TOKEN_REQUESTS_MAX))
        async with token_turns, self._turns.get():
            yield

    async def send(self, request: Request) -> Answer:
        head = self._head(request)
        connection = self._take_idle() or await self._connect(request.timeout_s)
        try:
            return await connection.exchange(head, request.body or b"", request.timeout_s)
        except OSError as error:
            raise NoAnswer(error, was_sent=True) from error
        finally:
            if connection.is_idle():
                self._idle.get().append(connection)
            else:
                connection.abort()

    async def close(self) -> None:
        connections = self._idle.get().copy()
        self._idle.get().clear()
        for connection in connections:
            connection.abort()
        for connection in connections:
            await connection.wait_closed()

    def _head(self, request: Request) -> h11.Request:
        headers = {"Host": self._host, "Accept-Encoding": "identity", **request.headers}
        if request.method != "GET":
            headers["Content-Length"] = str(len(request.body or b""))
        try:
            return h11.Request(method=request.method, target=request.target, headers=list(headers.items()))
        except h11.LocalProtocolError as error:
            raise ValueError(error) from error

    async def _connect(self, timeout_s: float) -> _Connection:
        loop = asyncio.get_running_loop()
        try:
            async with asyncio.timeout(timeout_s):
                _, connection = await loop.create_connection(_Connection, *self._address, ssl=self._tls)
        except OSError as error:
            raise NoAnswer(error, was_sent=False) from error
        return connection

    def _take_idle(self) -> _Connection | None:
        idle = self._idle.get()
        while idle:
            connection = idle.pop()
            if connection.is_usable():
                return connection
            connection.abort()
        return None
