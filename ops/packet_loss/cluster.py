"""A region on each host of a network, with the settings, certificates and token of `tombolo init`."""

import base64
import os
import subprocess
from typing import Any

from upgrade.assertions import TIMEOUT_S, until
from upgrade.connections import Answer
from upgrade.region import Region
from upgrade.releases import Release, identify
from upgrade.site import ADMIN, API, NAMES, Site, clean_environment

from .network import Network, host_address
from .sandbox import FOLDER

BASE_PORT = 7400
HOME = NAMES[0]
HOME_TABLE = "/v1/tables/home"
# Each is a table of registers. All timeouts keep their defaults.
STRATEGIES = {
    "multi": {"mode": "multi_leader"},
    "home": {"mode": "leader_follower", "home": HOME, "acks": "semi_sync"},
    "quorum": {"mode": "quorum", "preset": "balanced"},
}


class NetworkSite(Site):
    def __init__(self, release: Release, network: Network) -> None:
        self.network = network
        super().__init__(release, BASE_PORT, data=FOLDER / "data", logs=FOLDER)

    def address(self, region: str) -> str:
        return host_address(region)

    def launcher(self, region: str) -> list[str]:
        return self.network.hosts[region].launcher

    def region_environment(self, region: str) -> dict[str, str]:
        return clean_environment()


class Cluster:
    def __init__(self, binary: str, network: Network) -> None:
        """Returns when all links are up, and every region knows the tables."""
        self.release = identify(binary)
        self.site = NetworkSite(self.release, network)
        self.regions = [Region(name, self.site) for name in NAMES]
        for region in self.regions:
            region.start(self.release)
        for region in self.regions:
            region.wait_ready()
        self.wait_for_links()
        for table, strategy in STRATEGIES.items():
            for region in self.regions:
                region.call("PUT", f"/v1/tables/{table}", {"type": "register", "strategy": strategy})

    def wait_for_links(self) -> None:
        def not_up() -> object:
            states = {(region.name, peer): link["state"] for region in self.regions for peer, link in links(region).items()}
            return {ends: state for ends, state in states.items() if state != "up"} or None

        until("all links are up", not_up)

    def restore_home(self) -> None:
        """Waits until the first region is the home. A busy machine may have moved it, and may refuse a move."""
        path = f"{HOME_TABLE}/home"

        def elsewhere() -> object:
            homes = [region.admin("GET", path) for region in self.regions]
            if all(home["home"] == HOME and home["state"] == "serving" for home in homes):
                return None
            return self.regions[0].connections.send(ADMIN, "POST", path, {"region": HOME}, {}, self.site.token)

        until(f"{HOME} is the home", elsewhere)

    def doctor(self, region: Region) -> str:
        command = [str(self.release.binary), "doctor"]
        variables = self.site.command_environment(region.name)
        report = subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
        return report.stdout + report.stderr


def links(region: Region) -> dict[str, Any]:
    """Returns the region's links by peer."""
    return {link["peer"]: link for link in region.admin("GET", "/v1/links")["links"]}


def item_path(table: str, key: str) -> str:
    return f"/v1/tables/{table}/items/{key}"


def send_once(region: Region, method: str, path: str, body: object = None) -> Answer:
    return region.connections.send(API, method, path, body, {}, region.site.token)


def has_arrived(region: Region, key: str) -> bool:
    """Returns whether the region's copy of the multi-leader table has the key."""
    return send_once(region, "GET", item_path("multi", key)).status == 200


def random_text(size_bytes: int) -> str:
    """Returns a value that compresses by only a quarter."""
    return base64.b64encode(os.urandom(size_bytes)).decode()[:size_bytes]
