#!/usr/bin/env python3
"""Chooses which source files are compiled together, and prints it as CMake commands.

Most of the time that a small file takes to compile goes into the headers that it shares with
its neighbours, so the files of one library or test binary are compiled in batches. Names in
unnamed namespaces belong to one file. Two files therefore share a batch only if no such name
of one occurs in the other: nobody has to invent names that are unique in a module.
The files of a batch have the same optimization level in optimization.toml.
"""

import collections
import pathlib
import re
import sys
import tomllib
from collections.abc import Iterable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[1]
FILES_MAX = 64
# A larger batch instantiates fewer templates again, but takes longer after an edit.
BYTES_MAX = 360_000
LEVELS: dict[str, str] = {
    prefix: level
    for level, prefixes in tomllib.loads((ROOT / "tools/optimization.toml").read_text()).items()
    for prefix in prefixes
}
# The first file's hot calls into the second must be inlined, so it joins that file's batch.
PARTNERS = {"read_queue.cc": "read_run.cc"}

IDENTIFIER = re.compile(r"[A-Za-z_]\w*")
COMMENT_OR_TEXT = re.compile(r'//[^\n]*|"(?:\\.|[^"\\\n])*"')
UNNAMED = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.MULTILINE | re.DOTALL)
# A declaration begins at the start of a line. Its name is the last word before the
# first of these signs; what stands in template arguments is no name. Another name for
# what stands elsewhere (`using std::chrono::seconds;`) may come twice.
DECLARATION = re.compile(r"^(?!template\b|namespace\b|using [\w:]+;)[A-Za-z_][^;={(\n]*", re.MULTILINE)
MACRO = re.compile(r"^#define (\w+)", re.MULTILINE)
# A member (`x.size()`, `Type::open()`) is no use of a function with the same name.
MEMBER = re.compile(r"(?:\.|->|::)\s*\w+")
NOT_NAMES = set("operator std final public protected private static_assert".split())
NOT_NAMES |= {"TEST", "TEST_F", "TEST_P", "INSTANTIATE_TEST_SUITE_P"}


def names_of_its_own(text: str) -> set[str]:
    """What the file declares in unnamed namespaces, and its macros."""
    names = set(MACRO.findall(text))
    for part in UNNAMED.findall(text):
        for declaration in DECLARATION.findall(COMMENT_OR_TEXT.sub(" ", part)):
            words = IDENTIFIER.findall(re.sub(r"<[^<>]*>|\[.*", "", declaration))
            names.update(words[-1:])
    return names - NOT_NAMES


class Source:
    """One file, as far as sharing a batch with others is concerned."""

    def __init__(self, path: pathlib.Path) -> None:
        text = path.read_text(encoding="utf-8")
        self.path = path
        self.size = len(text)
        self.own = names_of_its_own(text)
        self.words = set(IDENTIFIER.findall(MEMBER.sub(" ", COMMENT_OR_TEXT.sub(" ", text))))

    def can_join(self, others: Iterable["Source"]) -> bool:
        return all(not (self.own & o.words or o.own & self.words) for o in others)


def batches(sources: Iterable[Source]) -> list[list[Source]]:
    """Puts each file into the first batch that has no conflict, and has room or its partner."""
    made: list[list[Source]] = []
    for source in sorted(sources, key=lambda source: source.path.name in PARTNERS):
        partner = PARTNERS.get(source.path.name)
        for batch in made:
            has_room = len(batch) < FILES_MAX and source.size + sum(other.size for other in batch) <= BYTES_MAX
            has_partner = any(other.path.name == partner for other in batch)
            if (has_partner if partner else has_room) and source.can_join(batch):
                batch.append(source)
                break
        else:
            made.append([source])
    return made


def kind_of(path: pathlib.Path) -> str:
    """`test`, `testing`, or the optimization level of a library's file."""
    relative = path.relative_to(ROOT)
    if path.name.endswith("_test.cc"):
        return "test"
    if "testing" in relative.parts:
        return "testing"
    name = relative.as_posix().removeprefix("src/")
    return LEVELS[max((prefix for prefix in LEVELS if name.startswith(prefix)), key=len)]


def folders() -> Iterator[tuple[pathlib.Path, list[pathlib.Path]]]:
    """Each folder with a CMakeLists.txt and the sources that belong to it."""
    owners = {path.parent for top in ("src", "tests") for path in (ROOT / top).rglob("CMakeLists.txt")}
    files: dict[pathlib.Path, list[pathlib.Path]] = {owner: [] for owner in owners}
    for top in ("src", "tests"):
        for path in sorted((ROOT / top).rglob("*.cc")):
            owner = next((parent for parent in path.parents if parent in owners), None)
            if owner and not path.name.endswith(("_fuzz.cc", "_bench.cc")) and path.name != "main.cc":
                files[owner].append(path)
    yield from sorted(files.items())


def main(built: set[str]) -> None:
    """Takes the folders that the build at hand compiles in batches."""
    for folder, paths in folders():
        if str(folder) not in built:
            continue
        by_kind = collections.defaultdict(list)
        for path in paths:
            by_kind[kind_of(path)].append(Source(path))
        for kind, sources in by_kind.items():
            for number, batch in enumerate(batches(sources)):
                listing = " ".join(f'"{source.path}"' for source in batch)
                sys.stdout.write(f'kvstore_batch("{folder}" {kind} {number} {listing})\n')


if __name__ == "__main__":
    main(set(sys.argv[1:]))
