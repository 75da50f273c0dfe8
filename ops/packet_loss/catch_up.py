"""Measures how fast a backlog catches up under random loss, beside one plain TCP stream on the same path.

The two run at the same time, and the path has no limit of bandwidth for which they could compete. Both rates count
TCP's payload once. A change counts with its compressed size, and only when the peer has applied it.
With BBR the rates are so high that a small machine's processors may limit both.
"""

import dataclasses
import statistics
import time

from upgrade.assertions import until
from upgrade.region import Region

from .cluster import Cluster, has_arrived, item_path, links, random_text
from .download import Download
from .network import ROUND_TRIP_MS, Network
from .sandbox import Sandbox

LOSS_PERCENTS = [1, 3, 5, 10]
CHANGE_BYTES = 500_000
# The origin stays this many changes ahead, which is more than TCP's buffers hold.
BACKLOG_CHANGES = 24
WARM_UP_S = 10
ROUND_S = 45
# A round goes on until the next arrival, so that it holds whole changes, but for no longer than this.
OVERTIME_S_MAX = 15
# A fast round ends early, because the regions keep their data in memory.
ROUND_CHANGES_MAX = 100


@dataclasses.dataclass
class Round:
    backlog_bytes_per_s: float
    stream_bytes_per_s: float


class Backlog:
    def __init__(self, origin: Region, peer: Region) -> None:
        self.origin = origin
        self.peer = peer
        self.written = 0
        self.arrived = 0

    def write(self) -> None:
        self.origin.call("PUT", item_path("multi", f"change-{self.written}"), random_text(CHANGE_BYTES))
        self.written += 1

    def refill(self) -> None:
        while self.written < self.arrived + BACKLOG_CHANGES:
            self.write()

    def count_arrivals(self) -> int:
        """Returns the number of changes that have arrived since the last call."""
        before = self.arrived
        while has_arrived(self.peer, f"change-{self.arrived}"):
            self.arrived += 1
        return self.arrived - before

    def measure_change_bytes(self) -> int:
        """Returns the size of one change on the wire. The path must not lose packets yet."""
        before = links(self.peer)[self.origin.name]["bytes_received"]
        self.write()
        until("the first change arrives", lambda: None if self.count_arrivals() else "it has not")
        return int(links(self.peer)[self.origin.name]["bytes_received"] - before)


def measure_round(backlog: Backlog, change_bytes: int, download: Download, length_s: int) -> Round:
    started = time.monotonic()
    stream_bytes_before = download.received_bytes
    changes = 0
    while True:
        backlog.refill()
        time.sleep(0.1)
        arrivals = backlog.count_arrivals()
        changes += arrivals
        seconds = time.monotonic() - started
        if (arrivals and seconds >= length_s) or seconds >= length_s + OVERTIME_S_MAX or changes >= ROUND_CHANGES_MAX:
            return Round(changes * change_bytes / seconds, (download.received_bytes - stream_bytes_before) / seconds)


def measure(binary: str, congestion_control: str, loss_percent: int, rounds: int) -> list[dict[str, float]]:
    """Runs in a sandbox."""
    network = Network(congestion_control)
    origin, peer, third = Cluster(binary, network).regions
    # It could relay the changes, over another path.
    third.kill()
    backlog = Backlog(origin, peer)
    change_bytes = backlog.measure_change_bytes()
    download = Download(network, server=origin.name, client=peer.name)
    # Both connections have then carried one change's bytes without loss, which lets TCP find its pace.
    until("the stream begins", lambda: None if download.received_bytes >= change_bytes else download.received_bytes)
    network.lose_packets(loss_percent)
    measure_round(backlog, change_bytes, download, WARM_UP_S)
    return [dataclasses.asdict(measure_round(backlog, change_bytes, download, ROUND_S)) for _ in range(rounds)]


def print_row(loss_percent: int, sandbox: Sandbox) -> None:
    rounds = [Round(**fields) for fields in sandbox.result()]
    backlog = statistics.median(each.backlog_bytes_per_s for each in rounds) / 1e6
    stream = statistics.median(each.stream_bytes_per_s for each in rounds) / 1e6
    # A round in which the stream stood still has no ratio.
    ratios = [each.backlog_bytes_per_s / each.stream_bytes_per_s for each in rounds if each.stream_bytes_per_s]
    median = statistics.median(ratios or [float("nan")])
    all_ratios = " ".join(f"{ratio:.2f}" for ratio in ratios)
    print(f"{loss_percent:2} %  {backlog:13.3f}  {stream:15.3f}  {median:5.2f}  {all_ratios}", flush=True)


def report(binary: str, congestion_control: str, rounds: int) -> None:
    print(f"Catching up with {congestion_control} and {ROUND_TRIP_MS} ms of round trip: medians of {rounds} rounds")
    print("loss  Tombolo, MB/s  plain TCP, MB/s  ratio  each round's ratio", flush=True)
    # Reno is slow and needs little CPU time, so its levels run side by side. BBR's rounds are short and busy.
    groups = [LOSS_PERCENTS] if congestion_control == "reno" else [[percent] for percent in LOSS_PERCENTS]
    for group in groups:
        sandboxes = {percent: Sandbox(measure, binary, congestion_control, percent, rounds) for percent in group}
        for percent, sandbox in sandboxes.items():
            print_row(percent, sandbox)
