"""This mdBook preprocessor turns each link that leaves the book into text with the file's path.

A page may link to any file of the repository, but the site has only the book. So `[the shop](../../services/clients/shop)`
becomes "the shop (`services/clients/shop` in the repository)".
"""

import json
import posixpath
import re
import sys
from collections.abc import Iterator
from typing import Any

# Code comes first, so that a link within it stays as it is.
CODE_OR_LINK = re.compile(r"```.*?```|`[^`\n]*`|(?<!!)\[(?P<text>[^\[\]]*)\]\((?P<file>[^)#:\s]+)(#[^)]*)?\)", re.DOTALL)


def chapters(items: list[Any]) -> Iterator[dict[str, Any]]:
    for item in items:
        if isinstance(item, dict) and "Chapter" in item:
            yield item["Chapter"]
            yield from chapters(item["Chapter"]["sub_items"])


def without_outward_links(content: str, page: str, pages: set[str]) -> str:
    def replace(match: re.Match[str]) -> str:
        if match["file"] is None:
            return match[0]
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page), match["file"]))
        if path in pages:
            return match[0]
        if match["text"].strip("`") == path:
            return f"`{path}`"
        return f"{match['text']} (`{path}` in the repository)"

    return CODE_OR_LINK.sub(replace, content)


def main() -> None:
    # mdBook first asks whether a renderer is supported, and an exit with 0 says yes.
    if sys.argv[1:2] == ["supports"]:
        return
    _, book = json.load(sys.stdin)
    written = [chapter for chapter in chapters(book["items"]) if chapter["source_path"]]
    by_page = {f"docs/{chapter['source_path']}": chapter for chapter in written}
    for page, chapter in by_page.items():
        chapter["content"] = without_outward_links(chapter["content"], page, set(by_page))
    json.dump(book, sys.stdout)


if __name__ == "__main__":
    main()
