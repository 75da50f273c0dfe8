"""These tests make each call of the Python client, over TLS and with a token."""

import importlib.resources
import itertools
import re
import socket
import ssl
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from tombolo import ConditionFailed, Refused, Unreachable

from clients import Client
from demo import demo
from faults import tombolo, until

AWKWARD_KEYS = ["7", "007", "a b+c", "a/b//c", "50%", "%2F", "?x=1&y#z", "../up", "ü€😀", '"quoted"']


class Calls(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(demo("--secure", "--wan", "none"))
        cls.db = cls.enterClassContext(Client(cls.cluster.urls, token=cls.cluster.token, ca=cls.cluster.ca))

    def define(self, **definition):
        name = self.id().rpartition(".test_")[2][:63]
        self.db.define_table(name, {"type": "document", **definition})
        return name

    def refusal(self, call, *arguments, **options):
        with self.assertRaises(Refused) as caught:
            call(*arguments, **options)
        return caught.exception

    def test_a_session_from_a_damaged_cookie_is_refused_as_a_bad_token(self):
        for cookie in ("junk", "a\nb", "€"):
            self.assertEqual(self.refusal(self.db.with_session(cookie).tables).code, "bad_session_token")

    def test_the_installed_package_declares_its_types(self):
        self.assertTrue(importlib.resources.files("tombolo").joinpath("py.typed").is_file())

    def test_a_table_is_defined_altered_and_dropped(self):
        table = self.define()
        self.assertEqual(self.db.alter_table(table, {"ttl_ms": 60_000})["ttl_ms"], 60_000)
        self.assertIn(self.db.table(table), self.db.tables())
        self.db.drop_table(table)
        self.assertEqual(self.refusal(self.db.get, table, "a").code, "no_such_table")
        self.assertEqual(self.refusal(self.db.delete, table, "a").code, "no_such_table")

    def test_keys_stay_text(self):
        table = self.define(type="register")
        for key in AWKWARD_KEYS:
            self.assertEqual(self.db.put(table, key, key)["key"], key)
            self.assertEqual(self.db.get(table, key)["value"], key)
            self.assertEqual([item["key"] for item in self.db.scan(table, prefix=key)], [key])
        for key in AWKWARD_KEYS * 2:
            self.db.delete(table, key)
            self.assertIsNone(self.db.get(table, key))

    def test_values_stay_exact(self):
        table = self.define(type="register")
        for value in (None, False, 0, "", [], {}, 2**70 + 1, "\u2028\n"):
            self.db.put(table, "a", value)
            self.assertEqual(self.db.get(table, "a")["value"], value)
        self.assertRaises(ValueError, self.db.put, table, "a", float("nan"))
        self.assertEqual(self.refusal(self.db.put, table, "a", "x" * 1_100_000).code, "value_too_large")

    def test_a_document_changes_field_by_field(self):
        table = self.define(fields={"/views": {"type": "counter"}, "/tags": {"type": "set"}})
        self.db.put(table, "a", {"name": "Ann", "old": 1})
        self.assertEqual(self.db.merge(table, "a", {"old": None, "n": 1})["value"], {"name": "Ann", "n": 1})
        operations = {"increment": {"/views": 2}, "add": {"/tags": ["x"]}, "unset": ["/n"]}
        self.assertNotIn("value", self.db.patch(table, "a", operations, minimal=True))
        self.assertEqual(self.db.get(table, "a")["value"], {"name": "Ann", "views": 2, "tags": ["x"]})

    def test_a_condition_guards_a_write(self):
        table = self.define(type="register")
        version = self.db.put(table, "a", 1, if_none_match="*")["version"]
        self.assertRaises(ConditionFailed, self.db.put, table, "a", 2, if_none_match="*")
        self.db.put(table, "a", 2, if_match=version)
        self.assertRaises(ConditionFailed, self.db.delete, table, "a", if_match=version)
        self.assertRaises(ValueError, self.db.put, table, "a", 3, if_match=None)
        self.assertEqual(self.db.get(table, "a")["value"], 2)

    def test_an_item_expires(self):
        table = self.define(ttl_ms=3_600_000)
        self.assertIn("expires_at", self.db.put(table, "default", {"a": 1}))
        self.assertNotIn("expires_at", self.db.put(table, "kept", {"a": 1}, ttl_ms="none"))
        self.db.put(table, "brief", {"a": 1}, ttl_ms=1)
        until(lambda: self.db.get(table, "brief") is None)
        self.assertEqual([item["key"] for item in self.db.scan(table)], ["default", "kept"])

    def test_a_transaction_fails_whole_and_a_batch_by_entry(self):
        table = self.define()
        self.db.put(table, "b", {"n": 0})
        writes = [{"table": table, "key": key, "put": {"n": 1}, "if_none_match": "*"} for key in "ab"]
        error = self.refusal(self.db.transact, writes)
        self.assertEqual((type(error), error.index), (ConditionFailed, 1))
        self.assertIsNone(self.db.get(table, "a"))
        self.assertEqual([result["status"] for result in self.db.batch(writes)], [201, 412])
        version = self.db.get(table, "b")["version"]
        results = self.db.transact(
            [
                {"table": table, "key": "a", "delete": True},
                {"table": table, "key": "b", "patch": {"merge": {"n": 2}}, "if_match": version},
                {"table": table, "key": "c", "check": True, "if_none_match": "*"},
            ]
        )
        a, b = self.db.get_many([(table, "a"), (table, "b")])
        self.assertEqual((a, b["value"], b["version"]), (None, {"n": 2}, results[1]["version"]))

    def test_a_scan_pages(self):
        table = self.define(type="register")
        self.db.batch({"table": table, "key": key, "put": 1} for key in "abcde")
        self.assertEqual([item["key"] for item in self.db.scan(table, limit=2)], list("abcde"))
        items = list(self.db.scan(table, from_="b", to="e", reverse=True, keys_only=True, limit=2))
        self.assertEqual([(item["key"], "value" in item) for item in items], [(key, False) for key in "dcb"])

    def test_an_index_tells_a_string_from_a_number(self):
        table = self.define()
        values = {"number": 7, "text": "7", "true": True, "word": "true", "odd": 'a&b="c" +'}
        self.db.batch([{"table": table, "key": key, "put": {"v": value, "n": 0}} for key, value in values.items()])
        self.db.batch([{"table": table, "key": f"k{n}", "put": {"v": "k", "n": n}} for n in range(12)])
        self.db.alter_table(table, {"indexes": {"by_v": {"fields": ["/v", "/n"]}}})
        until(lambda: [index["state"] for index in self.db.indexes(table)] == ["ready"])

        def keys(**options):
            return [item["key"] for item in self.db.query(table, "by_v", limit=2, **options)]

        for key, value in values.items():
            self.assertEqual(keys(equal=[value]), [key])
        self.assertEqual(keys(equal=["k"], from_=8, to=11, reverse=True), ["k10", "k9", "k8"])
        self.assertEqual(keys(from_="7", to="8"), ["text"])
        self.assertRaises(TypeError, keys, equal="k")

    def test_the_feed_continues_a_scan(self):
        table = self.define(type="register")
        self.db.put(table, "before", 0)
        position = self.db.scan_page(table)["position"]
        self.db.put(table, "a", 1)
        self.db.delete(table, "before")
        a, before = itertools.islice(self.db.follow(position, table=table), 2)
        self.assertEqual((a["key"], a["value"], before["key"], before["deleted"]), ("a", 1, "before", True))
        self.db.put(table, "a", 2)
        latest = self.db.changes(position, table=table, latest=True)["changes"]
        self.assertCountEqual([entry["key"] for entry in latest], ["a", "before"])

    def test_scans_queries_and_counts_take_a_filter(self):
        table = self.define(indexes={"by_tag": {"fields": ["/tag"]}})
        self.db.batch({"table": table, "key": f"{n:04}", "put": {"n": n, "tag": "7", "x": "&ü"}} for n in range(50))
        until(lambda: self.db.indexes(table)[0]["state"] == "ready")
        last = {"n": {"$gt": 48}, "x": "&ü"}
        options = {"filter": last, "fields": ["/n", "/x"]}
        for items in (self.db.scan(table, **options), self.db.query(table, "by_tag", equal=["7"], **options)):
            self.assertEqual([item["value"] for item in items], [{"n": 49, "x": "&ü"}])
        self.assertEqual(self.db.count(table), 50)
        self.assertEqual(self.db.count(table, from_="0010", to="0020"), 10)
        self.assertEqual(self.db.count(table, index="by_tag", equal=["7"], filter=last), 1)
        self.assertRaises(TypeError, self.db.count, table, equal=["7"])

    def test_the_feed_marks_items_that_do_not_match(self):
        table = self.define()
        position = self.db.scan_page(table)["position"]
        for n in (1, 2):
            self.db.put(table, str(n), {"n": n, "x": 0})
        one, two = itertools.islice(self.db.follow(position, table=table, filter={"n": 2}, fields=["/x"]), 2)
        self.assertEqual((one["matches"], "value" in one, two["value"]), (False, False, {"x": 0}))

    def test_ensure_table_makes_the_safe_changes_and_names_the_others(self):
        first = {"type": "document"}
        second = {**first, "fields": {"/votes": {"type": "counter"}}}
        self.db.ensure_table("ensured", first)
        grown = self.db.ensure_table("ensured", second)
        self.assertEqual((list(grown["fields"]), self.db.ensure_table("ensured", first)), (["/votes"], grown))
        third = {**second, "ttl_ms": 1000, "indexes": {"by_n": {"fields": ["/n"]}}}
        error = self.refusal(self.db.ensure_table, "ensured", third)
        [unsafe] = error.problem["differences"]
        self.assertEqual((unsafe["member"], list(self.db.table("ensured")["indexes"])), ("ttl_ms", ["by_n"]))
        self.assertIn(unsafe["detail"], str(error))

    def test_a_conflict_is_listed_read_and_settled(self):
        table = self.define(type="register", resolver="max")
        for key, value in itertools.product(("a/b", "c"), (2, 1)):
            self.db.put(table, key, value)
        conflict, other = self.db.conflicts(table=table, limit=1)
        self.assertEqual((conflict["key"], conflict["kept"]["value"], conflict["lost"]["value"]), ("a/b", 2, 1))
        self.assertEqual(self.db.history(table, "a/b")["conflicts"], [conflict])
        for decision, state in (("dismiss", "dismissed"), ("undo", "open"), ("dismiss", "dismissed")):
            self.assertEqual(self.db.settle(conflict, decision)["state"], state)
            self.assertEqual(self.db.conflict(conflict)["state"], state)
        self.assertEqual(list(self.db.conflicts(table=table, state="open")), [other])
        self.assertEqual(self.refusal(self.db.settle, other, "restore").code, "would_lose_again")
        self.assertIsNone(self.db.conflict({**conflict, "key": "c"}))
        self.assertIsNone(self.db.history(table, "absent"))

    def test_a_token_confines_a_client(self):
        table = self.define(type="register")
        token = tombolo(self.cluster, "tokens", "create", "ann", "--scopes", "read,write", "--key-prefix", "ann:")
        url = self.cluster.urls[0]
        with Client(url, token=lambda: f"{token}\n", ca=self.cluster.ca, session=self.db.session) as ann:
            ann.put(table, "ann:1", 1)
            self.assertEqual(self.refusal(ann.put, table, "bob:1", 1).code, "forbidden")
        with Client(self.cluster.urls, ca=self.cluster.ca) as nobody:
            self.assertEqual(self.refusal(next, nobody.follow("now")).code, "unauthenticated")

    def test_a_wrong_or_missing_authority_is_named_without_a_repetition(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        tombolo(self.cluster, "certs", "init", "--cluster", "other", "--dir", folder)
        # A bound port without a listener stands for a region that is down.
        down = self.enterContext(socket.socket())
        down.bind(("127.0.0.1", 0))
        urls = [*self.cluster.urls, f"https://127.0.0.1:{down.getsockname()[1]}"]
        for sleep in ("time.sleep", "asyncio.sleep"):
            self.enterContext(mock.patch(sleep, side_effect=AssertionError("the client waits to repeat")))
        for ca in (None, f"{folder}/ca.pem"):
            db = Client(urls, token=self.cluster.token, ca=ca)
            named = "`ca` names the cluster's certificate authority.*CERTIFICATE_VERIFY_FAILED"
            self.assertRaisesRegex(Unreachable, named, db.put, "any", "a", 1)
            self.assertRaisesRegex(Unreachable, named, next, db.follow("now"))
        self.assertRaisesRegex(FileNotFoundError, "authority.*absent.pem", Client, urls, ca=f"{folder}/absent.pem")
        self.assertRaisesRegex(ssl.SSLError, "authority.*ca.key", Client, urls, ca=f"{folder}/ca.key")

    def test_a_certificate_for_another_host_is_named_and_spares_the_other_regions(self):
        # Every name leads to the demo, whose certificates do not list this one.
        misnamed = re.sub("//[^:]+", "//other.example", self.cluster.urls[0])
        resolve = socket.getaddrinfo
        self.enterContext(mock.patch("socket.getaddrinfo", lambda _, *rest: resolve("127.0.0.1", *rest)))
        access = {"token": self.cluster.token, "ca": self.cluster.ca}
        self.assertRaisesRegex(Unreachable, "another host", Client(misnamed, **access).tables)
        with Client([misnamed, self.cluster.urls[1]], **access) as db:
            self.assertEqual(db.tables(), self.db.tables())

    def test_threads_share_a_client(self):
        table = self.define(type="counter")
        with ThreadPoolExecutor(16) as threads:
            list(threads.map(lambda _: self.db.patch(table, "a", {"increment": 1}), range(200)))
        self.assertEqual(self.db.get(table, "a")["value"], 200)
        self.assertNotIn(",", self.db.session)
