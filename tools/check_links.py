#!/usr/bin/env python3
"""Checks that every link in a Markdown file leads to a file of the tree, and to a heading if it names one.

Links to other sites are not followed, because tests do not use the network.
"""

import collections
import functools
import posixpath
import re
import sys
import urllib.parse
from collections.abc import Iterator

from check_source import line_of
from common.core import ROOT, git_lines

FENCED = re.compile(r"^ *```.*?^ *```", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"(?m)`[^`\n]*`|\]\(([^)\s]+)(?: \"[^\"]*\")?\)|^\[[^\]]+\]: (\S+)|(?:href|src)=\"([^\"]+)\"")
# Alerts and source files name a page by its path from the root of the tree.
CITED_HEADING = re.compile(r"\b(docs/[\w/.-]+\.md#[\w-]+)")
CITING = (".h", ".cc", ".py", ".go", ".yml", ".yaml", ".json", ".proto")


def without_code_blocks(text: str) -> str:
    """Keeps the line numbers."""
    return FENCED.sub(lambda block: "\n" * block[0].count("\n"), text)


def anchors_of(text: str) -> set[str]:
    """As GitHub derives them from the headings."""
    anchors = set(re.findall(r'<a (?:id|name)="([^"]+)"', text))
    seen: collections.Counter[str] = collections.Counter()
    for heading in re.findall(r"(?m)^#+ (.*)$", without_code_blocks(text)):
        anchor = re.sub(r"[^\w -]", "", re.sub(r"\]\([^)]*\)", "", heading).strip().lower()).replace(" ", "-")
        anchors.add(f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
        seen[anchor] += 1
    return anchors


@functools.cache
def page_anchors(path: str) -> set[str]:
    return anchors_of((ROOT / path).read_text())


def links_of(path: str, text: str) -> Iterator[tuple[int, str]]:
    """The line and the target of each link into the tree, as a path from its root."""
    if not path.endswith(".md"):
        yield from ((line_of(text, match.start()), match[1]) for match in CITED_HEADING.finditer(text))
        return
    text = without_code_blocks(text)
    for match in LINK.finditer(text):
        link = urllib.parse.urlsplit(match[1] or match[2] or match[3] or "code:")
        if not link.scheme:
            folder = posixpath.dirname(path)
            target = posixpath.normpath(posixpath.join(folder, urllib.parse.unquote(link.path))) if link.path else path
            yield line_of(text, match.start()), target + (f"#{link.fragment}" if link.fragment else "")


def problem_of(target: str) -> str | None:
    path, _, anchor = target.partition("#")
    if not (ROOT / path).exists():
        return f"'{path}' does not exist"
    if anchor and path.endswith(".md") and anchor not in page_anchors(path):
        return f"'{path}' has no heading '#{anchor}'"
    return None


def main() -> int:
    problems, linked = [], set()
    paths = [path for path in git_lines("ls-files") if (ROOT / path).is_file() and not path.startswith("tools/tests/")]
    for path in paths:
        if path.endswith((".md", *CITING)) and "/testdata/" not in path:
            for line, target in links_of(path, (ROOT / path).read_text(errors="replace")):
                linked |= {target.partition("#")[0]} if path == "docs/README.md" else set()
                problems += [f"{path}:{line}: {problem}"] if (problem := problem_of(target)) else []
    pages = [path for path in paths if re.fullmatch(r"docs/(?!adr/)\w+/.*\.md", path)]
    problems += [f"docs/README.md: the index lacks {page}" for page in pages if page not in linked]
    print(*problems, f"check_links: {len(problems)} problems", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
