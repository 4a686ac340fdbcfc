#!/usr/bin/env python3
"""House rules that no compiler knows: run by CI and by `./dev lint`.

Each rule is a function yielding (line, message). A rule that today's code does
not yet meet everywhere gets a ratchet in tools/ratchet.toml: the listed files
may keep their number, never exceed it, and leave the list when they meet it.
"""

import collections
import functools
import pathlib
import posixpath
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterable, Iterator

ROOT = pathlib.Path(__file__).parents[1]
CODE = {".h", ".cc"}
FOLDER_FILES_MAX = 40
PRODUCT_FILE = re.compile(r"src/(?!.*/testing/)(?!.*_(test|fuzz|bench)\.cc).*\.(h|cc)")
LINES_MAX = {".h": 400, ".cc": 800, "_test.cc": 1200, ".py": 500, ".md": 600}

# Pattern, what to use instead, and where it is allowed (path prefixes).
BANNED = [
    (r"\bassert\(", "KVSTORE_ASSERT, which stays on in release builds", []),
    (r"\bstd::(mutex|condition_variable|thread|jthread|async|future)\b", "one core per object, and async/", ["src/posix/", "src/ldap/", "src/metrics/", "src/crypto/pkcs11.cc", "src/storage/sorted/internal/ordered_tail.h", "src/async/scheduler_test.cc", "clients/", "lib/", "tests/perf/grpc_peer.cc"]),
    (r"\bstd::this_thread::sleep", "env Clock::sleep, which the simulator can skip", ["src/posix/", "clients/", "lib/"]),
    (r"\b(system_clock|steady_clock)::now\b", "env Clock", ["src/posix/", "src/ldap/", "clients/", "lib/", "tests/conformance/grpc/"]),
    (r"\b(std::random_device|std::mt19937|rand\(\))", "base/random.h, seeded from env", ["src/posix/"]),
    (r"\bstd::function\b", "a template parameter, or base/callback.h, which moves and never copies", ["clients/", "lib/"]),
    (r"\bstd::regex\b", "a parser written for the input; recursion on user data has no bound", []),
    (r"\bstd::list\b", "std::deque, or std::map if elements must stay in place", []),
    (r"\bstd::(unordered_)?(set|map)<[^,<>]*\*", "a key that is the same in a replay: addresses are not, nor is the order of what stands under them", []),
    (r"\bstd::endl\b", "'\\n'", []),
    (r"\b(printf|fprintf|puts|std::cout|std::cerr)\b", "the logger", ["src/base/assert", "src/base/log", "src/cli/", "cmd/", "clients/", "lib/", "tests/"]),
    (r"\b(new|delete)\s+[A-Z]", "std::make_unique", ["src/base/callback"]),
    (r"\bcatch \(\.\.\.\)", "a named exception at the boundary that can throw it", ["src/async/", "src/server/", "clients/", "lib/"]),
    (r"\bcatch \(", "a module that is declared with CATCHES; elsewhere the compiler drops the handler", ["src/config/", "src/http/", "src/posix/", "clients/", "lib/"]),
    (r"\busing namespace\b", "the full name, or a using-declaration in a .cc", []),
    (r"\bvolatile\b|\bgoto\b|\bsetjmp\b", "nothing of the kind", []),
]  # fmt: skip

# One await a statement, and nothing built beside it: the reader sees each suspension,
# and compilers have destroyed such temporaries twice.
AWAIT_WITH_LAMBDA = re.compile(r"co_await[^;]*\(\s*\[|co_await[^;]*,\s*\[")
AWAIT_WITH_BRACES = re.compile(
    r"co_await[^;{]*\([^;{]*(?:\w\{|\{\s*\.)"  # f(Aggregate{...}) or f({.a = ...})
    r"|(?:[\w>]|[=(,]\s*|return\s)\{[^;{}\n]*co_await"  # Aggregate{co_await ...}
    r"|\{\s*\.\w+ =[^;{}]*co_await"
)
AWAIT_TWICE = re.compile(r"co_await[^;]*co_await")
# GCC 16 crashes on it.
AWAIT_IN_RANGE = re.compile(r"\bfor \([^;{]*\s:\s[^;{]*co_await")

# Two messages may be compared with each other, for example to log an error only once.
DECIDES_BY_MESSAGE = re.compile(
    r"\bmessage\(\)\s*(?:\.(?:r?find|starts_with|ends_with|contains|compare)\(|[=!]=\s*(?:\"|k[A-Z]))"
)

