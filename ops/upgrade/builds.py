"""Builds the two binaries, in the release profile.

The old release shares most third-party crates with this tree, so its build starts from a copy of this tree's.
Cargo tells third-party crates apart by their versions, features and profile, but judges our own by the times of their
files. It could thus take a crate of this tree for the old release's, so ours are removed from the copy.
"""

import os
import pathlib
import shutil
import subprocess
import tempfile

from .assertions import Failure
from .releases import identify

ROOT = pathlib.Path(__file__).resolve().parents[2]
TARGET = ROOT / os.getenv("CARGO_TARGET_DIR", "target")
# All checkouts share the binaries of releases.
RELEASES = pathlib.Path(os.getenv("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "tombolo" / "releases"


def cargo(arguments: list[str], source: pathlib.Path, target: pathlib.Path) -> None:
    variables = {**os.environ, "CARGO_TARGET_DIR": str(target)}
    if source != ROOT:
        # A wrapper may be a linter, whose later rules a release cannot follow.
        variables["RUSTC_WORKSPACE_WRAPPER"] = ""
    subprocess.run(["cargo", *arguments, "--locked", "--release"], cwd=source, env=variables, check=True)


def build(source: pathlib.Path = ROOT, target: pathlib.Path = TARGET) -> pathlib.Path:
    cargo(["build", "--package", "tombolo"], source, target)
    return target / "release" / "tombolo"


def git(*arguments: str) -> bytes:
    return subprocess.check_output(["git", *arguments], cwd=ROOT)


def copy_third_party_crates(source: pathlib.Path, target: pathlib.Path) -> None:
    if (TARGET / "release").exists():
        # The copy keeps the files' times, which cargo compares. Hard links would let cargo write to the originals.
        shutil.copytree(TARGET / "release", target / "release", symlinks=True)
        cargo(["clean", "--workspace"], source, target)


def build_release(commit: str) -> pathlib.Path:
    """Builds a commit into the user's cache, unless an earlier run has built it."""
    commit = git("rev-parse", "--verify", f"{commit}^{{commit}}").decode().strip()
    binary = RELEASES / f"tombolo-{commit}"
    if binary.exists():
        return binary
    binary.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=binary.parent) as folder:
        source = pathlib.Path(folder)
        target = source / "target"
        # With --touch, the sources are newer than any crate in the copy. That alone would make cargo compile them.
        subprocess.run(["tar", "--extract", "--touch", "-C", source], input=git("archive", commit), check=True)
        copy_third_party_crates(source, target)
        built = identify(build(source, target))
        if not commit.startswith(built.commit):
            raise Failure(f"the build of {commit} calls itself {built}")
        built.binary.rename(binary)
    return binary
