"""The two clients have the same methods and options. They differ only in their runtime."""

import copy
import dataclasses
import functools
import os
import ssl
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator, Sequence
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar, get_args

from ._attempt import Sender
from ._blocking import BlockingRuntime, iterate, run
from ._calls import Calls
from ._cluster import Cluster
from ._region import trusting
from ._runtime import Runtime
from ._session import Session
from ._shapes import OnSessionLoss
from ._space import Space

P = ParamSpec("P")
T = TypeVar("T")
TokenResult = TypeVar("TokenResult", bound=str | Awaitable[str])


class BaseClient(ABC, Generic[TokenResult]):
    """The options, the token and the session of a client."""

    def __init__(
        self,
        regions: str | Sequence[str],
        *,
        space: str | None = None,
        token: str | Callable[[], TokenResult] | None = None,
        ca: str | os.PathLike[str] | ssl.SSLContext | None = None,
        session: str = "",
        timeout_s: float = 10.0,
        retry_s: float = 10.0,
        on_session_loss: OnSessionLoss = "refuse",
        idempotency_ttl_s: int | None = None,
    ) -> None:
        """`regions` lists the URLs of API listeners, the nearest first. With `space`, all calls go to that space.

        `token` is a token or a JWT, or a function that returns the current one. `ca` is the PEM file of a private
        authority, or a whole TLS context. An attempt may be silent for `timeout_s` beyond the waits that it asks for.
        A call starts no further round after `retry_s`.

        `on_session_loss` says what happens when only unreachable regions have changes of the session. With "refuse"
        one call fails, and the session goes on without them. With "continue" none fails. With "wait" it keeps them.

        `idempotency_ttl_s` asks the regions to keep each idempotency key only that long, which saves their disks. The
        client then repeats a write for at most half of that time, also through `OutcomeUnknown.repeat`.
        """
        urls = [regions] if isinstance(regions, str) else regions
        if not urls:
            raise ValueError("A client needs at least one region")
        if on_session_loss not in get_args(OnSessionLoss):
            raise ValueError('on_session_loss must be "refuse", "wait" or "continue"')
        if idempotency_ttl_s is not None and (type(idempotency_ttl_s) is not int or idempotency_ttl_s < 1):
            raise ValueError("idempotency_ttl_s must be a whole number of seconds, at least 1")
        tls = ca if ca is None or isinstance(ca, ssl.SSLContext) else trusting(ca)
        runtime = self._runtime()
        self._cluster = Cluster(
            runtime,
            Space(runtime, "default" if space is None else space, urls, tls),
            Sender(runtime, token, timeout_s),
            Session(runtime, session),
            retry_s,
            on_session_loss,
            idempotency_ttl_s,
        )

    @property
    def session(self) -> str:
        """The session as text. A client that starts with it sees all that this one has written and read."""
        return str(self._cluster.session)

    def with_session(self, session: str = "") -> Self:
        """Returns a client with a session of its own, which shares this one's connections."""
        return self._with(self._cluster.sender, session)

    def with_token(self, token: str | Callable[[], TokenResult], session: str = "") -> Self:
        """Returns a client that acts for a user, in a session of its own, on this one's connections.

        It never falls back on this client's token, and needs no closing.
        """
        return self._with(dataclasses.replace(self._cluster.sender, token=token), session)

    def _with(self, sender: Sender, session: str) -> Self:
        other = copy.copy(self)
        own_session = Session(self._cluster.runtime, session)
        other._cluster = dataclasses.replace(self._cluster, sender=sender, session=own_session)
        return other

    @abstractmethod
    def _runtime(self) -> Runtime: ...


class AsyncClient(BaseClient[str | Awaitable[str]], Calls):
    """A session with a cluster, for asyncio. The tasks of one event loop may share it, and may cancel any call.

    A cancelled write may have taken effect. A token function may be asynchronous.
    """

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the idle connections."""
        await self._cluster.close()

    def _runtime(self) -> Runtime:
        # `Client` must work without the extra that this module needs.
        from ._asyncio import AsyncioRuntime

        return AsyncioRuntime()


def blocking(method: Callable[Concatenate[Calls, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate["Client", P], T]:
    """Returns a method of `Client` with the same parameters."""

    def call(client: "Client", /, *arguments: P.args, **options: P.kwargs) -> T:
        return run(method(Calls(client._cluster), *arguments, **options))

    functools.update_wrapper(call, method)
    return call


def blocking_iterator(
    method: Callable[Concatenate[Calls, P], AsyncGenerator[T, None]],
) -> Callable[Concatenate["Client", P], Generator[T, None, None]]:
    """Returns a method of `Client` with the same parameters, for a plain `for`."""

    def call(client: "Client", /, *arguments: P.args, **options: P.kwargs) -> Generator[T, None, None]:
        return iterate(method(Calls(client._cluster), *arguments, **options))

    functools.update_wrapper(call, method)
    return call


class Client(BaseClient[str]):
    """A session with a cluster. Threads may share it, and a forked process may go on using it."""

    tables = blocking(Calls.tables)
    table = blocking(Calls.table)
    define_table = blocking(Calls.define_table)
    ensure_table = blocking(Calls.ensure_table)
    alter_table = blocking(Calls.alter_table)
    drop_table = blocking(Calls.drop_table)
    indexes = blocking(Calls.indexes)
    get = blocking(Calls.get)
    get_many = blocking(Calls.get_many)
    put = blocking(Calls.put)
    patch = blocking(Calls.patch)
    merge = blocking(Calls.merge)
    delete = blocking(Calls.delete)
    transact = blocking(Calls.transact)
    batch = blocking(Calls.batch)
    scan_page = blocking(Calls.scan_page)
    scan = blocking_iterator(Calls.scan)
    query_page = blocking(Calls.query_page)
    query = blocking_iterator(Calls.query)
    count_page = blocking(Calls.count_page)
    count = blocking(Calls.count)
    changes = blocking(Calls.changes)
    follow = blocking_iterator(Calls.follow)
    watch = blocking_iterator(Calls.watch)
    conflicts_page = blocking(Calls.conflicts_page)
    conflicts = blocking_iterator(Calls.conflicts)
    conflict = blocking(Calls.conflict)
    settle = blocking(Calls.settle)
    history = blocking(Calls.history)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        run(self._cluster.close())

    def _runtime(self) -> Runtime:
        return BlockingRuntime()
