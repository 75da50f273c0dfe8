"""These tests use the blocking Python client in forked processes, over TLS and with a token."""

import multiprocessing
import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from tombolo import Client

from demo import demo


def forked(*works):
    """Runs each function in a forked process, and returns their exit codes."""
    workers = [multiprocessing.get_context("fork").Process(target=work) for work in works]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join(60)
        worker.kill()
    return [worker.exitcode for worker in workers]


class Forks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(demo("--secure", "--wan", "none"))
        cls.db = cls.enterClassContext(Client(cls.cluster.urls, token=cls.cluster.token, ca=cls.cluster.ca))

    def define_counters(self):
        name = self.id().rpartition(".test_")[2][:63]
        self.db.define_table(name, {"type": "counter"})
        return name

    def test_forked_workers_get_their_own_answers(self):
        table = self.define_counters()
        for user in range(4):
            self.db.patch(table, str(user), {"increment": 1})

        def work(key):
            for value in range(2, 22):
                written = self.db.patch(table, key, {"increment": 1})
                self.assertEqual((written["key"], written["value"]), (key, value))

        self.assertEqual(forked(*(partial(work, str(user)) for user in range(4))), [0] * 4)
        self.assertEqual([item["value"] for item in self.db.scan(table)], [21] * 4)

    def test_a_forked_worker_does_not_wait_for_a_thread_of_its_parent(self):
        parent = os.getpid()
        is_held = threading.Event()
        may_go = threading.Event()

        def token():
            if os.getpid() == parent:
                is_held.set()
                may_go.wait()
            return self.cluster.token

        # A session that is too long makes the thread ask for the token while it holds the session's lock.
        table = self.define_counters()
        others = [self.db.with_session() for _ in range(200)]
        for other in others:
            other.patch(table, "a", {"increment": 1})
        session = ",".join(other.session for other in others)
        db = self.enterContext(Client(self.cluster.urls, token=token, ca=self.cluster.ca, session=session))
        with ThreadPoolExecutor(1) as threads:
            threads.submit(db.tables)
            is_held.wait()
            codes = forked(lambda: self.assertEqual(db.get(table, "a")["value"], 200))
            may_go.set()
        self.assertEqual(codes, [0])
