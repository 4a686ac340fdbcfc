#!/usr/bin/env python3
"""Checks that each planted bug has its own name, a branch in the product, and a test that names it."""

import collections
import re
import sys
from collections.abc import Iterator

from common.core import ROOT, source_files

DECLARATION = re.compile(r'PlantedBug (k\w+)\{\s*"([a-z-]+)"\}')


def problems(files: dict[str, str]) -> Iterator[str]:
    """`files` has the text of each source file by its path."""
    branches: set[str] = set()
    tested: set[str] = set()
    for path, text in files.items():
        used = tested if path.endswith("_test.cc") else branches
        used.update(re.findall(r"\bbugs::(k\w+)", re.sub("//.*", "", text)))
    lists = {path: DECLARATION.findall(text) for path, text in files.items() if path.endswith("/planted_bugs.h")}
    names = collections.Counter(name for bugs in lists.values() for _, name in bugs)
    for path, bugs in lists.items():
        for constant, name in bugs:
            if names[name] > 1:
                yield f"{path}: another bug is also called '{name}'; rename one"
            if constant not in branches:
                yield f"{path}: no code uses {constant}; delete it"
            if constant not in tested:
                yield f"{path}: no test plants {constant}; add one that catches it, or delete the bug"


def main() -> int:
    found = list(problems({path: (ROOT / path).read_text() for path in source_files(".cc", ".h")}))
    print(*found, f"check_planted_bugs: {len(found)} problems", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
