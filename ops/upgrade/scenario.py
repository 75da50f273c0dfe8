"""The steps of one run: write with the old release, upgrade under load, lose a home, and compare."""

import signal

from . import load, operations, protocols, releases, rest_load, space, tables
from .assertions import Failure
from .backups import Backups
from .conflicts import Conflicts
from .cursors import Cursors
from .deadlines import Deadlines
from .future_stamps import FutureStamps
from .large_items import LargeItems
from .region import Region, in_each, wait_for_equal_digests
from .releases import Release
from .tokens import Tokens


class Scenario:
    def __init__(self, regions: list[Region], old: Release, new: Release) -> None:
        """Starts the regions with the old release, writes with it, and starts the load."""
        print("writing every type with the old release", flush=True)
        self.regions = regions
        self.old = old
        self.new = new
        backups = Backups(regions[0], old)
        for region in regions:
            region.start(self.old)
        for region in regions:
            region.wait_ready()
        first = regions[0]
        tables.install_resolver(first)
        # These cut a region off, so they come before any table has a home.
        self.future_stamps = FutureStamps(regions, old)
        self.conflicts = Conflicts(regions)
        self.large_items = LargeItems(regions)
        space.create(regions)
        self.protocols = protocols.Protocols(regions)
        # This replaces the operator's token. It comes before the load, because an idempotency key belongs to its token.
        self.tokens = Tokens(regions)
        self.tokens.check()
        tables.define(first)
        # Only the old release writes this client's own items.
        self.retired = load.Client("retired", first)
        for _ in range(load.ROUNDS):
            self.retired.write_round()
        backups.check_restore(new)
        self.clients = [load.Client(region.name, region) for region in regions]
        for client in self.clients:
            client.start()
        load.wait_for_rounds(self.clients)
        self.large_items.write_until_paged(regions)
        self.cursors = Cursors(first)
        self.deadlines = Deadlines(first)

    def run(self) -> int:
        """Returns the number of the load's writes."""
        self.upgrade_and_go_back()
        for nth in range(len(self.regions)):
            self.upgrade(nth)
        if not self.old.remembers_declared_homes():
            operations.declare_homes(self.regions[0], tables.HOME_TABLES, tables.HOME)
        operations.check_declared_homes(self.regions, tables.HOME_TABLES, tables.HOME)
        print("writing the large items, until every region has written pages", flush=True)
        self.large_items.write_until_paged(self.regions)
        self.lose_home()
        operations.move_back(self.new, self.regions[0], tables.HOME_TABLES, tables.HOME)
        load.stop(self.clients)
        writers = [*self.clients, self.retired]
        self.compare(writers)
        self.restart_and_stop(writers)
        return sum(client.writes() for client in writers)

    def start(self, region: Region, release: Release) -> None:
        region.start(release)
        region.wait_ready()
        region.call("GET", f"{space.PREFIX}/readyz")

    def restart_under_load(self, region: Region, release: Release) -> None:
        region.stop()
        self.start(region, release)
        load.wait_for_rounds(self.clients)

    def upgrade_and_go_back(self) -> None:
        """The manual promises a way back until the last region is upgraded."""
        region = self.regions[0]
        print(f"upgrading {region.name}, and taking it back", flush=True)
        operations.move_homes(self.regions, tables.HOME_TABLES, self.regions[-1])
        for release in (self.new, self.old):
            self.restart_under_load(region, release)
            self.large_items.write(region)
            self.large_items.check(region)
            if release is self.new:
                # The old release must read these tokens from the new one's data.
                self.tokens.create_in(region)
        self.conflicts.check(region)
        self.tokens.check()

    def upgrade(self, nth: int) -> None:
        region = self.regions[nth]
        print(f"upgrading {region.name}, then calling tables and trying tokens", flush=True)
        # The manual moves the homes away before a restart. Here they go to a region of either release.
        operations.move_homes(self.regions, tables.HOME_TABLES, self.regions[nth - 1])
        self.restart_under_load(region, self.new)
        operations.check_table_calls(self.regions, nth)

        is_last = region is self.regions[-1]
        operations.check_doctor(self.new, region, is_mixed=not is_last and self.old.version != self.new.version)
        protocol = self.protocols.check(upgraded=self.regions[: nth + 1])
        print(f"the recorded protocol is {protocol}", flush=True)
        self.future_stamps.check(region, protocol)
        # While the releases are mixed, the second of these regions runs the old one.
        for issuer in self.regions[nth : nth + 2]:
            self.tokens.create_in(issuer)
        self.tokens.check()
        self.conflicts.check(region)
        self.large_items.write(self.regions[0])

    def lose_home(self) -> None:
        home, *others = self.regions
        print(f"moving the homes to {home.name}, and killing it", flush=True)
        home_tables = tables.HOME_TABLES + space.HOME_TABLES
        operations.move_homes(self.regions, home_tables, home)
        load.wait_for_rounds(self.clients)
        home.stop(signal.SIGKILL)
        operations.wait_for_homes(others[0], home_tables, [region.name for region in others])
        load.wait_for_rounds(self.clients[1:])
        self.start(home, self.new)
        load.wait_for_rounds(self.clients)

    def compare(self, writers: list[load.Client]) -> None:
        print("repeating every increment, and comparing", flush=True)
        in_each(self.regions, lambda region: load.repeat_increments(region, writers))
        wait_for_equal_digests(self.regions)
        wait_for_equal_digests(space.members(self.regions), space.PREFIX)
        self.protocols.check(upgraded=self.regions)
        for region in self.regions:
            load.check(region, writers)
            self.conflicts.check(region)
            self.cursors.check(region)
            self.deadlines.check(region)
        rest_load.sell_out(self.regions[0], [client.rest for client in writers])
        self.conflicts.settle(self.regions)

    def restart_and_stop(self, writers: list[load.Client]) -> None:
        print("restarting each region", flush=True)
        for region in self.regions:
            self.large_items.check(region)
            region.stop()
            if releases.HAS_NEW_PROTOCOL and region.site.database_url is None:
                protocols.check_data_is_refused(region, self.old)
            self.start(region, self.new)
            self.large_items.check(region)
            space.check(region, [client.space for client in writers])
        self.tokens.check()

        for region in self.regions:
            region.stop()
            if "panicked" in region.log.read_text():
                raise Failure(f"{region.name} panicked")
