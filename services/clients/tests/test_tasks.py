"""These tests share an `AsyncClient` among many tasks, and cancel them. `clients.py` runs the others against it."""

import asyncio
import subprocess
import sys
import threading
import unittest
from collections import Counter

from tombolo import AsyncClient, Client, OutcomeUnknown, Unreachable

from demo import demo

ONE = {"increment": 1}


class Tasks(unittest.IsolatedAsyncioTestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(demo("--secure", "--regions", "us-east"))
        cls.blocking = cls.enterClassContext(Client(cls.cluster.urls, token=cls.cluster.token, ca=cls.cluster.ca))
        cls.blocking.define_table("hits", {"type": "counter"})
        # Each test has an event loop of its own, and this client outlives them.
        # On a busy machine, a thousand tasks wait longer for their turns than the default allows for repetitions.
        cls.db = AsyncClient(
            cls.cluster.urls, token=lambda: asyncio.sleep(0, cls.cluster.token), ca=cls.cluster.ca, retry_s=120
        )

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        await self.enterAsyncContext(self.db)

    async def hanging_client(self, **options):
        """Returns a client whose region answers only the token "lucky", and a queue with the other requests."""
        heads = asyncio.Queue()

        async def serve(reader, writer):
            self.addCleanup(writer.close)
            head = await reader.readuntil(b"\r\n\r\n")
            if b"Bearer lucky" in head:
                writer.write(b'HTTP/1.0 200 OK\r\nContent-Length: 13\r\n\r\n{"tables":[]}')
            else:
                heads.put_nowait(head)

        server = await asyncio.start_server(serve, "127.0.0.1", 0, backlog=1000)
        self.addCleanup(server.close)
        return AsyncClient(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}", retry_s=0, **options), heads

    async def test_a_thousand_tasks_share_a_session_in_one_thread(self):
        async def count(key):
            await self.db.patch("hits", key, ONE)
            item = await self.db.get("hits", key)
            return item["key"], item["value"]

        threads = set(threading.enumerate())
        keys = [f"many/{number}" for number in range(1000)]
        self.assertEqual(await asyncio.gather(*map(count, keys)), [(key, 1) for key in keys])
        self.assertLessEqual(set(threading.enumerate()), threads)

    async def test_no_call_gets_the_answer_to_a_cancelled_one(self):
        for key in ("cancelled", "next"):
            await self.db.patch("hits", key, ONE)
        for steps in range(40):
            tasks = [asyncio.create_task(self.db.get("hits", "cancelled")) for _ in range(3)]
            for _ in range(steps % 10):
                await asyncio.sleep(0)
            for task in tasks:
                task.cancel()
            self.assertEqual((await self.db.get("hits", "next"))["key"], "next")

    async def test_feeds_and_the_calls_of_one_user_leave_turns_to_others(self):
        db, heads = await self.hanging_client(timeout_s=3600)
        for _ in range(2):
            tasks = [asyncio.create_task(db.with_token("slow").tables()) for _ in range(300)]
            tasks += [asyncio.ensure_future(anext(db.with_token("slow").follow("position"))) for _ in range(70)]
            are_feeds = [b"/v1/changes" in await heads.get() for _ in range(64 + 70)]
            self.assertEqual(await db.with_token("lucky").tables(), [])
            self.assertEqual((sum(are_feeds), heads.qsize()), (70, 0))
            # The second round needs the turns of these tasks.
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def test_writes_that_wait_behind_unanswered_ones_are_not_sent(self):
        db, _ = await self.hanging_client(timeout_s=0.5)
        writes = (db.patch("hits", "a", ONE, idempotency_key=None) for _ in range(500))
        errors = Counter(map(type, await asyncio.gather(*writes, return_exceptions=True)))
        self.assertLessEqual(errors[OutcomeUnknown], 64)
        self.assertEqual(errors[OutcomeUnknown] + errors[Unreachable], 500)

    def test_a_blocking_scan_outlives_the_event_loop_that_began_it(self):
        self.blocking.batch({"table": "hits", "key": f"scan/{key}", "patch": ONE} for key in "ab")
        scan = self.blocking.scan("hits", prefix="scan/")

        async def first():
            return next(scan)

        self.assertEqual([item["key"] for item in (asyncio.run(first()), *scan)], ["scan/a", "scan/b"])

    def test_both_clients_have_the_same_methods(self):
        self.assertEqual(*([name for name in dir(kind) if name[0] != "_"] for kind in (Client, AsyncClient)))

    def test_only_the_asynchronous_client_needs_the_extra(self):
        program = "import sys; sys.modules['h11'] = None; from tombolo import *"
        program += "; Client(sys.argv[1]); print('made'); AsyncClient(sys.argv[1])"
        result = subprocess.run([sys.executable, "-c", program, *self.cluster.urls], capture_output=True, text=True)
        self.assertEqual(result.stdout, "made\n")
        self.assertIn("AsyncClient needs the package h11", result.stderr)
