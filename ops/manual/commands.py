"""This mdBook preprocessor adds a page with the help of every command, below the page on the command line.

The page is not in the repository, because it would only repeat `--help`. TOMBOLO_BIN names the program.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path

from outward_links import chapters

PARENT = "reference/command-line.md"
HEAD = """# Commands

This page shows `tombolo COMMAND --help` for every command. Only the first section lists the client options, which most commands share.
"""
SYNOPSIS = re.compile(r"^\.SH SYNOPSIS\n\\fB(.*?)\\fR", re.MULTILINE)
CLIENT_OPTIONS = re.compile(r"\nClient options:\n(?: .*\n)+")
# A line's text begins after its last gap of two spaces.
MARGIN = re.compile(r"^(?:.*  )?")
COLUMNS = 94


def tombolo(*arguments: str) -> str:
    return subprocess.check_output([os.environ["TOMBOLO_BIN"], *arguments], text=True)


def commands() -> list[list[str]]:
    """Lists the words of each command, such as `tables drop`. The program writes one manual page for each."""
    with tempfile.TemporaryDirectory() as folder:
        tombolo("man", folder)
        names = [name for page in Path(folder).iterdir() for name in SYNOPSIS.findall(page.read_text())]
    return sorted(name.replace("\\-", "-").split()[1:] for name in names)


def wrapped(line: str) -> str:
    margin = " " * (len(line) - len(MARGIN.sub("", line)))
    return textwrap.fill(line, COLUMNS, subsequent_indent=margin, break_long_words=False, break_on_hyphens=False)


def section(words: list[str]) -> str:
    marks = "###" if len(words) > 1 else "##"
    lines = CLIENT_OPTIONS.sub("", tombolo(*words, "--help")).strip().splitlines()
    text = "\n".join(map(wrapped, lines))
    return f"\n{marks} {' '.join(['tombolo', *words])}\n\n```text\n{text}\n```\n"


def main() -> None:
    # mdBook first asks whether a renderer is supported, and an exit with 0 says yes.
    if sys.argv[1:2] == ["supports"]:
        return
    _, book = json.load(sys.stdin)
    [parent] = [chapter for chapter in chapters(book["items"]) if chapter["path"] == PARENT]
    page = {
        "name": "Commands",
        "content": HEAD + "".join(map(section, commands())),
        "number": [*parent["number"], 1],
        "sub_items": [],
        "path": "reference/commands.md",
        "source_path": None,
        "parent_names": [parent["name"]],
    }
    parent["sub_items"].append({"Chapter": page})
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
