"""Clients that write new keys, and remember which writes were acknowledged.

Any call may fail on a bad network, and the write may then exist or not. So a failed call proves nothing.
"""

import dataclasses
import itertools
import threading
import time

from upgrade.assertions import expect, until
from upgrade.region import Region

from .cluster import item_path, send_once


@dataclasses.dataclass
class AcknowledgedWrite:
    key: str
    value: int
    answered_at: float


class Writer(threading.Thread):
    def __init__(self, region: Region, table: str, pause_s: float) -> None:
        """Starts to write."""
        super().__init__(name=f"{table} at {region.name}", daemon=True)
        self.region = region
        self.table = table
        self.pause_s = pause_s
        self.acknowledged: list[AcknowledgedWrite] = []
        self.failed_calls = 0
        self.last_error: object = None
        self.stopping = threading.Event()
        self.start()

    def run(self) -> None:
        for nth in itertools.count():
            key = f"{self.region.name}-{nth}"
            answer = send_once(self.region, "PUT", item_path(self.table, key), nth)
            if answer.status < 300:
                self.acknowledged.append(AcknowledgedWrite(key, nth, time.monotonic()))
            else:
                self.failed_calls += 1
                self.last_error = answer
            if self.stopping.wait(self.pause_s):
                return


def wait_for_writes(writers: list[Writer], count: int) -> None:
    """Waits until each writer has `count` more writes acknowledged."""
    goals = {writer: len(writer.acknowledged) + count for writer in writers}

    def behind() -> object:
        return {writer.name: writer.last_error for writer in writers if len(writer.acknowledged) < goals[writer]} or None

    until(f"each client gets {count} more writes acknowledged", behind)


def stop_writers(writers: list[Writer]) -> None:
    for writer in writers:
        writer.stopping.set()
    for writer in writers:
        writer.join()


def expect_acknowledged_writes(region: Region, writers: list[Writer]) -> None:
    for writer in writers:
        items = region.items(writer.table)
        for write in writer.acknowledged:
            expect(f"the acknowledged {write.key} of {writer.table} at {region.name}", items.get(write.key), write.value)