IMPORTS_TEST_FILE = re.compile(r"^ *(?:from [\w.]*\btest_\w+ import |import [\w., ]*\btest_)", re.MULTILINE)
EDITS_IMPORT_PATH = re.compile(r"""^[^#"'\n]*\b(?:sys\.path|addsitedir|from sys import .*\bpath)\b""", re.MULTILINE)
# The runner adds a test's folder, as Python does for a script. The other adds libraries from PyPI.
MAY_EDIT_IMPORT_PATH = ("tools/py_test_runner.py", "tools/installing/virtualenvs.py")

# In prose: a page, or a source file with its folder.
CITED = re.compile(
    r"(?<![\w/.~:<*-])"
    r"(?:(?:[\w.-]+/)*\w[\w.-]*\.md|(?:[\w.-]+/)+\w[\w-]*\.(?:h|cc|py))\b"
)

LITERAL = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"'
    r"|(?<![0-9a-zA-Z])'(?:\\.|[^'\\\n])'",
    re.DOTALL,
)


def blank(text):
    """Blanks comments and literals, keeping line numbers."""
    return LITERAL.sub(lambda m: re.sub(r"[^\n]", " ", m.group()), text)


def line_of(text: str, offset: int) -> int:
    return text.count("\n", 0, offset) + 1


def rule_banned(path, text):
    code = blank(text)
    is_front_end = path.startswith("src/frontend/") and not re.search(r"/testing/|_(test|fuzz)\.cc$", path)
    # admin::Services and access::KvHandle have a member `kv`, which needs no type name.
    reaches_kv = r"\b(?:kv::Kv|KvHandle|authorize_kv|unchecked_kv)\b|(?:\.|->)kv\b(?!\.pb|\()"
    for match in re.finditer(reaches_kv, code) if is_front_end else ():
        yield line_of(code, match.start()), "'kv::Kv': use access::Access, which authorizes the caller"
    for pattern, instead, homes in BANNED:
        if any(path.startswith(home) for home in homes):
            continue
        for match in re.finditer(pattern, code):
            yield line_of(code, match.start()), f"'{match.group().strip()}': use {instead}"


def rule_message(path: str, text: str) -> Iterator[tuple[int, str]]:
    is_test = re.search(r"/testing/|_(test|fuzz|bench)\.cc$", path)
    if path.startswith("src/") and path != "src/base/reason.cc" and not is_test:
        for match in DECIDES_BY_MESSAGE.finditer(text):
            yield line_of(text, match.start()), "decides by the text of an error: add a Reason in base/reason.h"


def rule_await(path, text):
    code = blank(text)
    for pattern, what in (
        (AWAIT_WITH_LAMBDA, "a lambda inside an awaiting expression: name it first"),
        (AWAIT_WITH_BRACES, "a braced initializer around or inside an await: name its parts first"),
        (AWAIT_TWICE, "two awaits in one statement: one each"),
        (AWAIT_IN_RANGE, "an await in the range of a for loop: name its result first"),
    ):
        for match in pattern.finditer(code):
            yield line_of(code, match.start()), what


def rule_header(path, text):
    if path.endswith(".h") and not re.search(r"^#pragma once$", text, re.MULTILINE):
        yield 1, "no #pragma once"


def rule_leftovers(path, text):
    for match in re.finditer(r"\b(FIXME|XXX|HACK|DO NOT SUBMIT)\b", text):
        yield line_of(text, match.start()), f"leftover {match.group()}"
    for match in re.finditer(r"\bTODO\b(?!\(#\d+\): \S)", text):
        yield line_of(text, match.start()), "write TODO(#issue): what, and what it waits for"
    # An example in a comment is indented by more than the one space of prose.
    for match in re.finditer(r"^[ \t]*//[ \t]?[\w:>.\-\[\]]+\(.*\);[ \t]*$", text, re.MULTILINE):
        yield line_of(text, match.start()), "commented-out code; git remembers it"


def rule_text(path, text):
    if "\t" in text and path.endswith((".h", ".cc", ".py", ".md")):
        yield line_of(text, text.index("\t")), "tab"
    if "\r" in text:
        yield line_of(text, text.index("\r")), "carriage return"
    if path.endswith(".md"):
        body = re.sub(r"^```.*?^```", "", text, flags=re.MULTILINE | re.DOTALL)
        if len(re.findall(r"^# \S", body, re.MULTILINE)) != 1:
            yield 1, "a document has exactly one '# Title'"


