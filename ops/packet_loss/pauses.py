"""Measures, for two binaries, how long `semi_sync` writes pause after their home is killed or frozen.

A client in each other region writes in a loop. The pause is the longest time between two acknowledgements of one
client, so it includes one ordinary write. In each round both binaries get a fresh cluster, at the same time.
"""

import itertools
import random
import signal
import statistics
import time

from .cluster import Cluster
from .network import ROUND_TRIP_MS, Network
from .sandbox import Sandbox
from .writers import Writer, stop_writers, wait_for_writes

FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP}
WRITE_PAUSE_S = 0.02


def measure(binary: str, fault: str) -> float:
    """Runs in a sandbox, and returns the pause in seconds."""
    cluster = Cluster(binary, Network())
    home, *others = cluster.regions
    writers = [Writer(region, "home", WRITE_PAUSE_S) for region in others]
    wait_for_writes(writers, 10)
    cluster.restore_home()
    # The fault must not always meet the same phase of the heartbeats.
    time.sleep(random.random())

    last_before_fault = {writer: len(writer.acknowledged) - 1 for writer in writers}
    assert home.process
    home.process.send_signal(FAULTS[fault])
    # The old home may have answered the first of these.
    wait_for_writes(writers, 5)
    stop_writers(writers)
    return max(
        later.answered_at - earlier.answered_at
        for writer, first in last_before_fault.items()
        for earlier, later in itertools.pairwise(writer.acknowledged[first:])
    )


def report(binary: str, earlier_binary: str, rounds: int) -> None:
    print(f"The pause of semi_sync writes with {ROUND_TRIP_MS} ms of round trip: medians of {rounds} rounds")
    print("home    earlier, s  this, s  difference, s  each round's difference", flush=True)
    for fault in FAULTS:
        earlier_s: list[float] = []
        this_s: list[float] = []
        for _ in range(rounds):
            earlier = Sandbox(measure, earlier_binary, fault)
            this = Sandbox(measure, binary, fault)
            earlier_s.append(earlier.result())
            this_s.append(this.result())
        differences_s = [after - before for before, after in zip(earlier_s, this_s, strict=True)]
        medians = f"{statistics.median(earlier_s):10.2f}  {statistics.median(this_s):7.2f}"
        each = " ".join(f"{difference_s:+.2f}" for difference_s in differences_s)
        print(f"{fault}  {medians}  {statistics.median(differences_s):+13.2f}  {each}", flush=True)
