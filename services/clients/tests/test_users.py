"""These tests act for several users through one client."""

import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from tombolo import OutcomeUnknown, Refused
from tombolo.testing import start_cluster

from clients import Client
from faults import Proxy


class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        settings = '[jwt]\nkey_prefix = "{sub}/"'
        cls.cluster = cls.enterClassContext(start_cluster(regions=["us-east"], tokens=True, settings=settings))
        cls.db = cls.enterClassContext(Client(cls.cluster.urls, token=cls.cluster.token))
        cls.db.define_table("notes", {"type": "register"})
        cls.jwts = {user: cls.cluster.sign_jwt({"sub": user, "scope": "read write"}) for user in ("ann", "bob")}

    def behind(self, *faults):
        first = self.enterContext(Proxy(self.cluster.urls[0], list(faults)))
        second = self.enterContext(Proxy(self.cluster.urls[0], []))
        return Client([first.url, second.url]), first, second

    def test_each_user_has_only_their_own_rights_and_session(self):
        def keys(user):
            client = self.db.with_token(self.jwts[user])
            self.assertEqual(client.session, "")
            client.put("notes", f"{user}/a", 1)
            return [item["key"] for item in client.with_session(client.session).scan("notes")]

        session = self.db.session
        with ThreadPoolExecutor(8) as threads:
            self.assertEqual(list(threads.map(keys, ["ann", "bob"] * 20)), [["ann/a"], ["bob/a"]] * 20)
        self.assertEqual((self.db.session, self.db.with_token("any", session).session), (session, session))

    def test_users_share_connections(self):
        self.db.tables()
        with mock.patch("socket.socket.connect", side_effect=AssertionError("the client connects again")):
            for jwt in self.jwts.values():
                self.assertEqual(len(self.db.with_token(jwt).tables()), 1)

    def test_a_missing_or_damaged_token_is_refused(self):
        for token in ("", None, lambda: None, "a\r\nb€", "x" * 1_000_000):
            self.assertRaisesRegex(Refused, "unauthenticated", self.db.with_token(token).put, "notes", "a", 1)

    def test_an_error_says_what_to_do(self):
        with self.assertRaises(Refused) as refused:
            self.db.put("none", "a", 1)
        remedy = "Check the name, or define the table."
        self.assertEqual(refused.exception.remedy, remedy)
        self.assertEqual(str(refused.exception), f'Table "none" not found (no_such_table)\nhelp: {remedy}')

    def test_a_token_that_may_change_no_table_ensures_only_what_exists(self):
        first = {"type": "document"}
        second = {**first, "indexes": {"by_n": {"fields": ["/n"]}}}
        table = self.db.define_table("ensured", second)
        self.addCleanup(self.db.drop_table, "ensured")
        ann = self.db.with_token(self.jwts["ann"])
        self.assertEqual([ann.ensure_table("ensured", it) for it in (second, first)], [table, table])
        for name, definition, cause in (
            ("ensured", {**first, "indexes": {"by_m": {"fields": ["/m"]}}}, 'may not make: .* no index "by_m"'),
            ("ensured", {"type": "set"}, 'may not make: .* "document", not "set"'),
            ("missing", first, "lacks the scope administer"),
        ):
            with self.assertRaisesRegex(Refused, cause) as refused:
                ann.ensure_table(name, definition)
            self.assertEqual(refused.exception.code, "forbidden")
            self.assertIn("`administer`", refused.exception.remedy)
        self.assertEqual([it for it in self.db.tables() if it["name"] != "notes"], [table])

    def test_only_a_fault_of_the_region_moves_other_users(self):
        for status, code in [
            (429, "rate_limited"),
            (503, "stale_replica"),
            (503, "jwks_unavailable"),
            (503, "stopping"),
        ]:
            db, _, second = self.behind({"status": status, "code": code})
            for user, jwt in self.jwts.items():
                db.with_token(jwt).put("notes", f"{user}/a", 1, idempotency_key=user)
            self.assertEqual(second.keys, {"rate_limited": [], "stopping": ["ann", "bob"]}.get(code, ["ann"]))

    def test_a_failed_token_function_does_not_hide_a_write_in_doubt(self):
        db, _, _ = self.behind("lose")
        ann = db.with_token([self.jwts["ann"]].pop)
        self.assertRaises(OutcomeUnknown, ann.put, "notes", "ann/a", 1)
        self.assertRaises(IndexError, ann.put, "notes", "ann/a", 1)
