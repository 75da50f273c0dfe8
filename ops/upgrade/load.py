"""A client in each region writes rounds until it is stopped. A round writes to every table of `tables` and `space`."""

import threading
import time

from . import couch_load, redis_load, rest_load, space
from .assertions import until
from .region import Region
from .tables import REDIS_DATABASES

# Each client gets this many rounds acknowledged between two steps.
ROUNDS = 5
# The pause between rounds leaves a small machine time for the steps, and bounds the writes to repeat and compare.
PAUSE_S = 0.3


class Client(threading.Thread):
    def __init__(self, name: str, region: Region) -> None:
        super().__init__(name=name, daemon=True)
        self.rest = rest_load.RestWriter(name, region)
        self.couch = couch_load.CouchWriter(name, region)
        self.redis = [redis_load.RedisWriter(name, region, database) for database in REDIS_DATABASES]
        self.space = space.SpaceWriter(name, region)
        self.rounds = 0
        self.is_done = False
        self.error: Exception | None = None

    def run(self) -> None:
        try:
            while not self.is_done:
                self.write_round()
                time.sleep(PAUSE_S)
        except Exception as error:  # noqa: BLE001 - the main thread raises it
            self.error = error

    def write_round(self) -> None:
        self.rest.write_round(self.rounds)
        self.couch.write_round(self.rounds)
        for writer in self.redis:
            writer.write_round(self.rounds)
        self.space.write_round(self.rounds)
        self.rounds += 1

    def writes(self) -> int:
        return self.rest.writes + self.couch.writes + self.space.writes + sum(writer.writes for writer in self.redis)


def wait_for_rounds(clients: list[Client]) -> None:
    goals = {client: client.rounds + ROUNDS for client in clients}

    def behind() -> object:
        for client in clients:
            if client.error:
                raise client.error
        return [client.name for client, goal in goals.items() if client.rounds < goal] or None

    until("every client gets writes acknowledged", behind)


def stop(clients: list[Client]) -> None:
    for client in clients:
        client.is_done = True
    for client in clients:
        client.join()
        if client.error:
            raise client.error


def repeat_increments(region: Region, clients: list[Client]) -> None:
    """Each client of the region repeats its increments, which must change nothing."""
    for client in clients:
        if client.rest.region is region:
            client.rest.repeat_patches()
            client.space.repeat_increments()


def check(region: Region, clients: list[Client]) -> None:
    """The region must hold exactly the acknowledged writes."""
    rest_load.check(region, [client.rest for client in clients])
    couch_load.check(region, [client.couch for client in clients])
    redis_load.check(region, [writer for client in clients for writer in client.redis])
    space.check(region, [client.space for client in clients])
