"""`Client` is the Python client under test. With TOMBOLO_TEST_CLIENT=async, an `AsyncClient` stands behind it."""

import asyncio
import inspect
import os
import threading

import tombolo

IS_ASYNC = os.environ.get("TOMBOLO_TEST_CLIENT") == "async"


class Awaited:
    """Runs each call of an `AsyncClient` as a task of one event loop, and waits for it."""

    def __init__(self, client):
        self.client = client

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def __getattr__(self, name):
        member = getattr(self.client, name)
        return awaiting(member) if callable(member) else member


def awaiting(function):
    def call(*arguments, **options):
        result = function(*arguments, **options)
        if isinstance(result, tombolo.AsyncClient):
            return Awaited(result)
        if inspect.isasyncgen(result):
            return iter(lambda: wait(anext(result, None)), None)
        return wait(result)

    return call


def wait(awaitable):
    try:
        return asyncio.run_coroutine_threadsafe(asyncio.wait_for(awaitable, None), LOOP).result()
    except tombolo.OutcomeUnknown as error:
        error.repeat = awaiting(error.repeat)
        raise


if IS_ASYNC:
    LOOP = asyncio.new_event_loop()
    threading.Thread(target=LOOP.run_forever, daemon=True).start()

Client = awaiting(tombolo.AsyncClient) if IS_ASYNC else tombolo.Client
