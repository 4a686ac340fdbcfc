"""clang-tidy for new code: files added since release 0.1.0, and changed lines of older files.

Most of clang-tidy's time goes into headers, so files are checked together. A group has files of one
module whose names do not collide, and a unit has groups of several modules. A unit that fails is
checked again group by group, since the cause may be its mix. The path analyzer sees only files that
are checked alone.
"""

import concurrent.futures
import functools
import json
import pathlib
import re
import shlex
import time
from collections.abc import Iterable, Sequence

import batches
from common.core import (
    BUILD, CLANG_TIDY, ROOT, WITH_JEMALLOC, Counts, added_since, git_lines, jobs, run, run_captured, say, source_files,
    timeout_factor,
)  # fmt: skip
from releasing.changelog import newest_release_commit

FOLDER = BUILD / "tidy"
# Files that this release had are checked only where they change.
RELEASED = "92238a2"
CI_MINUTES = 55
# Compiler flags that matter only for warnings and generated code.
CODE_FLAGS = ("-O", "-W", "-mllvm", "-fsanitize=fuzzer", "-fignore-exceptions")
MODULE_FLAG = "-DKVSTORE_MODULE_DIR="
# Groups that differ only in these flags can share a unit.
SHAREABLE_FLAGS = ("-I", "-isystem", MODULE_FLAG)
# Of sources. A unit of this size needs about 2 GB of memory.
UNIT_BYTES_MAX = 700_000
NAMESPACE = re.compile(r"^namespace ([\w:]+) \{", re.MULTILINE)
# A machine's configuration of Clang 22 may name another libstdc++ than the one that the build uses.
SYSTEM_LIBRARY = "--no-default-config"
# The first and last line of each part to check, by file. No part means the whole file.
Lines = dict[str, list[tuple[int, int]]]
# Compiler flags, and the sources that are checked with them.
Group = tuple[list[str], list[batches.Source]]


def changed_lines(diff: str) -> Lines:
    """Reads the output of `git diff -U0`."""
    lines: Lines = {}
    name = ""
    for match in re.finditer(r"^\+\+\+ b/(.+)|^@@ \S+ \+(\d+)(?:,(\d+))? @@", diff, re.MULTILINE):
        if match[1]:
            name = match[1]
        elif count := int(match[3] or 1):
            lines.setdefault(name, []).append((int(match[2]), int(match[2]) + count - 1))
    return lines


def due_lines(full: bool, base: str | None = None) -> Lines:
    """What changed since `base`, by default the newest release. With `full`, also all other new files."""
    base = base or newest_release_commit()
    new = [name for suffix in (".cc", ".h") for name in added_since(RELEASED, suffix)]
    diff = ["git", "diff", "-U0", "--find-renames", "-l0", base or "HEAD", "--"]
    lines = changed_lines(run_captured([*diff, "*.cc", "*.h"], 60)[1])
    if full or base is None or run_captured([*diff, ".clang-tidy"], 60)[1]:
        return lines | {name: [] for name in new}
    return lines | {name: [] for name in {*new} & {*lines}}


def sources_for(names: Iterable[str]) -> list[str]:
    """The sources among `names`, and for each header a source that includes it."""
    wanted = set(names)
    files = [name for name in source_files(".cc", ".h") if name.startswith(("src/", "tests/"))]
    texts = {name: (ROOT / name).read_text() for name in files}
    chosen = {name for name in wanted if name.endswith(".cc")}
    for header in sorted(wanted & texts.keys() - chosen):
        users = [header]
        for user in users:
            folder, _, file = user.rpartition("/")
            users += [
                name for name, text in texts.items()
                if user.endswith(".h") and name not in users
                and (f'"{user.removeprefix("src/")}"' in text or (name.startswith(folder) and f'"{file}"' in text))
            ]  # fmt: skip
            if chosen.intersection(users):
                break
        else:
            chosen.update([name for name in users if name.endswith(".cc") and not name.endswith("_bench.cc")][:1])
    return sorted(chosen)


def groups(names: Iterable[str], alone: bool) -> list[Group]:
    """The sources among `names` that are checked together, each group with its compiler flags."""
    options = ["-DKVSTORE_BATCHES=OFF", "-DKVSTORE_FUZZ=ON"]
    run(["cmake", "--preset", "checked", "-B", FOLDER, *options], quiet=True)
    commands = {entry["file"]: entry["command"] for entry in json.loads((FOLDER / "compile_commands.json").read_text())}
    made: list[Group] = []
    for path in (ROOT / name for name in names if str(ROOT / name) in commands):
        words = shlex.split(commands[str(path)].replace("-isystem ", "-isystem"))
        flags = [word for word in words[1:words.index("-o")] if not word.startswith(CODE_FLAGS)]
        source = batches.Source(path)
        module = path.relative_to(ROOT).parts[:2]
        for other_flags, group in made:
            is_alike = other_flags == flags and group[0].path.relative_to(ROOT).parts[:2] == module
            if is_alike and not alone and source.can_join(group):
                group.append(source)
                break
        else:
            made.append((flags, [source]))
    return made


