"""These tests watch and follow as a phone does: through portals, slow links, failed logins and new grants."""

import asyncio
import json
import logging
import unittest
from unittest import mock

from tombolo import AsyncClient, Refused, Unreachable
from tombolo.testing import start_cluster

from clients import IS_ASYNC, Client
from faults import Answer, Proxy

ALL = ["blue/1", "green/1", "red/1"]
PORTALS = [
    *(Answer(status, b"<p>Log in") for status in (200, 302, 400, 401, 403, 404, 405, 410, 413, 429, 502, 511)),
    *(Answer(200, body) for body in (b"{}", b"null", b"[]", b'{"items":[{"key":"a"')),
    Answer(200, b"{", {"Content-Length": "100"}),
    Answer(204, b""),
    Answer(403, b'{"message":"Forbidden"}'),
    {"status": 429, "code": "rate_limited"},
    "lose",
]


def keys(items):
    return [item["key"] for item in items]


class Network(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        settings = '[[jwt.rules]]\nscopes = ["read"]\nkey_prefix = "{teams}/"'
        cls.cluster = cls.enterClassContext(start_cluster(regions=["us-east"], tokens=True, settings=settings))
        cls.db = cls.enterClassContext(Client(cls.cluster.urls, token=cls.cluster.token))
        cls.db.define_table("boards", {"type": "register", "indexes": {"by_value": {"fields": [""]}}})
        cls.db.batch({"table": "boards", "key": key, "put": 1} for key in ALL)
        cls.db.define_table("notes", {"type": "register"})
        # No pause after a failure has a random part.
        cls.enterClassContext(mock.patch("random.random", return_value=0))

    def setUp(self):
        self.warn = self.enterContext(mock.patch.object(logging.getLogger("tombolo"), "warning"))

    def behind(self, *faults, **options):
        """Returns a client that does not retry, and its proxy."""
        proxy = self.enterContext(Proxy(self.cluster.urls[0], list(faults)))
        return Client(proxy.url, token=self.cluster.token, retry_s=0, **options), proxy

    def jwt(self, *teams):
        return self.cluster.sign_jwt({"sub": "ann", "teams": teams})

    def test_no_answer_of_a_portal_or_a_proxy_ends_a_watch_or_a_feed(self):
        phone, proxy = self.behind(*PORTALS)
        results = phone.watch("notes", prefix="p/")
        self.assertEqual(next(results), [])
        feed = phone.follow(self.db.changes("now")["next"])
        self.db.put("notes", "p/a", 1)
        proxy.faults.extend(PORTALS)
        self.assertEqual(keys(next(results)), ["p/a"])
        proxy.faults.extend(PORTALS)
        self.assertEqual((next(feed)["key"], self.warn.call_count), ("p/a", 3 * len(PORTALS)))

    def test_a_refused_certificate_ends_a_feed_and_no_watch(self):
        with start_cluster(regions=["us-east"], tls=True) as portal:
            phone = Client(portal.urls)
            self.assertRaisesRegex(Unreachable, "not trusted", next, phone.follow("now"))
            self.warn.side_effect = [None, None, LookupError("the test has seen enough")]
            self.assertRaises(LookupError, next, phone.watch("boards"))

    def test_a_watch_passes_a_region_whose_proxy_refuses_and_other_calls_still_get_that_refusal(self):
        proxy = self.enterContext(Proxy(self.cluster.urls[0], [Answer(403, b"Forbidden")] * 2))
        phone = self.enterContext(Client([proxy.url, *self.cluster.urls], token=self.cluster.token))
        self.assertEqual(keys(next(phone.watch("boards"))), ALL)
        self.assertRaisesRegex(Refused, "http_error", phone.scan_page, "boards")

    def test_a_token_function_that_raises_ends_no_watch(self):
        token, offline = self.cluster.token, ConnectionError("offline")
        login = mock.Mock(side_effect=[offline, token, offline, token, offline])
        phone = self.db.with_token(login)
        results = phone.watch("notes", prefix="t/")
        self.assertEqual(next(results), [])
        self.db.put("notes", "t/a", 1)
        self.assertEqual(keys(next(results)), ["t/a"])
        self.assertRaises(ConnectionError, phone.tables)

    def test_a_token_function_that_rejects_hangs_or_is_slow_ends_no_watch(self):
        async def reject():
            raise ConnectionError("offline")

        async def watch():
            hanging = asyncio.get_running_loop().create_future()
            logins = [hanging, reject()]

            def login():
                return logins.pop() if logins else asyncio.sleep(0.3, self.cluster.token)

            async with AsyncClient(self.cluster.urls, token=login, timeout_s=0.1) as phone:
                return keys(await anext(phone.watch("boards"))), hanging.cancelled()

        self.assertEqual(asyncio.run(watch()), (ALL, False))

    def test_a_slow_answer_may_take_longer_than_the_timeout(self):
        page = json.dumps({"items": [{"key": "slow"}], "next": None, "position": "p"}).encode()
        phone, _ = self.behind(Answer(200, page, byte_s=0.07), timeout_s=3)
        self.assertEqual(keys(next(phone.watch("boards"))), ["slow"])

    def test_an_outage_between_two_pages_costs_no_page(self):
        phone, proxy = self.behind(None, "lose")
        with mock.patch("tombolo._watch.PAGE_ITEMS", 2):
            self.assertEqual(keys(next(phone.watch("boards"))), ALL)
        self.assertEqual(["cursor=" in path for path in proxy.paths], [False, True, True])

    def test_a_watch_waits_for_retry_after_up_to_a_minute(self):
        limited = json.dumps({"status": 429, "code": "rate_limited", "detail": "", "outcome": "not_applied"}).encode()
        phone, _ = self.behind(Answer(429, limited, {"Retry-After": "30"}), Answer(503, b"", {"Retry-After": "86400"}))
        runtime = "_asyncio.AsyncioRuntime" if IS_ASYNC else "_blocking.BlockingRuntime"
        with mock.patch(f"tombolo.{runtime}.sleep") as sleep:
            next(phone.watch("boards"))
        self.assertEqual(sleep.call_args_list, [mock.call(30), mock.call(60)])

    def test_a_watch_follows_the_grants_of_a_new_jwt_in_the_order_of_keys_or_of_an_index(self):
        for index in (None, "by_value"):
            login = mock.Mock(return_value=self.jwt("red", "blue"))
            results = self.db.with_token(login).watch("boards", index=index)
            self.assertEqual(keys(next(results)), ["blue/1", "red/1"])
            login.return_value = self.jwt("red", "green")
            self.assertEqual(keys(next(results)), ["green/1", "red/1"])

    def test_no_result_mixes_the_pages_of_two_grants(self):
        login = mock.Mock(side_effect=[self.jwt("red", "blue"), *[self.jwt("red", "green")] * 10])
        with mock.patch("tombolo._watch.PAGE_ITEMS", 1):
            self.assertEqual(keys(next(self.db.with_token(login).watch("boards"))), ["green/1", "red/1"])

    def test_only_another_digest_of_the_grants_runs_the_query_again(self):
        page = json.dumps({"items": [], "changes": [], "next": None, "position": "p"}).encode()
        digests = [None, "a", None, "a", "b", None, "b"]
        pages = [Answer(200, page, {"Tombolo-Grants": digest} if digest else {}) for digest in digests]
        phone, proxy = self.behind(*pages, {"status": 403, "code": "forbidden"})
        self.assertRaisesRegex(Refused, "forbidden", list, phone.watch("boards"))
        calls = ["poll" if "/changes" in path else "scan" for path in proxy.paths]
        self.assertEqual(calls, ["scan", "poll", "poll", "poll", "poll", "scan", "poll", "poll"])
