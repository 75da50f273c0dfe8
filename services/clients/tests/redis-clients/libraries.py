"""These tests run redis-py, Django and Celery, unchanged, against the demo of clients.test.ts."""

import os
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

from celery import chord
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import caches
from redis import Redis
from redis.exceptions import LockNotOwnedError
from tasks import divide, total

from faults import until

US, EU, AP = os.environ["REDIS_URLS"].split()
# The database whose home is EU.
HOMED = 1
BACKEND = "django.core.cache.backends.redis.RedisCache"

settings.configure(CACHES={url: {"BACKEND": BACKEND, "LOCATION": f"{url}/2"} for url in (US, EU)})


class RedisPy(unittest.TestCase):
    def connect(self, url, **options):
        return self.enterContext(Redis.from_url(url, socket_timeout=60, **options))

    def test_another_region_reads_each_type_in_both_protocols(self):
        us = self.connect(US)
        writes = us.pipeline().set(b"py:\xff", b"\x00").hset("py:hash", "a", 1).sadd("py:set", "a")
        self.assertEqual(writes.zadd("py:zset", {"a": 1.5}).rpush("py:list", "a", "b").execute(), [True, 1, 1, 1, 2])
        self.assertEqual(us.wait(2, 0), 2)
        for protocol in (2, 3):
            reads = self.connect(EU, protocol=protocol).pipeline(transaction=False)
            reads.get(b"py:\xff").hgetall("py:hash").smembers("py:set").zscore("py:zset", "a").lrange("py:list", 0, -1)
            self.assertEqual(reads.execute(), [b"\x00", {b"a": b"1"}, {b"a"}, 1.5, [b"a", b"b"]])

    def test_only_its_owner_releases_a_lock(self):
        us = self.connect(US)
        first, second = (us.lock("lock", timeout=600, blocking=False) for _ in range(2))
        self.assertEqual([first.acquire(), second.acquire(), first.extend(600)], [True, False, True])
        us.delete("lock")
        self.assertTrue(second.acquire())
        self.assertRaises(LockNotOwnedError, first.release)
        second.release()
        self.assertFalse(second.locked())

    def test_a_lock_with_a_home_excludes_all_regions(self):
        def count(client):
            for _ in range(10):
                with client.lock("lock", timeout=600, sleep=0.005, blocking_timeout=60):
                    client.set("guarded", int(client.get("guarded") or 0) + 1)

        clients = [self.connect(url, db=HOMED) for url in (US, EU, AP)]
        with ThreadPoolExecutor() as pool:
            list(pool.map(count, clients))
        self.assertEqual([client.get("guarded") for client in clients], [b"30"] * 3)


class Django(unittest.TestCase):
    def test_two_regions_share_a_cache(self):
        us, eu = caches[US], caches[EU]
        self.assertEqual([us.add("hits", 1), us.add("hits", 9), us.incr("hits", 2)], [True, False, 3])
        self.assertEqual([us.touch("hits", None), us.touch("absent")], [True, False])
        us.set_many({"user": {"name": "Zoë"}, "last": b"\xff"})
        until(lambda: eu.has_key("last"))
        self.assertEqual(eu.get_many(["hits", "user", "absent"]), {"hits": 3, "user": {"name": "Zoë"}})
        self.assertTrue(eu.clear())
        until(lambda: us.get_many(["hits", "user", "last"]) == {})

    def test_a_login_and_a_logout_hold_in_another_region(self):
        def session(url, key=None):
            settings.SESSION_CACHE_ALIAS = url
            return SessionStore(key)

        login = session(US)
        login["user"] = "ann"
        login.save()
        until(lambda: session(EU, login.session_key).load() == {"user": "ann"})
        session(EU, login.session_key).flush()
        until(lambda: session(US, login.session_key).load() == {})


class Celery(unittest.TestCase):
    def test_a_worker_runs_the_tasks_of_another_region(self):
        def environment(url):
            return dict.fromkeys(["CELERY_BROKER_URL", "CELERY_RESULT_BACKEND"], f"{url}/{HOMED}")

        command = [sys.executable, "-m", "celery", "--quiet", "--app=tasks", "worker", "--pool=solo"]
        worker = self.enterContext(subprocess.Popen([*command, "--loglevel=fatal"], env=os.environ | environment(AP)))
        self.addCleanup(worker.kill)
        os.environ.update(environment(US))
        self.assertEqual(divide.delay(84, 2).get(timeout=60), 42)
        self.assertRaises(ZeroDivisionError, divide.delay(1, 0).get, timeout=60)
        self.assertEqual(chord(divide.s(12, n) for n in (1, 2, 3))(total.s()).get(timeout=60), 22)
