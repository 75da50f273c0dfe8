"""What the regions of one run share: the folders and credentials of `tombolo init`, the ports and the database."""

import os
import pathlib
import ssl
import subprocess

from .assertions import TIMEOUT_S, Failure
from .releases import Release

NAMES = ["a", "b", "c"]
# The offsets of a region's ports, as `tombolo init` lays them out. Each further region adds 10.
API = 1
ADMIN = 2
REPLICATION = 3
REDIS = 4


def clean_environment() -> dict[str, str]:
    """The caller's variables must not configure a region or a command."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("TOMBOLO_", "OTEL_"))}


class Site:
    def __init__(self, release: Release, base_port: int, data: pathlib.Path, logs: pathlib.Path) -> None:
        """Runs the release's `tombolo init`, whose settings require TLS on every port and a token from every client."""
        self.base_port = base_port
        self.data = data
        self.logs = logs
        # Without a database, the regions are on files.
        self.database_url: str | None = None
        # Further variables for the next start of a region.
        self.variables: dict[str, dict[str, str]] = {}

        members = [f"{name}={self.address(name)}:{self.port(name, REPLICATION)}" for name in NAMES]
        command = [str(release.binary), "init", *members, "--cluster=upgrade-check", f"--dir={data}"]
        init = subprocess.run(command, env=clean_environment(), capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
        if init.returncode != 0:
            raise Failure(f"tombolo init failed: {init.stderr}")
        self.ca_file = data / "admin" / "ca.pem"
        self.tls = ssl.create_default_context(cafile=self.ca_file)
        # A call that names no other access token sends this one.
        self.token = (data / "admin" / "token").read_text().strip()

    def address(self, region: str) -> str:
        return "127.0.0.1"

    def launcher(self, region: str) -> list[str]:
        """Returns the command that runs a program on the region's host. Here all regions share this one."""
        return []

    def port(self, region: str, listener: int) -> int:
        return self.base_port + 10 * NAMES.index(region) + listener

    def settings_file(self, region: str) -> pathlib.Path:
        return self.data / region / "tombolo.toml"

    def region_environment(self, region: str) -> dict[str, str]:
        """Adds settings to those of the file."""
        variables = clean_environment() | self.variables.pop(region, {})
        variables["TOMBOLO__LISTEN__REDIS"] = f"127.0.0.1:{self.port(region, REDIS)}"
        # The old release must leave items in the state file too, and not only in the journal.
        variables["TOMBOLO__OVERLAY__SEAL_BYTES"] = "262144"
        if self.database_url:
            variables["TOMBOLO__STORAGE__URL"] = self.database_url
            variables["TOMBOLO__STORAGE__SINGLE_COPY"] = "true"
            # A busy machine must not end the lease.
            variables["TOMBOLO__STORAGE__LEASE_MS"] = "10000"
        return variables

    def command_environment(self, region: str) -> dict[str, str]:
        """Points the command line at a region."""
        variables = clean_environment()
        variables["TOMBOLO_URL"] = f"https://{self.address(region)}:{self.port(region, API)}"
        variables["TOMBOLO_CA"] = str(self.ca_file)
        variables["TOMBOLO_TOKEN"] = self.token
        return variables
