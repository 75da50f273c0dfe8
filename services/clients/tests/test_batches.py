"""These tests send batches that exceed one request, and break them midway."""

import unittest

from tombolo import BatchInterrupted, Refused

from clients import Client
from demo import demo
from faults import Proxy

FORBIDDEN = {"status": 403, "code": "forbidden"}


class LongBatches(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(demo("--regions", "us-east"))
        cls.db = cls.enterClassContext(Client(cls.cluster.urls))
        cls.db.define_table("hits", {"type": "counter"})
        cls.db.define_table("notes", {"type": "register"})

    def setUp(self):
        self.prefix = f"{self.id()[-20:]}/"
        self.writes = [{"table": "hits", "key": f"{self.prefix}{n}", "patch": {"increment": 1}} for n in range(2001)]
        self.first, self.second = (self.enterContext(Proxy(self.cluster.urls[0], [])) for _ in range(2))
        self.proxied = Client([self.first.url, self.second.url], retry_s=0)

    def interruption(self, *faults):
        self.first.faults.extend(faults)
        with self.assertRaises(BatchInterrupted) as caught:
            self.proxied.batch(self.writes, idempotency_key=self.prefix)
        return caught.exception

    def assert_applied_once(self, results):
        self.assertEqual([result["key"] for result in results], [write["key"] for write in self.writes])
        self.assertEqual([item["value"] for item in self.db.scan("hits", prefix=self.prefix, limit=1000)], [1] * 2001)

    def test_each_part_has_a_key_of_its_own_that_a_second_call_repeats(self):
        self.proxied.batch(iter(self.writes), idempotency_key="job")
        self.assert_applied_once(self.proxied.batch(self.writes, idempotency_key="job"))
        self.assertEqual(self.first.keys, ["job", "job~part2", "job~part3"] * 2)

    def test_a_body_is_split_at_its_last_byte(self):
        writes = [{"table": "notes", "key": key, "put": "ü" * 500_000} for key in "abcd"]
        room = (4 << 20) - 4_000_000 - len('{"writes":[,,,,]}') - 5 * len('{"table":"notes","key":"a","put":""}')
        for excess in (0, 1):
            self.first.keys.clear()
            last = {"table": "notes", "key": "e", "put": "x" * (room + excess)}
            results = self.proxied.batch([*writes, last], idempotency_key=None)
            self.assertEqual([result.get("code") for result in results], [None] * 5)
            self.assertEqual(self.first.keys, [None] * (1 + excess))

    def test_an_entry_that_fits_no_request_fails_alone(self):
        values = {"x": 1, "y": "y" * 5_000_000, "z": 1}
        results = self.db.batch({"table": "notes", "key": key, "put": value} for key, value in values.items())
        self.assertEqual({result["key"]: result["status"] for result in results}, {"x": 201, "y": 413, "z": 201})

    def test_a_refused_part_reports_the_earlier_results(self):
        error = self.interruption(None, {**FORBIDDEN, "index": 7})
        self.assertEqual((len(error.results), error.unknown, error.cause.index), (1000, 0, 1007))
        self.assert_applied_once(error.repeat())
        self.assertEqual(len(self.first.keys), 4)

    def test_a_part_in_doubt_is_repeated_in_its_region(self):
        error = self.interruption("lose")
        self.assertEqual((error.results, error.unknown, error.region), ([], 1000, self.first.url))
        self.assert_applied_once(error.repeat())
        self.assertEqual((self.first.keys, len(self.second.keys)), ([self.prefix] * 2, 2))

    def test_bad_input_or_a_refused_first_part_writes_nothing(self):
        self.assertRaises(ValueError, self.db.batch, [*self.writes, {"table": "notes", "key": "a", "put": 1e999}])
        self.assertRaisesRegex(ValueError, "room", self.db.batch, self.writes, idempotency_key="k" * 250)
        self.assertRaisesRegex(Refused, "too_many_entries", self.db.transact, self.writes)
        self.first.faults.append(FORBIDDEN)
        self.assertRaises(Refused, self.proxied.batch, self.writes)
        self.assertEqual(list(self.db.scan("hits", prefix=self.prefix)), [])
