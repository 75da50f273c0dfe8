"""The protocol that `default` and the space record. It must stay the old release's until the last region is upgraded."""

from . import releases, space
from .assertions import Failure, expect, until
from .region import Region
from .releases import Release


def recorded(region: Region, prefix: str) -> int | None:
    protocol: int | None = region.admin("GET", f"{prefix}/v1/members")["protocol"]
    return protocol


def wait_for_handshakes(region: Region, outdated: list[str]) -> None:
    """Waits until an upgraded region knows that exactly `outdated` lack its newest protocol."""

    def differing() -> object:
        # `upgrade_needed` omits a peer before its first handshake, so it counts only with all links up.
        links = region.admin("GET", "/v1/links")["links"]
        if any(link["state"] != "up" for link in links):
            return links
        agreement = region.admin("GET", "/v1/members")["agreement"]
        if not agreement["begun"] or agreement["silent"] or sorted(agreement["upgrade_needed"]) != outdated:
            return agreement
        return None

    until(f"{region.name} has heard all members, and lists {outdated} in upgrade_needed", differing)


class Protocols:
    def __init__(self, regions: list[Region]) -> None:
        self.regions = regions
        # Each region, with the prefix of each space that it holds.
        self.copies = [(region, "") for region in regions]
        self.copies += [(region, space.PREFIX) for region in space.members(regions)]
        self.old = self.wait_for_record(at_least=1)

    def wait_for_record(self, at_least: int) -> int:
        """Waits until all copies have recorded the same protocol, and returns it."""
        found: dict[str, int] = {}

        def differing() -> object:
            for region, prefix in self.copies:
                found[region.name + prefix] = recorded(region, prefix) or 0
            is_agreed = max(found.values()) == min(found.values()) >= at_least
            return None if is_agreed else found

        until(f"all copies record one protocol, of at least {at_least}", differing)
        return min(found.values())

    def check(self, upgraded: list[Region]) -> int:
        """Returns the recorded protocol."""
        remaining = [region.name for region in self.regions if region not in upgraded]
        for region in upgraded:
            wait_for_handshakes(region, outdated=remaining if releases.HAS_NEW_PROTOCOL else [])
        if releases.HAS_NEW_PROTOCOL and not remaining:
            return self.wait_for_record(at_least=self.old + 1)
        for region, prefix in self.copies:
            if region in upgraded:
                expect(f"the protocol in {prefix}/v1/members at {region.name}", recorded(region, prefix), self.old)
        return self.old


def check_data_is_refused(region: Region, old_release: Release) -> None:
    """The old release must not start on a stopped region's files once they have the new protocol."""
    region.start(old_release)
    if region.has_started():
        raise Failure(f"{old_release} started on the upgraded data of {region.name}")
    # A release names the protocol only if it knows the catalog's version.
    causes = ["the catalog records protocol", "unsupported version"]
    if not any(cause in region.log.read_text() for cause in causes):
        raise Failure(f"{old_release} did not refuse the data of {region.name}, but ended with {region.last_log_lines()}")
