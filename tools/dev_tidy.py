"""clang-tidy for new code: files added since the first release, and lines that changed lately.

Most of clang-tidy's time goes into the standard headers, so files with the same compiler flags
are checked together. The path analyzer sees only files that are checked alone.
"""

import concurrent.futures
import json
import re
import shlex
import threading
import time
from collections.abc import Iterable, Sequence

import batches
from dev_common import (
    BUILD, CLANG_TIDY, IN_IDLE_TIME, ROOT, Counts, added_since, git_lines, jobs, run, run_captured, say,
)  # fmt: skip

FOLDER = BUILD / "tidy"
RECENT_COMMITS = 10
# The first and last line of each part to check, by file. No part means the whole file.
Lines = dict[str, list[tuple[int, int]]]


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


def new_code(released: str, base: str | None) -> Lines:
    recent = git_lines("rev-list", "--no-merges", "-1", f"--skip={RECENT_COMMITS}", "HEAD")
    command = ["git", "diff", "-U0", base or next(iter(recent), "HEAD"), "--", "*.cc", "*.h"]
    lines = changed_lines(run_captured(command, 60)[1])
    return lines | {name: [] for suffix in (".cc", ".h") for name in added_since(released, suffix)}


def groups(names: Iterable[str], alone: bool) -> list[tuple[list[str], list[batches.Source]]]:
    """The sources among `names` that are checked together, each group with its compiler flags."""
    options = ["-DKVSTORE_BATCHES=OFF", "-DKVSTORE_FUZZ=ON"]
    run(["cmake", "--preset", "dev", "-B", FOLDER, *options], quiet=True)
    commands = {entry["file"]: entry["command"] for entry in json.loads((FOLDER / "compile_commands.json").read_text())}
    made: list[tuple[list[str], list[batches.Source]]] = []
    for path in (ROOT / name for name in names if str(ROOT / name) in commands):
        words = shlex.split(commands[str(path)])
        flags = [word for word in words[1:words.index("-o")] if not word.startswith(("-O", "-W"))]
        source = batches.Source(path)
        module = path.relative_to(ROOT).parts[:2]
        for other_flags, group in made:
            is_alike = other_flags == flags and group[0].path.relative_to(ROOT).parts[:2] == module
            is_program = path.name.endswith(("_fuzz.cc", "main.cc"))
            if is_alike and not alone and not is_program and source.can_join(group):
                group.append(source)
                break
        else:
            made.append((flags, [source]))
    return made


def tidy(lines: Lines, minutes: int, alone: bool = False, idle_until: threading.Event | None = None) -> Counts:
    """Checks `lines` for at most `minutes`, and names the files that were left out.

    With `idle_until` it takes only idle CPU time, and begins no more files once the event is set.
    """
    wanted = json.dumps([{"name": name, **({"lines": parts} if parts else {})} for name, parts in lines.items()])
    work = groups(lines, alone)
    end = time.monotonic() + 60 * minutes

    def check(number: int, flags: list[str], group: Sequence[batches.Source]) -> Counts:
        name = "tidy " + " ".join(str(source.path.relative_to(ROOT)) for source in group)
        together = FOLDER / f"group{number}.cc"
        together.write_text("".join(f'#include "{source.path}"\n' for source in group))
        target = [str(group[0].path)] if alone else ["--checks=-clang-analyzer-*", str(together)]
        command = [CLANG_TIDY, "--quiet", f"--line-filter={wanted}", *target, "--", *flags]
        if idle_until is not None:
            if idle_until.is_set():
                return Counts(skips=[(name, "the run was stopped")])
            command = [*IN_IDLE_TIME, *command]
        code, output = run_captured(command, max(end - time.monotonic(), 0))
        if code is None:
            return Counts(skips=[(name, f"the {minutes} minutes were over")])
        if code != 0:
            say(output)
            return Counts(failures=[(name, "./dev lint --tidy")])
        return Counts(passed=1)

    say(f"$ {CLANG_TIDY}  # {len(lines)} files in {len(work)} groups")
    counts = Counts()
    with concurrent.futures.ThreadPoolExecutor(jobs()) as pool:
        for task in [pool.submit(check, number, *group) for number, group in enumerate(work)]:
            counts.add(task.result())
    return counts
