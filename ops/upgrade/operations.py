"""What an operator does and sees during an upgrade: table calls, homes, the members and the doctor."""

import itertools
import subprocess

from .assertions import TIMEOUT_S, expect, until
from .region import API, Binary, Region
from .tables import HOME_TABLES, STRATEGIES


def check_table_calls(regions: list[Region], step: int) -> None:
    """Each region defines a table of each strategy, and the others write, alter and drop it."""
    for nth, (name, strategy) in itertools.product(range(len(regions)), STRATEGIES.items()):
        first, second, third = regions[nth:] + regions[:nth]
        table = f"{name}-{step}-by-{first.name}"
        path = f"/v1/tables/{table}"
        definition = {"type": "register", "strategy": strategy}
        first.call("PUT", path, definition, key=f"define-{table}")
        second.call("PUT", path, definition)
        second.call("PUT", f"{path}/items/k?w=3", table)
        third.call("PATCH", path, {"strategy": {"mode": "quorum", "w": 3, "r": 1}})
        expect(f"{table} at {first.name}", first.items(table), {"k": table})
        second.call("DELETE", path, key=f"drop-{table}")


def wait_for_homes(region: Region, names: list[str]) -> None:
    def elsewhere() -> object:
        homes = [region.admin("GET", f"/v1/tables/{table}/home") for table in HOME_TABLES]
        return [home for home in homes if home["home"] not in names or home["state"] != "serving"] or None

    until(f"{region.name} knows a serving home among {names}", elsewhere)


def move_homes(regions: list[Region], to: Region) -> None:
    for table in HOME_TABLES:
        to.admin("POST", f"/v1/tables/{table}/home", {"region": to.name})
    for region in regions:
        wait_for_homes(region, [to.name])


def wait_for_protocols(region: Region, outdated: list[str]) -> None:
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


def check_doctor(binary: Binary, region: Region, is_mixed: bool) -> None:
    def wrong() -> object:
        command = [str(binary), "doctor", "--url", f"127.0.0.1:{region.port(API)}"]
        report = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
        return None if "examined 3 regions" in report.stdout and ("(versions)" in report.stdout) == is_mixed else report

    until("the doctor tells whether the releases differ", wrong)
