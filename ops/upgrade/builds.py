"""Builds the two binaries, in the release profile."""

import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
BINARY = pathlib.Path("target/release/tombolo")


def build(source: pathlib.Path) -> pathlib.Path:
    command = ["cargo", "build", "--locked", "--release", "--package", "tombolo"]
    subprocess.run([*command, "--target-dir", source / "target"], cwd=source, check=True)
    return source / BINARY


def git(*arguments: str) -> bytes:
    return subprocess.check_output(["git", *arguments], cwd=ROOT)


def build_release(commit: str) -> pathlib.Path:
    """Builds a commit below target/upgrade-check, unless an earlier run has built it."""
    commit = git("rev-parse", "--verify", f"{commit}^{{commit}}").decode().strip()
    source = ROOT / "target" / "upgrade-check" / commit
    if (source / BINARY).exists():
        return source / BINARY
    source.mkdir(parents=True, exist_ok=True)
    # The files get the commit's time, so an interrupted build resumes.
    subprocess.run(["tar", "-x", "-C", source], input=git("archive", commit), check=True)
    return build(source)