@functools.cache
def known_names():
    """Every tracked file, with any number of the folders that it stands in."""
    names = set()
    for path in tracked_files():
        parts = path.split("/")
        names.update("/".join(parts[at:]) for at in range(len(parts)))
    return names


def rule_cited(path, text):
    """The files to which comments and documents send a reader exist."""
    prose = [(0, text)]
    if pathlib.Path(path).suffix in CODE:
        prose = [(m.start(), m.group()) for m in LITERAL.finditer(text) if m.group()[0] == "/"]
    for start, part in prose:
        for match in CITED.finditer(part):
            cited = match.group()
            beside = posixpath.normpath(posixpath.join(posixpath.dirname(path), cited))
            if cited not in known_names() and beside not in known_names():
                yield line_of(text, start + match.start()), f"'{cited}' does not exist"


def rule_sleep(path, text):
    """Benchmarks measure durations. Tests wait for states."""
    is_test = re.match(r"tests/(?!perf/)", path)
    if is_test and path.endswith(".py") and path != "tests/harness/waiting.py":
        for match in re.finditer(r"^(?!.*# duration: \S).*\btime\.sleep\(", text, re.MULTILINE):
            advice = "wait for a state (tests/harness/waiting.py), or end the line with `# duration: REASON`"
            yield line_of(text, match.start()), f"'time.sleep': {advice}"


def rule_imports(path: str, text: str) -> Iterator[tuple[int, str]]:
    """Shared test code is in modules of its own, and ./dev sets the import path (tests/README.md)."""
    if not path.endswith(".py"):
        return
    for match in IMPORTS_TEST_FILE.finditer(text):
        yield line_of(text, match.start()), "imports a test file: move the shared code to tests/harness"
    for match in () if path in MAY_EDIT_IMPORT_PATH else EDITS_IMPORT_PATH.finditer(text):
        yield line_of(text, match.start()), "edits the import path: import from tests/harness, tools/ or this folder"


def rule_length(path, text):
    suffix = "_test.cc" if path.endswith("_test.cc") else pathlib.Path(path).suffix
    lines = text.count("\n")
    is_generated = suffix == ".md" and "<!-- Generated by " in text[:200]
    if suffix in LINES_MAX and lines > LINES_MAX[suffix] and not is_generated:
        yield 1, f"length={lines}, at most {LINES_MAX[suffix]}: split it along a noun"


def crowded_folders(paths: Iterable[str]) -> Iterator[str]:
    """A message for each folder with too many product files."""
    counts = collections.Counter(posixpath.dirname(path) for path in paths if PRODUCT_FILE.fullmatch(path))
    for folder, count in sorted(counts.items()):
        if count > FOLDER_FILES_MAX:
            yield f"{folder}: {count} product files, at most {FOLDER_FILES_MAX}: group some of them in a folder"


def tracked_files():
    listing = subprocess.run(["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, check=True)
    return listing.stdout.split("\n")[:-1]


def main():
    ratchet_file = ROOT / "tools" / "ratchet.toml"
    ratchet = tomllib.loads(ratchet_file.read_text()) if ratchet_file.exists() else {}
    code_rules = [rule_banned, rule_message, rule_await, rule_header, rule_leftovers]
    problems = 0
    for message in crowded_folders(tracked_files()):
        print(message)
        problems += 1
    for path in tracked_files():
        suffix = pathlib.Path(path).suffix
        if suffix not in {*CODE, ".py", ".md"} or path.startswith("tools/check_"):
            continue
        if not (ROOT / path).is_file():
            continue
        text = (ROOT / path).read_text()
        rules = (code_rules if suffix in CODE else []) + [rule_text, rule_sleep, rule_imports, rule_length]
        # The tests of the tools name files that they make up.
        rules += [] if path.startswith("tools/tests/") else [rule_cited]
        for rule in rules:
            found = list(rule(path, text))
            allowed = ratchet.get(rule.__name__, {}).get(path, 0)
            if len(found) < allowed:
                print(f"{path}: {rule.__name__} is down to {len(found)}; lower tools/ratchet.toml")
                problems += 1
            if len(found) > allowed:
                for line, message in found:
                    print(f"{path}:{line}: {message}")
                problems += len(found)
    print(f"check_source: {problems} problems")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
