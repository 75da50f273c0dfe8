"""These tests run the shop's logic in three regions."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from tombolo import Client

import shop
from demo import demo
from faults import links, until


class Shop(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(demo("--wan", "none"))
        cls.regions = [cls.enterClassContext(Client(url)) for url in cls.cluster.urls]
        cls.db = cls.regions[0]
        shop.install(cls.db)

    def everywhere(self):
        """Returns a client for each region, with all that the first has seen."""
        return [db.with_session(self.db.session) for db in self.regions]

    def left(self, product):
        return self.db.get("stock", product, consistency="strong")["value"]["left"]

    def test_an_address_has_one_account(self):
        def attempt(db):
            try:
                return shop.sign_up(db, "7", "Ann"), db
            except shop.Declined:
                return None

        with ThreadPoolExecutor(3) as threads:
            [(customer, db)] = filter(None, threads.map(attempt, self.everywhere()))
        self.assertEqual(shop.find_customer(self.regions[2].with_session(db.session), "7"), customer)
        self.assertRaises(shop.Declined, shop.find_customer, self.db, "nobody@example.org")

    def test_concurrent_edits_of_a_profile_and_a_cart_all_hold(self):
        customer = shop.sign_up(self.db, "bob@example.org", "Bob")
        near, _, far = self.everywhere()
        far.get("profiles", customer)
        links(self.cluster, "pause", 2)
        try:
            shop.edit_profile(near, customer, {"name": "Robert"})
            shop.add_to_cart(near, customer, "tea", 1)
            # A region that is cut off cannot meet the shop's w=2, so these two writes go without it.
            far.merge("profiles", customer, {"city": "Sydney"})
            far.patch("carts", customer, {"increment": {"/lines/tea/qty": 2}})
        finally:
            links(self.cluster, "resume", 2)
        both = self.db.with_session(f"{near.session},{far.session}")
        profile = both.get("profiles", customer, wait_ms=10_000)["value"]
        self.assertEqual(profile, {"email": "bob@example.org", "name": "Robert", "city": "Sydney"})
        self.assertEqual(shop.read_cart(both, customer)[0], {"tea": 3})

    def test_a_login_expires(self):
        lasting = shop.log_in(self.db, "carol")
        self.db.alter_table("logins", {"ttl_ms": 1})
        self.addCleanup(self.db.alter_table, "logins", {"ttl_ms": shop.TABLES["logins"]["ttl_ms"]})
        brief = shop.log_in(self.db, "carol")
        for db in self.everywhere():
            until(lambda db=db: shop.logged_in(db, brief) is None)
            self.assertEqual(shop.logged_in(db, lasting), "carol")

    def test_the_last_teapot_is_sold_once(self):
        def buy(db, customer):
            shop.add_to_cart(db, customer, "mug", 1)
            shop.add_to_cart(db, customer, "pot", 1)
            try:
                shop.check_out(db, customer)
            except shop.Declined as error:
                return str(error)
            return shop.latest_orders(db, customer)[0]["cents"]

        with ThreadPoolExecutor(3) as threads:
            results = list(threads.map(buy, self.everywhere(), "xyz"))
        self.assertCountEqual(results, [3800, "Too little pot is left", "Too little pot is left"])
        shop.install(self.db)
        self.assertEqual((self.left("mug"), self.left("pot")), (4, 0))

    def test_a_cart_is_ordered_once_and_orders_come_newest_first(self):
        shop.add_to_cart(self.db, "dan", "tea", 2)
        lines, _ = shop.read_cart(self.db, "dan")
        key = shop.check_out(self.db, "dan")
        shop.place_order(self.everywhere()[2], key, "dan", lines)
        self.assertRaises(shop.Declined, shop.check_out, self.db, "dan")
        shop.add_to_cart(self.db, "dan", "tea", 1)
        shop.check_out(self.db, "dan")
        self.assertEqual([order["lines"] for order in shop.latest_orders(self.db, "dan")], [{"tea": 1}, {"tea": 2}])
        self.assertEqual(self.left("tea"), 17)
