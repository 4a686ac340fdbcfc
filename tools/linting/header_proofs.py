"""Header proofs: a header that compiles on its own includes what it uses.

Nearly all of a proof's time goes into what the header includes. So a few widely used headers are
precompiled, and a proof starts from the largest of them that its header includes anyway.
`./dev build dev all_verify_interface_header_sets` proves every header the slow way.
"""

import collections
import concurrent.futures
import functools
import pathlib
import re
import tempfile
from collections.abc import Sequence

from common.core import BUILD, ROOT, WITH_JEMALLOC, Counts, git_lines, jobs, run_captured, say, source_files
from releasing.changelog import newest_release_commit

COMPILER = (
    WITH_JEMALLOC, "clang++-19", "-std=c++23", "-DKVSTORE_DEBUG_ASSERTS=1", "-DKVSTORE_PLANTED_BUGS=1",
    "-isystem", str(BUILD / "dev/generated/proto"), "-x", "c++-header",
)  # fmt: skip
# Precompiling a header costs about two proofs.
USERS_MIN = 5
INCLUDE = re.compile(r'^#include ["<](.+?)[">]', re.MULTILINE)
CONDITIONAL = re.compile(r"^#if.*^#endif", re.MULTILINE | re.DOTALL)


@functools.cache
def included_by(header: str, sources: pathlib.Path) -> frozenset[str]:
    """The names that `header` includes in every configuration, directly or through headers of ours."""
    found: set[str] = set()
    unread = [header]
    while unread:
        new = direct_includes(sources / unread.pop()) - found
        found |= new
        unread += new
    return frozenset(found - {header})


@functools.cache
def direct_includes(path: pathlib.Path) -> frozenset[str]:
    text = path.read_text(encoding="utf-8") if path.is_file() else ""
    return frozenset(INCLUDE.findall(CONDITIONAL.sub("", text)))


def by_start(headers: Sequence[str], sources: pathlib.Path) -> list[tuple[str | None, list[str]]]:
    """Groups the headers by the header that is precompiled for them, if any."""
    left = set(headers)
    groups: list[tuple[str | None, list[str]]] = []
    while True:
        users = collections.Counter(name for header in left for name in included_by(header, sources))
        shared = sorted(name for name, count in users.items() if count >= USERS_MIN and (sources / name).is_file())
        if not shared:
            return [*groups, *((None, [header]) for header in sorted(left))]
        start = max(shared, key=lambda name: len(included_by(name, sources)))
        group = sorted(header for header in left if start in included_by(header, sources))
        groups.append((start, group))
        left -= set(group)


def prove(headers: Sequence[str], sources: pathlib.Path) -> Counts:
    def prove_group(start: str | None, group: list[str]) -> Counts:
        counts = Counts()
        command = [*COMPILER, f"-I{sources}"]
        with tempfile.TemporaryDirectory() as folder:
            if start:
                # `#pragma once` holds only for a file that was included.
                prefix = pathlib.Path(folder, "start.h")
                prefix.write_text(f'#include "{start}"\n')
                made = prefix.with_suffix(".pch")
                if run_captured([*command, "-fpch-instantiate-templates", prefix, "-o", made], 600)[0] == 0:
                    command += ["-include-pch", str(made)]
            for header in group:
                code, output = run_captured([*command, "-fsyntax-only", sources / header], 600)
                if code == 0:
                    counts.passed += 1
                else:
                    say(output)
                    counts.failures.append((f"{header} does not compile on its own", ""))
        return counts

    total = Counts()
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        for task in [pool.submit(prove_group, *group) for group in by_start(headers, sources)]:
            total.add(task.result())
    return total


def check(full: bool) -> Counts:
    """Proves all headers, or those that changed since the newest release.

    Requires: the preset `dev` is configured.
    """
    known = [name for name in source_files(".h") if name.startswith("src/") and "/testing/" not in name]
    base = None if full else newest_release_commit()
    due = {*known} & {*git_lines("diff", "--name-only", "--no-renames", base, "--", "src")} if base else known
    return prove([name.removeprefix("src/") for name in due], ROOT / "src")
