"""The last release, and what a binary says of itself. Update the two constants after each release."""

import dataclasses
import pathlib
import re
import subprocess

from .assertions import TIMEOUT_S, Failure

LAST_RELEASE = "3e4103df"
# Whether this tree speaks a newer protocol than that release.
HAS_NEW_PROTOCOL = True


@dataclasses.dataclass
class Release:
    binary: pathlib.Path
    version: str
    # The first characters of the commit that the binary was built from.
    commit: str

    def __str__(self) -> str:
        return f"{self.version} ({self.commit})"

    def remembers_declared_homes(self) -> bool:
        """In 0.4.0, every move of a table declares its new home."""
        return self.version != "0.4.0"

    def has_archive(self) -> bool:
        return self.version != "0.4.0"


def identify(binary: str | pathlib.Path) -> Release:
    output = subprocess.check_output([binary, "--version"], text=True, timeout=TIMEOUT_S).strip()
    parts = re.fullmatch(r"tombolo (\S+) \((.+)\)", output)
    if parts is None:
        raise Failure(f"{binary} names no release and commit: {output}")
    return Release(pathlib.Path(binary), version=parts[1], commit=parts[2])
