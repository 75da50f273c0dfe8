"""The old release takes backups of a region. The new one must restore all that they hold."""

import json
import shutil
import subprocess

from .assertions import TIMEOUT_S, until
from .region import Region
from .releases import Release
from .site import clean_environment


class Backups:
    def __init__(self, region: Region, old: Release) -> None:
        """Gives the region's next start a schedule. With an archive, its first backup precedes most writes."""
        self.region = region
        self.folder = region.site.data / "backups"
        self.folder.mkdir()
        self.has_archive = old.has_archive()
        variables = {"TOMBOLO__BACKUP__DIRECTORY": str(self.folder), "TOMBOLO__BACKUP__INTERVAL_S": "86400"}
        if self.has_archive:
            variables["TOMBOLO__BACKUP__ARCHIVE_INTERVAL_S"] = "1"
        region.site.variables[region.name] = variables

    def check_restore(self, new: Release) -> None:
        """No client may write meanwhile."""
        print("restoring the old release's backups", flush=True)
        if not self.has_archive:
            self.region.admin("POST", "/v1/backups", {"path": str(self.folder / "manual")})
        target = self.region.site.data / "restored"
        command = [str(new.binary), "restore", "--latest", f"--from={self.folder}", f"--to={target}", "-o", "json"]

        def difference() -> object:
            shutil.rmtree(target, ignore_errors=True)
            run = subprocess.run(command, env=clean_environment(), capture_output=True, text=True, check=False, timeout=TIMEOUT_S)
            if run.returncode:
                return run
            restored = json.loads(run.stdout)
            digest = self.region.admin("GET", "/v1/digests")["digest"]
            is_replayed = restored.get("replayed", 0) > 0
            return None if restored["digest"] == digest and is_replayed == self.has_archive else (restored, digest)

        until("the restore has the region's digest", difference)
