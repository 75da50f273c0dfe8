"""mypy checks the types that users see. Under --strict, each ignored error must occur."""

from collections.abc import Awaitable, Callable
from typing import assert_type

from tombolo import AsyncClient, Client, Conflict, Item


def use_client(db: Client, fetch_token: Callable[[], Awaitable[str]]) -> None:
    assert_type(db.with_token("jwt").get("issues", key="a", consistency="strong"), Item | None)
    assert_type(list(db.scan("issues", filter={"open": True}, fields=["/title"])), list[Item])
    assert_type(db.settle(next(db.conflicts()), "restore"), Conflict)
    db.get("issues", "a", consistency="firm")  # type: ignore[arg-type]
    db.scan("issues", filtre={})  # type: ignore[call-arg]
    db.with_token(fetch_token)  # type: ignore[arg-type]


async def use_async_client(fetch_token: Callable[[], Awaitable[str]]) -> None:
    async with AsyncClient("http://localhost:7401", token=fetch_token) as db:
        assert_type(await db.with_token(lambda: "jwt").count("issues"), int)
        assert_type([item async for item in db.query("issues", "by_status", equal=["open"])], list[Item])
        db.delete("issues", "a")  # type: ignore[unused-coroutine]
