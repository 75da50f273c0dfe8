"""The scenarios that CI judges. Each runs in a sandbox of its own, and returns a line about what it saw.

They judge only what must never happen, and what must happen in the end. A busy machine may slow them down, fail
calls and move homes, so the times and counts in their lines are not judged.
"""

import time

from upgrade.assertions import Failure, expect, until
from upgrade.operations import wait_for_homes
from upgrade.region import Region, wait_for_equal_digests

from .cluster import (
    HOME_TABLE,
    STRATEGIES,
    Cluster,
    has_arrived,
    item_path,
    links,
    random_text,
)
from .download import Download
from .network import Network
from .writers import Writer, expect_acknowledged_writes, stop_writers, wait_for_writes

WRITE_PAUSE_S = 0.3
# A transfer takes about half a minute. TCP doubles its timeout at each repeated loss, so a rare one takes far longer.
TRANSFER_TIMEOUT_S = 420
# A link that reconnects every few seconds does not stay down this long.
STAYS_DOWN_S = 5
# A queue shifts a clock's sample by half its delay, and regions tolerate 1 s.
DEEP_QUEUE_S = 3


def random_loss(binary: str) -> str:
    """At 10 % of loss, a large value arrives, every strategy takes writes, and no acknowledged write is lost."""
    network = Network()
    cluster = Cluster(binary, network)
    origin, *peers = cluster.regions
    network.lose_packets(10)
    writers = [Writer(region, table, WRITE_PAUSE_S) for region in cluster.regions for table in STRATEGIES]
    wait_for_writes(writers, 10)

    value = random_text(1_000_000)
    origin.call("PUT", item_path("multi", "large"), value)
    seconds = wait_for_arrival(peers, "large")
    wait_for_writes(writers, 10)

    network.stop_losing_packets()
    expect_convergence(cluster, writers)
    expect_values(cluster, {"large": value})
    acknowledged = sum(len(writer.acknowledged) for writer in writers)
    failed = sum(writer.failed_calls for writer in writers)
    return f"1 MB arrived in {seconds:.0f} s; {acknowledged} writes were acknowledged, and {failed} calls failed"


def thin_line(binary: str) -> str:
    """A backlog of 3 MB arrives over 2 Mbit/s with a queue of 1 s."""
    network = Network()
    cluster = Cluster(binary, network)
    origin, *peers = cluster.regions
    network.limit_upload(origin.name, kbit_per_s=2000, queue_ms=1000)

    values = {f"part-{nth}": random_text(1_000_000) for nth in range(3)}
    for key, value in values.items():
        origin.call("PUT", item_path("multi", key), value)
    seconds = sum(wait_for_arrival(peers, key) for key in values)

    wait_for_equal_digests(cluster.regions)
    expect_values(cluster, values)
    return f"3 MB arrived in {seconds:.0f} s"


def mtu_black_hole(binary: str) -> str:
    """A home that cannot pass large packets shows as down and is replaced, and the doctor names the MTU."""
    network = Network()
    cluster = Cluster(binary, network)
    home, *others = cluster.regions
    writers = [Writer(region, "home", WRITE_PAUSE_S) for region in others]
    wait_for_writes(writers, 3)
    cluster.restore_home()

    network.lose_large_packets(home.name, bytes_max=1400)
    value = random_text(4000)
    home.call("PUT", item_path("multi", "large"), value)
    wait_until_links_stay_down(others, home.name)
    for region in others:
        wait_for_homes(region, [HOME_TABLE], [other.name for other in others])
    wait_for_writes(writers, 3)
    for region in (home, others[0]):
        wait_for_advice(cluster, region, "MTU")

    network.stop_losing_packets()
    cluster.wait_for_links()
    expect_convergence(cluster, writers)
    expect_values(cluster, {"large": value})
    return "the home moved, the doctor named the MTU, and the regions converged after the repair"


def full_queue(binary: str) -> str:
    """No clock counts as wrong while another program's download fills a region's queue, or while that drains."""
    network = Network()
    cluster = Cluster(binary, network)
    crowded, server, _ = cluster.regions
    network.limit_download(crowded.name, kbit_per_s=2000, queue_ms=6000)
    depths_s: list[float] = []

    def watch(seconds: int) -> float:
        """Returns the queue's longest delay."""
        deepest_s = 0.0
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            expect_no_wrong_clock(cluster)
            deepest_s = max(deepest_s, network.download_queue_s(crowded.name))
            time.sleep(0.25)
        return deepest_s

    def download_once() -> object:
        download = Download(network, server=server.name, client=crowded.name)
        depths_s.append(watch(20))
        download.stop()
        watch(8)
        # An early loss can keep a download from filling the queue. Such a download does not count.
        return None if sum(depth_s >= DEEP_QUEUE_S for depth_s in depths_s) == 2 else depths_s

    until(f"two downloads fill the queue to {DEEP_QUEUE_S} s", download_once, TRANSFER_TIMEOUT_S)
    cluster.wait_for_links()
    expect_no_wrong_clock(cluster)
    return f"no clock counted as wrong, with a queue of up to {max(depths_s):.1f} s"


ALL = [random_loss, thin_line, mtu_black_hole, full_queue]


def wait_for_arrival(regions: list[Region], key: str) -> float:
    """Returns the seconds that it waited."""
    started = time.monotonic()
    waiting = list(regions)

    def lacking() -> object:
        waiting[:] = [region for region in waiting if not has_arrived(region, key)]
        return [f"{region.name} lacks it" for region in waiting] or None

    until(f'the value "{key}" reaches all regions', lacking, TRANSFER_TIMEOUT_S)
    return time.monotonic() - started


def wait_until_links_stay_down(regions: list[Region], peer: str) -> None:
    down_since: float | None = None

    def unsettled() -> object:
        nonlocal down_since
        states = {region.name: links(region)[peer]["state"] for region in regions}
        if set(states.values()) != {"down"}:
            down_since = None
            return states
        down_since = down_since or time.monotonic()
        down_s = time.monotonic() - down_since
        return None if down_s >= STAYS_DOWN_S else f"they have been down for only {down_s:.1f} s"

    until(f"the links to {peer} stay down for {STAYS_DOWN_S} s", unsettled)


def wait_for_advice(cluster: Cluster, region: Region, word: str) -> None:
    def other_report() -> object:
        report = cluster.doctor(region)
        return None if word in report else report

    until(f"the doctor at {region.name} mentions {word}", other_report)


def expect_no_wrong_clock(cluster: Cluster) -> None:
    for region in cluster.regions:
        for peer, link in links(region).items():
            if link["wrong_clock"]:
                raise Failure(
                    f"all regions share one clock, but {region.name} reports that of {link['wrong_clock']} as wrong: "
                    f"its link to {peer} has a skew of {link['clock_skew_ms']} ms and a round trip of {link['rtt_ms']} ms"
                )


def expect_convergence(cluster: Cluster, writers: list[Writer]) -> None:
    """Stops the writers. All regions must then end identical, and with every acknowledged write."""
    stop_writers(writers)
    wait_for_equal_digests(cluster.regions)
    for region in cluster.regions:
        expect_acknowledged_writes(region, writers)


def expect_values(cluster: Cluster, values: dict[str, str]) -> None:
    for region in cluster.regions:
        differing = [key for key, value in values.items() if region.call("GET", item_path("multi", key))["value"] != value]
        expect(f"the list of damaged values at {region.name}", differing, [])
