"""These tests watch queries with both Python clients, through writes, expiry, refusals, a cut and a kill."""

import asyncio
import unittest
from datetime import UTC, datetime
from unittest import mock

from tombolo import AsyncClient, Client, Refused
from tombolo.testing import start_cluster

from faults import Proxy

OPEN = {"status": "open"}


def keys(items):
    return [item["key"] for item in items]


class Results(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(start_cluster(regions=["us-east"]))
        cls.db = cls.enterClassContext(cls.cluster.client())
        cls.db.define_table("issues", {"type": "document", "indexes": {"by_votes": {"fields": ["/votes"]}}})

    def test_items_enter_change_and_leave_and_a_slow_consumer_gets_the_latest(self):
        query = {"prefix": "a/", "from_": "a/1", "to": "a/9", "filter": OPEN, "fields": ["/title"]}
        results = self.db.watch("issues", **query)
        self.assertEqual(next(results), [])
        for key in ("a/9", "a/3", "a/2", "a/1", "a/0", "b"):
            self.db.put("issues", key, {**OPEN, "title": key})
        self.assertEqual(keys(next(results)), ["a/1", "a/2", "a/3"])
        self.db.merge("issues", "a/1", {"status": "closed"})
        self.db.delete("issues", "a/2")
        self.db.merge("issues", "a/3", {"title": "new"})
        items = next(results)
        self.assertEqual([item["value"] for item in items], [{"title": "new"}])
        self.assertEqual(items, list(self.db.scan("issues", **query)))

    def test_a_limit_is_refilled_in_the_order_of_keys_or_of_an_index(self):
        names = [f"l/{name}" for name in ("a", "ab", "\ufffd", "😀", "😁")]
        for order in ({}, {"reverse": True}, {"index": "by_votes", "from_": 1, "reverse": True}):
            query = {"prefix": "l/", "limit": 2, **order}
            results = self.db.watch("issues", **query)
            shown = next(results)
            for step, at in enumerate([3, 2, 4, 0, 1, 0, 4, 1, 3, 2]):
                if step < 5:
                    self.db.put("issues", names[at], {"votes": at * 3 % 5})
                else:
                    self.db.delete("issues", names[at])
                items = next(self.db.watch("issues", **query))
                if items != shown:
                    shown = next(results)
                self.assertEqual(shown, items)

    def test_an_item_leaves_when_it_expires(self):
        self.db.put("issues", "e/far", OPEN, ttl_ms=3 * 10**12)
        deadline = self.db.put("issues", "e/soon", OPEN, ttl_ms=500)["expires_at"]
        shorter = next(items for items in self.db.watch("issues", prefix="e/") if len(items) < 2)
        self.assertEqual(keys(shorter), ["e/far"])
        self.assertGreaterEqual(datetime.now(UTC), datetime.fromisoformat(deadline))

    def test_an_item_returns_when_the_clock_has_jumped_ahead_and_back(self):
        self.db.put("issues", "c/1", OPEN, ttl_ms=3_600_000)
        proxy = self.enterContext(Proxy(self.cluster.urls[0], [None, "ahead"]))
        results = Client(proxy.url).watch("issues", prefix="c/")
        with mock.patch("tombolo._watch.POLL_MS", 50):
            self.assertEqual([keys(next(results)) for _ in range(3)], [["c/1"], [], ["c/1"]])

    def test_a_transaction_between_two_pages_is_shown_whole(self):
        def transfer(votes):
            self.db.transact([{"table": "issues", "key": key, "put": {"votes": votes}} for key in ("t/a", "t/b")])

        transfer(1)
        proxy = self.enterContext(Proxy(self.cluster.urls[0], [lambda: transfer(2)]))
        with mock.patch("tombolo._watch.PAGE_ITEMS", 1):
            items = next(Client(proxy.url).watch("issues", prefix="t/"))
        self.assertEqual([item["value"]["votes"] for item in items], [2, 2])

    def test_it_begins_again_after_an_expired_position_or_token_and_repeats_no_result(self):
        token = {"status": 401, "code": "unauthenticated"}
        position = {"status": 410, "code": "position_expired"}
        faults = [None, position, None, token, lambda: self.db.put("issues", "x/1", OPEN), None, token, token]
        proxy = self.enterContext(Proxy(self.cluster.urls[0], faults))
        results = Client(proxy.url).watch("issues", prefix="x/")
        with self.assertLogs("tombolo"):
            self.assertEqual([keys(next(results)), keys(next(results))], [[], ["x/1"]])
            self.assertRaisesRegex(Refused, "unauthenticated", next, results)

    def test_a_bad_query_and_a_dropped_table_end_it(self):
        self.assertRaisesRegex(TypeError, "where", next, self.db.watch("issues", where=OPEN))
        self.db.define_table("brief", {"type": "register"})
        results = self.db.watch("brief")
        next(results)
        self.db.drop_table("brief")
        self.assertRaisesRegex(Refused, "no_such_table", next, results)


class Regions(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.cluster = self.enterContext(start_cluster())

    async def test_an_asynchronous_watch_outlives_a_cut_and_a_kill_and_can_be_cancelled(self):
        db = await self.enterAsyncContext(AsyncClient(self.cluster.urls))
        other = await self.enterAsyncContext(AsyncClient(self.cluster.urls[1]))
        await db.define_table("issues", {"type": "document"})
        results = db.watch("issues", filter=OPEN)
        await asyncio.to_thread(self.cluster.cut, "us-east")
        await other.put("issues", "1", OPEN)
        self.assertEqual(await anext(results), [])
        await asyncio.to_thread(self.cluster.heal)
        self.assertEqual(keys(await anext(results)), ["1"])

        waiting = asyncio.ensure_future(anext(results))
        await asyncio.to_thread(self.cluster.converged)
        await asyncio.to_thread(self.cluster.kill, "us-east")
        await other.put("issues", "2", OPEN)
        self.assertEqual(keys(await waiting), ["1", "2"])

        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(anext(results), 0.1)
        self.assertIsNone(await anext(results, None))
