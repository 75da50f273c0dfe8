"""What an operator does and sees during an upgrade: table calls, homes and the doctor."""

import itertools
import subprocess

from .assertions import TIMEOUT_S, expect, until
from .region import Region
from .releases import Release
from .tables import STRATEGIES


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


def wait_for_homes(region: Region, tables: list[str], names: list[str]) -> None:
    """`tables` are the tables' paths."""

    def elsewhere() -> object:
        homes = [region.admin("GET", f"{table}/home") for table in tables]
        return [home for home in homes if home["home"] not in names or home["state"] != "serving"] or None

    until(f"{region.name} knows a serving home among {names}", elsewhere)


def move_homes(regions: list[Region], tables: list[str], to: Region) -> None:
    for table in tables:
        to.admin("POST", f"{table}/home", {"region": to.name})
    for region in regions:
        wait_for_homes(region, tables, [to.name])


def check_doctor(release: Release, region: Region, is_mixed: bool) -> None:
    command = [str(release.binary), "doctor"]
    variables = region.site.command_environment(region.name)

    def wrong() -> object:
        report = subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
        return None if "examined 3 regions" in report.stdout and ("(versions)" in report.stdout) == is_mixed else report

    until("the doctor tells whether the releases differ", wrong)


def declare_homes(region: Region, tables: list[str], home: str) -> None:
    """Moves during an upgrade from 0.4.0 change the declared homes, so the manual declares them again."""
    for table in tables:
        region.call("PATCH", table, {"strategy": {"mode": "leader_follower", "home": home}})


def check_declared_homes(regions: list[Region], tables: list[str], home: str) -> None:
    for table in tables:
        for region in regions:
            report = region.admin("GET", f"{table}/home")
            expect(f"the declared home of {table} at {region.name}", report["declared_home"], home)


def move_back(release: Release, region: Region, tables: list[str], home: str) -> None:
    command = [str(release.binary), "failover", "--back"]
    variables = region.site.command_environment(region.name)

    def failure() -> object:
        run = subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
        return run if run.returncode else None

    until("the tables move back", failure)
    wait_for_homes(region, tables, [home])