@functools.cache
def scope_of(path: pathlib.Path) -> str:
    """The namespace of a file, as a prefix of those inside it."""
    found = NAMESPACE.search(path.read_text())
    return f"{found[1]}::" if found else ""


def can_share_unit(group: Group, unit: Sequence[Group]) -> bool:
    def own_flags(flags: list[str]) -> list[str]:
        return [flag for flag in flags if not flag.startswith(SHAREABLE_FLAGS)]

    def are_nested(one: str, other: str) -> bool:
        return one.startswith(other) or other.startswith(one)

    others = [source for _, sources in unit for source in sources]
    return (
        own_flags(group[0]) == own_flags(unit[0][0])
        and sum(source.size for source in [*group[1], *others]) <= UNIT_BYTES_MAX
        and all(
            source.can_join(other for other in others if are_nested(scope_of(source.path), scope_of(other.path)))
            for source in group[1]
        )
    )


def units(work: Iterable[Group]) -> list[list[Group]]:
    """Puts each group into the first unit that can take it. The largest unit comes first."""
    made: list[list[Group]] = []
    for group in work:
        if unit := next((unit for unit in made if can_share_unit(group, unit)), None):
            unit.append(group)
        else:
            made.append([group])
    return sorted(made, key=lambda unit: -sum(source.size for _, sources in unit for source in sources))


def flags_of(unit: Sequence[Group]) -> list[str]:
    """No check looks at the text of KVSTORE_MODULE_DIR, so the first definition serves all groups."""
    all_flags = [flag for flags, _ in unit for flag in flags]
    return list(dict.fromkeys([
        *(flag for flag in all_flags if not flag.startswith(MODULE_FLAG)),
        *[flag for flag in all_flags if flag.startswith(MODULE_FLAG)][:1],
    ]))  # fmt: skip


def unit_text(paths: Iterable[pathlib.Path]) -> str:
    """Includes the files, and gives the entry point of each fuzz target another name."""
    text = ""
    for number, path in enumerate(paths):
        entry = "LLVMFuzzerTestOneInput" if path.name.endswith("_fuzz.cc") else ""
        include = f'#include "{path}"\n'
        text += f"#define {entry} {entry}{number}\n{include}#undef {entry}\n" if entry else include
    return text


def check(full: bool) -> Counts:
    if not git_lines("rev-parse", "--verify", "--quiet", f"{RELEASED}^{{commit}}"):
        return Counts(skips=[("clang-tidy", "it needs the history to find new code; run git fetch --unshallow")])
    return tidy(due_lines(full), CI_MINUTES)


def filter_argument(lines: Lines, file: pathlib.Path) -> str:
    """Puts the filter for `lines` into a response file, because Linux limits one argument to 128 KiB."""
    wanted = json.dumps([{"name": name, **({"lines": parts} if parts else {})} for name, parts in lines.items()])
    file.write_text(shlex.quote(f"--line-filter={wanted}"))
    return f"@{file}"


def tidy(lines: Lines, minutes: int, alone: bool = False) -> Counts:
    """Checks `lines`. Files that are not done after `minutes` fail."""
    work = groups(sources_for(lines), alone)
    line_filter = filter_argument(lines, FOLDER / "line-filter.txt")
    minutes *= timeout_factor()
    end = time.monotonic() + 60 * minutes

    def check_unit(number: int, unit: Sequence[Group]) -> Counts:
        paths = [source.path for _, sources in unit for source in sources]
        name = "tidy " + " ".join(str(path.relative_to(ROOT)) for path in paths)
        together = FOLDER / f"unit{number}.cc"
        together.write_text(unit_text(paths))
        target = [str(paths[0])] if alone else ["--checks=-clang-analyzer-*", str(together)]
        command = [WITH_JEMALLOC, CLANG_TIDY, "--quiet", line_filter, *target, "--", SYSTEM_LIBRARY, *flags_of(unit)]
        code, output = run_captured(command, max(end - time.monotonic(), 0), exact=True)
        if code is None:
            return Counts(failures=[(f"{name}: not done after {minutes} minutes", "./dev lint --tidy --minutes N")])
        if code == 0:
            return Counts(passed=len(unit))
        if len(unit) == 1:
            say(output)
            return Counts(failures=[(name, "./dev lint --tidy")])
        finding = next((line for line in output.splitlines() if " error: " in line), f"exit code {code}")
        say(f"checking {len(unit)} groups one by one, after: {finding}")
        each = Counts()
        for group in unit:
            each.add(check_unit(number, [group]))
        return each

    all_units = [[group] for group in work] if alone else units(work)
    say(f"$ {CLANG_TIDY}  # {len(lines)} files in {len(all_units)} units")
    counts = Counts()
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        for task in [pool.submit(check_unit, number, unit) for number, unit in enumerate(all_units)]:
            counts.add(task.result())
    return counts
