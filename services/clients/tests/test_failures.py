"""These tests lose answers, cut links and kill regions under the Python client."""

import itertools
import unittest
from unittest import mock

from tombolo import OutcomeUnknown, PositionExpired, Refused, Unreachable
from tombolo.testing import start_cluster

from clients import Client
from demo import demo
from faults import Proxy, links, until

ONE = {"increment": 1}
HOME = {"mode": "leader_follower", "home": "us-east", "acks": "semi_sync"}
WRITTEN = {"status": 201}
HOMELESS = {"status": 503, "code": "home_unavailable", "detail": "planted", "outcome": "not_applied"}
UNANSWERED = {**HOMELESS, "status": 504, "code": "forward_unanswered", "outcome": "unknown"}
MISMATCH = {**HOMELESS, "status": 412, "code": "version_mismatch"}


def entries(*results):
    return {"status": 200, "results": results}


class LostAnswers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(demo("--wan", "none"))
        cls.db = cls.enterClassContext(Client(cls.cluster.urls[0]))
        cls.db.define_table("hits", {"type": "counter"})
        cls.db.define_table("homed", {"type": "counter", "strategy": HOME})
        cls.db.define_table("notes", {"type": "register"})

    def behind(self, *faults, **options):
        """Returns a client whose first region has these faults, and the proxies of both its regions."""
        first = self.enterContext(Proxy(self.cluster.urls[0], list(faults)))
        second = self.enterContext(Proxy(self.cluster.urls[1], []))
        return Client([first.url, second.url], **options), first, second

    def test_a_write_that_may_have_arrived_is_repeated_in_its_region_with_its_key(self):
        db, first, second = self.behind("lose", "502", {"status": 503, "code": "starting"})
        self.assertEqual(db.patch("hits", "lost", ONE)["value"], 1)
        self.assertEqual((len(first.keys), len(set(first.keys)), second.keys), (4, 1, []))

    def test_a_transaction_and_a_batch_apply_once(self):
        for name in ("transact", "batch"):
            db, _, _ = self.behind("lose")
            results = getattr(db, name)([{"table": "hits", "key": name, "patch": ONE}])
            item = self.db.get("hits", name)
            self.assertEqual((item["value"], item["version"]), (1, results[0]["version"]))

    def test_an_unknown_outcome_is_reported_and_can_be_repeated(self):
        db, first, second = self.behind("lose", retry_s=0)
        with self.assertRaises(OutcomeUnknown) as caught:
            db.patch("hits", "unknown", ONE)
        self.assertEqual((caught.exception.region, [caught.exception.idempotency_key]), (first.url, first.keys))
        self.assertEqual(caught.exception.repeat()["value"], 1)
        self.assertEqual(second.keys, [])

    def test_an_unknown_outcome_does_not_pass_on_the_advice_to_retry(self):
        cause = Refused({"status": 503, "code": "starting", "detail": "Starting", "remedy": "Retry."})
        for key, step in [
            ("k", "Call repeat() on this error, or read the item."),
            (None, "Read the present state before you write again."),
        ]:
            self.assertEqual(
                str(OutcomeUnknown(cause, "a", key, lambda: None)),
                "The write to a may have taken effect: Starting (starting)\n"
                f"help: {step} A new call can apply the write twice.",
            )

    def stopped_clock(self):
        """Returns the clock by which the client repeats. Only a test moves it, through `return_value`."""
        clock = self.enterContext(mock.patch("tombolo._cluster.time")).monotonic
        clock.return_value = 1000
        return clock

    def test_a_life_goes_with_each_key_and_only_on_request(self):
        db, first, second = self.behind("lose", idempotency_ttl_s=600)
        self.assertEqual(db.patch("hits", "life", ONE)["value"], 1)
        db.with_session().batch([{"table": "hits", "key": "life", "patch": ONE}], idempotency_key="own")
        db.define_table("hits", {"type": "counter"})
        db.patch("hits", "life", ONE, idempotency_key=None)
        self.assertEqual(first.key_lives + second.key_lives, ["600", "600", "600", "600", None])
        db, first, _ = self.behind()
        db.patch("hits", "life", ONE)
        self.assertEqual(first.key_lives, [None])

    def test_a_life_is_a_whole_number_of_seconds(self):
        for life in (0, -1, 1.5, 60.0, True, "60"):
            with self.assertRaisesRegex(ValueError, "idempotency_ttl_s"):
                Client(self.cluster.urls, idempotency_ttl_s=life)

    def test_a_call_stops_repeating_at_half_the_life(self):
        clock = self.stopped_clock()
        db, first, second = self.behind("lose", "lose", idempotency_ttl_s=600, retry_s=3600)

        def answer_late():
            clock.return_value += 200

        # After each lost answer the client reads the table's strategy in the other region.
        second.faults.extend([answer_late] * 2)
        self.assertRaises(OutcomeUnknown, db.patch, "hits", "half", ONE)
        self.assertEqual((len(first.keys), second.keys), (2, []))

    def test_half_the_life_counts_from_the_first_attempt_through_repeat(self):
        clock = self.stopped_clock()
        db, first, _ = self.behind("lose", "lose", idempotency_ttl_s=600, retry_s=0)
        with self.assertRaises(OutcomeUnknown) as caught:
            db.patch("hits", "old", ONE)
        clock.return_value += 299
        with self.assertRaises(OutcomeUnknown) as repeated:
            caught.exception.repeat()
        self.assertEqual(len(first.keys), 2)
        clock.return_value += 1
        with self.assertRaisesRegex(OutcomeUnknown, "Half of idempotency_ttl_s") as late:
            repeated.exception.repeat()
        self.assertEqual(first.keys, [late.exception.idempotency_key] * 2)

    def test_a_write_without_effect_is_refused_at_half_the_life(self):
        clock = self.stopped_clock()
        clock.side_effect = itertools.count(1000, 300)
        db, first, _ = self.behind({"status": 429, "code": "rate_limited"}, idempotency_ttl_s=600, retry_s=3600)
        self.assertRaises(Refused, db.patch, "hits", "never", ONE)
        self.assertEqual(len(first.keys), 1)

    def test_a_refused_repetition_leaves_the_outcome_unknown(self):
        db, _, _ = self.behind("lose", {"status": 401, "code": "unauthenticated"})
        self.assertRaises(OutcomeUnknown, db.patch, "hits", "refused", ONE)

    def test_a_refused_entry_of_a_repeated_batch_has_an_unknown_outcome(self):
        db, _, _ = self.behind("lose")
        writes = [{"table": "hits", "key": "absent", "patch": ONE, "if_match": "*"}]
        self.assertEqual([db.batch(writes)[0]["outcome"] for _ in range(2)], ["unknown", "not_applied"])

    def test_a_batch_is_repeated_in_its_region_with_its_key_while_a_failover_fails_an_entry(self):
        attempts = entries(WRITTEN, UNANSWERED, HOMELESS, HOMELESS), entries(HOMELESS, MISMATCH, MISMATCH, WRITTEN)
        db, first, second = self.behind(*attempts)
        results = db.batch([{"table": "hits", "key": key, "patch": ONE} for key in "abcd"])
        self.assertEqual(results, [WRITTEN, {**MISMATCH, "outcome": "unknown"}, MISMATCH, WRITTEN])
        self.assertEqual((len(first.keys), len(set(first.keys)), second.keys), (2, 1, []))

    def test_a_batch_that_cannot_outlast_a_failover_returns_the_results_that_it_has(self):
        writes = [{"table": table, "key": "outlast", "patch": ONE} for table in ("hits", "homed")]
        first = entries(WRITTEN, HOMELESS)
        db, _, _ = self.behind(first, retry_s=0)
        self.assertEqual(db.batch(writes), [WRITTEN, HOMELESS])
        db, _, _ = self.behind(first)
        self.assertEqual(db.batch(writes, idempotency_key=None), [WRITTEN, HOMELESS])
        db, _, _ = self.behind(first, "lose", {"status": 401, "code": "unauthenticated"})
        self.assertEqual(db.batch(writes), [WRITTEN, {**HOMELESS, "outcome": "unknown"}])

    def test_the_last_unit_is_sold_once_although_answers_are_lost(self):
        self.db.define_table("stock", {"type": "bounded_counter"})
        db, _, _ = self.behind("lose")
        db.put("stock", "pot", {"floor": 2, "value": 3})
        db, _, second = self.behind("lose")
        sold = db.patch("stock", "pot", {"decrement": 1}, timeout_ms=10_000)
        self.assertEqual((sold["value"], second.keys), (2, []))
        item = self.db.get("stock", "pot")
        self.assertEqual((item["value"], item["floor"], sum(item["shares"].values())), (2, 2, 0))
        with self.assertRaises(Refused) as caught:
            self.db.patch("stock", "pot", {"decrement": 1}, timeout_ms=10_000)
        self.assertEqual(caught.exception.code, "below_floor")

    def test_an_exhausted_allowance_is_not_repeated(self):
        exhausted = {"status": 409, "code": "allowance_exhausted", "shares": {"eu-west": 4}}
        db, first, second = self.behind(exhausted)
        with self.assertRaises(Refused) as caught:
            db.patch("stock", "tea", {"decrement": 1})
        self.assertEqual((caught.exception.problem["shares"], len(first.keys), second.keys), ({"eu-west": 4}, 1, []))
        # The lost attempt may still be borrowing, so the refusal of its repetition decides nothing.
        db, first, second = self.behind("lose", exhausted)
        self.assertRaises(OutcomeUnknown, db.patch, "hits", "exhausted", ONE)
        self.assertEqual((len(first.keys), second.keys), (2, []))

    def test_a_write_without_a_key_is_not_repeated(self):
        db, first, second = self.behind("lose")
        self.assertRaises(OutcomeUnknown, db.patch, "hits", "keyless", ONE, idempotency_key=None)
        self.assertEqual((first.keys, second.keys), ([None], []))

    def test_a_durable_home_lets_any_region_repeat(self):
        db, first, second = self.behind("lose")
        self.assertEqual(db.patch("homed", "a", ONE)["value"], 1)
        self.assertEqual((len(first.keys), first.keys), (1, second.keys))

    def test_a_harmless_write_may_move(self):
        db, first, second = self.behind("lose")
        db.put("notes", "a", 1, repeat_anywhere=True)
        self.assertEqual((len(first.keys), first.keys), (1, second.keys))

    def test_a_write_without_effect_moves_and_a_rate_limit_does_not(self):
        db, first, second = self.behind({"status": 429, "code": "rate_limited"}, {"status": 503, "code": "stopping"})
        self.assertEqual(db.patch("hits", "moved", ONE)["value"], 1)
        self.assertEqual((len(first.keys), len(second.keys)), (2, 1))

    def test_a_scan_and_a_count_go_on_beyond_an_empty_page(self):
        pages = [
            {"status": 200, "items": items, "count": len(items), "next": cursor}
            for items, cursor in [([{"key": "a"}], "1"), ([], "2"), ([{"key": "b"}], None)]
        ]
        db, _, _ = self.behind(*pages, *pages)
        self.assertEqual(([item["key"] for item in db.scan("notes")], db.count("notes")), (["a", "b"], 2))

    def test_ensure_table_survives_a_lost_refusal_and_a_concurrent_change(self):
        self.db.define_table("cache", {"type": "register", "ttl_ms": 1000})
        db, _, second = self.behind("lose")
        second.faults.append(lambda: self.db.alter_table("cache", {"ttl_ms": 3000}))
        self.assertEqual(db.ensure_table("cache", {"type": "register", "ttl_ms": 3000})["ttl_ms"], 3000)
        self.assertEqual(len(second.keys), 3)

    def test_an_expired_position_ends_the_feed(self):
        # A position from another demo includes changes that no region of this one has.
        with demo("--regions", "us-east") as other, Client(other.urls) as db:
            db.define_table("hits", {"type": "counter"})
            db.patch("hits", "a", ONE)
            position = db.changes("now")["next"]
        self.assertRaises(PositionExpired, next, self.db.follow(position))

    def test_an_unmet_write_concern_can_be_awaited_again(self):
        links(self.cluster, "pause", 2)
        try:
            with Client(self.cluster.urls, retry_s=0) as db, self.assertRaises(OutcomeUnknown) as caught:
                db.patch("hits", "concern", ONE, w=3, timeout_ms=500)
        finally:
            links(self.cluster, "resume", 2)
        self.assertEqual(caught.exception.cause.code, "write_concern_unmet")

        def is_confirmed():
            try:
                return caught.exception.repeat()["value"] == 1
            except OutcomeUnknown:
                return False

        until(is_confirmed)
        db.close()

    def test_a_session_covers_all_concurrent_answers(self):
        links(self.cluster, "pause", 2)
        self.addCleanup(links, self.cluster, "resume", 2)
        cut_off = self.enterContext(Client(self.cluster.urls[2]))
        cut_off.put("notes", "far", 1)
        # Each of these sessions stands for the answer to one concurrent call. Together they exceed a header.
        others = [self.db.with_session() for _ in range(200)]
        for other in others:
            other.put("notes", "near", 1)
        tokens = ",".join(client.session for client in [cut_off, *others])
        db = self.enterContext(Client(self.cluster.urls[0], session=tokens, retry_s=0, on_session_loss="wait"))
        with self.assertRaises(Refused) as caught:
            db.get("notes", "far", wait_ms=1)
        self.assertEqual(caught.exception.code, "stale_replica")
        self.assertNotIn(",", db.session)
        links(self.cluster, "resume", 2)
        self.assertEqual(db.get("notes", "far", wait_ms=10_000)["value"], 1)


class RegionDown(unittest.TestCase):
    def test_calls_pages_and_the_feed_go_on_in_the_next_region(self):
        with start_cluster(tls=True) as cluster:
            db = self.enterContext(Client(cluster.urls, token=cluster.token, ca=cluster.ca))
            db.define_table("hits", {"type": "counter"})
            feed = db.follow(db.changes("now")["next"], table="hits")
            for key in "abc":
                db.patch("hits", key, ONE, w=3)
            scan = db.scan("hits", limit=1)
            self.assertEqual((next(scan)["key"], next(feed)["key"]), ("a", "a"))
            cluster.kill("us-east")
            self.assertEqual(db.patch("hits", "d", ONE, w=2)["value"], 1)
            self.assertEqual([item["key"] for item in scan], list("bcd"))
            self.assertEqual([change["key"] for change in itertools.islice(feed, 3)], list("bcd"))
        with self.assertRaises(Unreachable):
            Client(cluster.urls, retry_s=0).patch("hits", "e", ONE)
