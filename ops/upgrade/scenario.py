"""The steps of one run: write with the old release, upgrade under load, lose a home, and compare."""

import dataclasses
import signal

from . import load, operations, rest_load, tables
from .assertions import Failure, until
from .conflicts import Conflicts
from .cursors import Cursors
from .deadlines import Deadlines
from .large_items import LargeItems, pages_written
from .region import Binary, Region, wait_for_equal_digests


@dataclasses.dataclass
class Releases:
    old: Binary
    new: Binary
    has_new_protocol: bool


def run(regions: list[Region], releases: Releases) -> int:
    """Returns the number of the load's writes."""
    print("writing every type with the old release", flush=True)
    for region in regions:
        region.start(releases.old)
    for region in regions:
        region.wait_ready()
    first = regions[0]
    tables.install_resolver(first)
    # This cuts a region off, so it comes before any table has a home.
    conflicts = Conflicts(regions)
    large_items = LargeItems(regions)
    tables.define(first)
    # Only the old release writes this client's own items.
    retired = load.Client("retired", first)
    for _ in range(load.ROUNDS):
        retired.write_round()
    clients = [load.Client(region.name, region) for region in regions]
    for client in clients:
        client.start()
    load.wait_for_rounds(clients)
    cursors = Cursors(first)
    deadlines = Deadlines(first)

    upgrade_and_go_back(regions, releases, clients, large_items)
    conflicts.check(first)
    for nth, region in enumerate(regions):
        upgrade(regions, nth, releases, clients)
        conflicts.check(region)
        large_items.write(first)
    convert(regions, large_items)
    lose_home(regions, releases.new, clients)

    print("repeating every increment, and comparing", flush=True)
    load.stop(clients)
    clients.append(retired)
    for client in clients:
        client.rest.repeat_patches()
    wait_for_equal_digests(regions)
    for region in regions:
        operations.wait_for_protocols(region, outdated=[])
        load.check(region, clients)
        conflicts.check(region)
        cursors.check(region)
        deadlines.check(region)
    rest_load.sell_out(first, [client.rest for client in clients])
    conflicts.settle(regions)
    for region in regions:
        large_items.check(region)
        restart(region, releases.new, [])
        large_items.check(region)

    for region in regions:
        region.stop()
        if "panicked" in region.log.read_text():
            raise Failure(f"{region.name} panicked")
    return sum(client.writes() for client in clients)


def upgrade_and_go_back(regions: list[Region], releases: Releases, clients: list[load.Client], large_items: LargeItems) -> None:
    """The manual promises a way back until the last region is upgraded."""
    region = regions[0]
    print(f"upgrading {region.name}, and taking it back", flush=True)
    operations.move_homes(regions, regions[-1])
    for binary in (releases.new, releases.old):
        restart(region, binary, clients)
        large_items.write(region)
        large_items.check(region)


def convert(regions: list[Region], large_items: LargeItems) -> None:
    print("writing the large items, until every region stores pages", flush=True)

    def unconverted() -> object:
        large_items.write(regions[0])
        return [region.name for region in regions if pages_written(region) == 0] or None

    until("every region writes pages", unconverted)


def restart(region: Region, binary: Binary, clients: list[load.Client]) -> None:
    region.stop()
    region.start(binary)
    region.wait_ready()
    load.wait_for_rounds(clients)


def upgrade(regions: list[Region], nth: int, releases: Releases, clients: list[load.Client]) -> None:
    region = regions[nth]
    print(f"upgrading {region.name}, then calling tables", flush=True)
    # The manual moves the homes away before a restart. Here they go to a region of either release.
    operations.move_homes(regions, regions[nth - 1])
    restart(region, releases.new, clients)
    operations.check_table_calls(regions, nth)

    remaining = [later.name for later in regions[nth + 1 :]]
    operations.check_doctor(releases.new, region, is_mixed=bool(remaining))
    for upgraded in regions[: nth + 1]:
        operations.wait_for_protocols(upgraded, outdated=remaining if releases.has_new_protocol else [])


def lose_home(regions: list[Region], binary: Binary, clients: list[load.Client]) -> None:
    home, *others = regions
    print(f"moving the homes to {home.name}, and killing it", flush=True)
    operations.move_homes(regions, home)
    load.wait_for_rounds(clients)
    home.stop(signal.SIGKILL)
    operations.wait_for_homes(others[0], [region.name for region in others])
    load.wait_for_rounds(clients[1:])
    home.start(binary)
    home.wait_ready()
    load.wait_for_rounds(clients)
