"""These tests take a region from the Python client, with writes that no other region has."""

import itertools
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from tombolo import OutcomeUnknown, Refused
from tombolo.testing import start_cluster

from clients import Client
from demo import demo
from faults import Proxy, links, until

ONE = {"increment": 1}
HOME = {"mode": "leader_follower", "home": "eu-west", "acks": "async"}
# Nothing will arrive, so the region need not wait.
NOW = {"wait_ms": 0}


class RegionCutOff(unittest.TestCase):
    """The first region has no links. The client under test knows only the second, unless a test says otherwise."""

    @classmethod
    def setUpClass(cls):
        # A definition waits this long for the region that is away.
        cls.enterClassContext(mock.patch.dict("os.environ", TOMBOLO__REPLICATION__DEFINITION_TIMEOUT_MS="1500"))
        cls.cluster = cls.enterClassContext(demo("--wan", "none"))
        cls.away = cls.enterClassContext(Client(cls.cluster.urls[0]))
        cls.near = cls.enterClassContext(Client(cls.cluster.urls[1]))
        cls.near.define_table("hits", {"type": "counter"})
        cls.near.define_table("homed", {"type": "counter", "strategy": HOME})
        cls.near.define_table("votes", {"type": "register", "strategy": {"mode": "quorum"}})
        until(lambda: len(cls.away.tables()) == 3)
        links(cls.cluster, "pause", 0)
        cls.away.patch("hits", "stranded", ONE)

    def setUp(self):
        self.key = self.id().rpartition(".")[2]
        self.enterContext(mock.patch("logging.Logger.warning"))

    def client(self, urls=None, **options):
        """Returns a client whose session has the stranded write."""
        options = {"session": self.away.session, "retry_s": 0, **options}
        return self.enterContext(Client(urls or self.cluster.urls[1], **options))

    def refusal(self, call, *arguments, **options):
        with self.assertRaises(Refused) as caught:
            call(*arguments, **options)
        return caught.exception.code, caught.exception.session_lost

    def test_every_kind_of_call_reports_the_loss_once(self):
        write = {"table": "hits", "key": self.key, "patch": ONE}
        homed = {**write, "table": "homed"}
        calls = [
            lambda db: db.get("hits", "stranded", **NOW),
            lambda db: db.get_many([("hits", "stranded")], **NOW),
            lambda db: list(db.scan("hits", **NOW)),
            lambda db: db.tables(**NOW),
            lambda db: db.changes("now"),
            lambda db: db.patch("hits", self.key, ONE, **NOW),
            lambda db: db.patch("homed", self.key, ONE, **NOW),
            lambda db: db.transact([write], **NOW),
            lambda db: db.batch([write, homed], **NOW),
        ]

        def check(call, db):
            self.assertEqual(self.refusal(call, db), ("stale_replica", True))
            call(db)

        with ThreadPoolExecutor(len(calls)) as threads:
            list(threads.map(check, calls, [self.client() for _ in calls]))
        self.assertEqual([self.near.get(table, self.key)["value"] for table in ("hits", "homed")], [3, 2])

    def test_a_batch_with_other_results_reports_the_loss_in_its_entries(self):
        writes = [{"table": table, "key": self.key, "patch": ONE} for table in ("hits", "homed")]
        # The proxy stands for a batch of which one part has passed.
        results = [{"key": "a", "status": 201}, {"key": "b", "status": 503, "code": "stale_replica"}]
        proxy = self.enterContext(Proxy(self.cluster.urls[1], [{"status": 200, "results": results}]))
        db = self.client(proxy.url)
        self.assertEqual([result.get("session_lost") for result in db.batch(writes)], [None, True])
        self.assertEqual([result["status"] for result in db.batch(writes)], [200, 200])

    def test_the_option_goes_on_silently_or_keeps_waiting(self):
        self.assertEqual(self.client(on_session_loss="continue").patch("hits", self.key, ONE, **NOW)["value"], 1)
        db = self.client(on_session_loss="wait").with_session(self.away.session)
        for _ in range(2):
            self.assertEqual(self.refusal(db.get, "hits", "stranded", **NOW), ("stale_replica", False))
        self.assertEqual(self.away.with_session(db.session).get("hits", "stranded")["value"], 1)
        self.assertRaises(ValueError, self.client, on_session_loss="ignore")

    def test_the_session_keeps_the_writes_that_reachable_regions_have(self):
        db = self.client()
        db.patch("hits", self.key, ONE, consistency="eventual")
        self.assertEqual(self.refusal(db.get, "hits", self.key, **NOW), ("stale_replica", True))
        # The region without links lacks that write, so it cannot serve the session.
        behind = self.client(self.cluster.urls[0], session=db.session, on_session_loss="wait")
        self.assertEqual(self.refusal(behind.get, "hits", self.key, **NOW), ("stale_replica", False))

    def test_a_session_that_some_region_serves_is_kept(self):
        # The bound fails in every region, but the first still has the session's write.
        db = self.client([self.cluster.urls[1], self.cluster.urls[0]])
        bounded = {"max_staleness_ms": 1, **NOW}
        self.assertEqual(self.refusal(db.get, "hits", "stranded", **bounded), ("stale_replica", False))
        self.assertEqual(db.get("hits", "stranded", **NOW)["value"], 1)

    def test_the_feed_goes_on_and_leaves_the_report_to_a_call_that_needs_the_session(self):
        position = self.near.changes("now")["next"]
        self.near.patch("hits", self.key, ONE)
        db = self.client()
        self.assertEqual(next(db.follow(position, table="hits"))["key"], self.key)
        self.assertEqual(db.get("hits", self.key, consistency="eventual")["value"], 1)
        self.assertEqual(self.refusal(db.get, "hits", self.key), ("stale_replica", True))
        self.assertEqual(db.get("hits", self.key)["value"], 1)

    def test_a_late_answer_does_not_bring_the_lost_write_back(self):
        def meanwhile():
            reports.append(self.refusal(db.get, "hits", self.key, **NOW))

        reports = []
        db = self.client(self.enterContext(Proxy(self.cluster.urls[1], [meanwhile])).url)
        db.patch("hits", self.key, ONE, consistency="eventual")
        self.assertEqual((reports, db.get("hits", self.key, **NOW)["value"]), ([("stale_replica", True)], 1))

    def test_a_write_that_may_have_been_forwarded_is_not_applied_without_its_session(self):
        unanswered = {"status": 504, "code": "forward_unanswered", "outcome": "unknown"}
        db = self.client(self.enterContext(Proxy(self.cluster.urls[1], [unanswered])).url)
        with self.assertRaises(OutcomeUnknown) as caught:
            db.patch("hits", self.key, ONE, **NOW)
        self.assertEqual(self.refusal(db.get, "hits", self.key, **NOW), ("stale_replica", True))
        self.assertRaises(OutcomeUnknown, caught.exception.repeat)
        self.assertIsNone(db.get("hits", self.key, **NOW))

    def test_a_region_that_stays_silent_gets_no_further_write(self):
        proxy = self.enterContext(Proxy(self.cluster.urls[0], ["lose"] * 10))
        db = self.client([proxy.url, self.cluster.urls[1]])
        self.assertRaises(OutcomeUnknown, db.patch, "hits", self.key, ONE, **NOW)
        self.assertEqual(self.refusal(db.patch, "hits", self.key, ONE, **NOW), ("stale_replica", True))
        self.assertEqual((db.patch("hits", self.key, ONE)["value"], len(proxy.keys)), (1, 1))

    def test_a_loss_that_a_region_declares_is_reported_once(self):
        proxy = self.enterContext(Proxy(self.cluster.urls[1], ["drop"]))
        db = self.client(proxy.url, session="")
        self.assertEqual(db.patch("hits", self.key, ONE)["value"], 1)
        self.assertEqual(self.refusal(db.patch, "hits", self.key, ONE), ("stale_replica", True))
        proxy.faults.append("drop")
        self.assertEqual(self.refusal(db.get, "hits", self.key), ("stale_replica", True))
        self.assertEqual(db.get("hits", self.key)["value"], 1)
        proxy.faults.append("drop")
        self.assertEqual(self.client(proxy.url, session="", on_session_loss="wait").get("hits", self.key)["value"], 1)

    def test_a_table_changes_once_a_majority_has_agreed(self):
        db = self.client(session="", retry_s=60)
        self.assertEqual(db.define_table("labels", {"type": "set"}), db.table("labels"))
        self.assertEqual(db.alter_table("labels", {"ttl_ms": 60_000})["ttl_ms"], 60_000)
        db.drop_table("labels")
        self.assertEqual(self.refusal(db.table, "labels"), ("no_such_table", False))

    def test_the_session_covers_an_agreed_definition(self):
        db = self.client(session="", retry_s=60)
        db.define_table("tags", {"type": "set"})
        behind = self.client(self.cluster.urls[0], session=db.session, on_session_loss="wait")
        self.assertEqual(self.refusal(behind.get, "tags", "a", **NOW), ("stale_replica", False))

    def test_an_agreed_change_passes_its_warning_on(self):
        pending = {"status": 503, "code": "definition_pending", "outcome": "applied_locally", "warning": "few copies"}
        db = self.client(self.enterContext(Proxy(self.cluster.urls[1], [pending])).url)
        with mock.patch("logging.Logger.warning") as warn:
            self.assertEqual(db.alter_table("hits", {"ttl_ms": 60_000})["warning"], "few copies")
        warn.assert_called_with("few copies")

    def test_new_quorums_and_an_undecided_definition_stay_in_doubt(self):
        pending = {"status": 503, "code": "definition_pending", "outcome": "applied_locally", "regions": ["us-east"]}
        proxy = self.enterContext(Proxy(self.cluster.urls[1], [pending]))
        self.assertRaises(OutcomeUnknown, self.client(proxy.url).alter_table, "votes", {"strategy": {"r": 1}})
        proxy.faults.append({**pending, "outcome": "unknown"})
        self.assertRaises(OutcomeUnknown, self.client(proxy.url).define_table, "hits", {"type": "counter"})


