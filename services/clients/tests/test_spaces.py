"""These tests reach a space through its members and its outsiders."""

import unittest

from tombolo import OutcomeUnknown, PositionExpired, Refused
from tombolo.testing import ClusterError, start_cluster

from clients import Client
from faults import Proxy

PROBE = "/spaces/eu/readyz"


class Spaces(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        spaces = {"eu": {"regions": ["eu-west"]}}
        cls.cluster = cls.enterClassContext(start_cluster(regions=["us-east", "eu-west"], spaces=spaces))
        cls.eu = cls.cluster.client(space="eu")
        cls.eu.define_table("hits", {"type": "counter"})

    def outsider(self, outside, *faults):
        self.cluster.put_space("eu", {"outside": outside})
        return self.enterContext(Proxy(self.cluster.urls[0], list(faults)))

    def client(self, *urls, **options):
        return self.enterContext(Client(urls, **{"space": "eu", **options}))

    def test_a_refusing_outsider_gets_no_data_even_while_it_starts(self):
        outsider = self.outsider("refuse", {"status": 503, "code": "not_ready"})
        db = self.client(outsider.url)
        db.patch("hits", "a", {"increment": 1})
        self.assertEqual(db.with_session().get("hits", "a")["value"], 1)
        self.assertEqual(outsider.paths, [PROBE] * 2)

    def test_a_configured_member_comes_before_a_named_one_and_before_a_relay(self):
        for outside in ("refuse", "relay"):
            outsider = self.outsider(outside)
            member = self.enterContext(Proxy(self.cluster.urls[1], []))
            self.client(outsider.url, member.url).tables()
            self.assertEqual((outsider.paths, member.paths), ([PROBE], [PROBE, "/spaces/eu/v1/tables"]))

    def test_a_write_in_doubt_is_not_repeated_through_a_relay(self):
        outsider = self.outsider("relay", None, "lose")
        db = self.client(outsider.url)
        self.assertRaises(OutcomeUnknown, db.patch, "hits", "b", {"increment": 1})
        self.assertEqual((len(outsider.keys), db.get("hits", "b")["value"]), (1, 1))

    def test_a_member_is_asked_for_its_role_before_a_repetition(self):
        member = self.enterContext(Proxy(self.cluster.urls[1], [None, "lose"]))
        self.client(member.url).patch("hits", "repeated", {"increment": 1})
        self.assertEqual((member.paths[-2], len(member.keys)), (PROBE, 2))

    def test_errors_name_their_cause(self):
        unusable = {"status": 421, "code": "outside_space", "members": ["a", "b"], "urls": {"a": "nonsense"}}
        outsider = self.outsider("refuse", unusable)
        self.assertRaisesRegex(Refused, "outside_space", self.client(outsider.url, retry_s=0).tables)
        self.assertRaisesRegex(Refused, "no_such_space", self.client(outsider.url, space="mars").tables)
        self.assertRaises(ValueError, self.client, outsider.url, space="")
        self.assertRaisesRegex(ClusterError, "mars", self.cluster.put_space, "eu", {"regions": ["mars"]})

    def test_sessions_cursors_positions_and_versions_end_at_the_edge_of_a_space(self):
        default = self.client(self.cluster.urls[1], retry_s=0, space="default")
        for db in (default, self.eu):
            db.define_table("notes", {"type": "register"})
            db.put("notes", "a", 1)
            db.put("notes", "b", 1)
        page = self.eu.scan_page("notes", limit=1)
        self.assertRaisesRegex(Refused, "another cluster or space", default.with_session(self.eu.session).tables)
        self.assertRaisesRegex(Refused, "bad_cursor", default.scan_page, "notes", cursor=page["next"])
        # The region asks for a retry until its peer's reports show that nobody has these changes.
        retrying = self.client(self.cluster.urls[1], retry_s=30, space="default")
        self.assertRaisesRegex(PositionExpired, "another space", retrying.changes, page["position"])
        self.assertRaises(Refused, default.put, "notes", "a", 2, if_match=page["items"][0]["version"])
