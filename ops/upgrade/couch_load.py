"""The load through /couch. A writer pushes revisions as a device does, so a repetition changes nothing."""

import base64
import hashlib
from typing import Any

from .assertions import expect, expect_items
from .region import Region

DATABASE = "/couch/revisions"
# A branch keeps this many revision ids.
REVISIONS_MAX = 1000
ATTACHMENT = bytes(range(256))


class CouchWriter:
    """Pushes one document through one region. Only its first revision carries the attachment's bytes."""

    def __init__(self, name: str, region: Region) -> None:
        self.name = name
        self.region = region
        self.writes = 0
        self.document: dict[str, Any] = {}
        # The newest comes first.
        self.hashes: list[str] = []

    def write_round(self, nth: int) -> None:
        self.hashes.insert(0, hashlib.sha256(f"{self.name}-{nth}".encode()).hexdigest()[:32])
        self.document = {
            "_id": self.name,
            "_rev": f"{nth + 1}-{self.hashes[0]}",
            "_revisions": {"start": nth + 1, "ids": self.hashes[:REVISIONS_MAX]},
            "round": nth,
        }
        attachment: dict[str, object] = {"content_type": "application/octet-stream", "revpos": 1}
        if nth == 0:
            attachment["data"] = base64.b64encode(ATTACHMENT).decode()
        else:
            attachment["stub"] = True
            attachment["digest"] = "md5-" + base64.b64encode(hashlib.md5(ATTACHMENT).digest()).decode()
        body = {"new_edits": False, "docs": [{**self.document, "_attachments": {"bytes": attachment}}]}
        errors = self.region.call("POST", f"{DATABASE}/_bulk_docs", body)
        expect(f"the answer to the push of {self.name}", errors, [])
        self.writes += 1


def check(region: Region, writers: list[CouchWriter]) -> None:
    winners = {writer.name: {"round": writer.document["round"]} for writer in writers}
    expect_items(f"revisions at {region.name}", region.items("revisions"), winners)
    for writer in writers:
        path = f"{DATABASE}/{writer.name}"
        document = region.call("GET", f"{path}?revs=true&conflicts=true")
        attachments = document.pop("_attachments", {})
        expect_items(f"{path} at {region.name}", document, writer.document)
        expect(f"the list of attachments of {path} at {region.name}", list(attachments), ["bytes"])
        expect(f"{path}/bytes at {region.name}", region.call("GET", f"{path}/bytes").hex(), ATTACHMENT.hex())