class RegionKilled(unittest.TestCase):
    def test_eight_threads_write_through_the_loss_of_their_region(self):
        cluster = self.enterContext(start_cluster())
        db = self.enterContext(Client(cluster.urls, retry_s=1))
        db.define_table("hits", {"type": "counter"})
        cluster.cut("us-east")
        is_dead = threading.Event()
        confirmed = []
        doubtful = {}
        reports = []

        def write(thread):
            """Counts each key once, until five writes that began after the kill have succeeded."""
            keys = (f"{thread}-{number}" for number in itertools.count())
            left = 5
            while left and len(reports) <= 8:
                key = next(keys)
                is_late = is_dead.is_set()
                try:
                    db.patch("hits", key, ONE)
                    confirmed.append(key)
                    left -= is_late
                except OutcomeUnknown as error:
                    doubtful[key] = error
                except Refused as error:
                    reports.append((error.code, error.session_lost))

        with self.assertLogs("tombolo"), ThreadPoolExecutor(8) as threads:
            writers = threads.map(write, range(8))
            until(lambda: len(confirmed) >= 40)
            cluster.kill("us-east")
            is_dead.set()
            list(writers)
        self.assertEqual(reports, [("stale_replica", True)])

        def counts():
            return {item["key"]: item["value"] for item in db.scan("hits", consistency="quorum", r=3, wait_ms=10_000)}

        cluster.restart("us-east")
        for error in doubtful.values():
            error.repeat()
        cluster.heal()
        self.assertEqual(counts(), dict.fromkeys([*confirmed, *doubtful], 1))
