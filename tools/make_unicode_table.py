#!/usr/bin/env python3
"""Prints src/query/pattern/unicode_table.cc from the files of Unicode 15.0 (Debian 12's unicode-data).

The table is frozen, so no build runs this. It records how the table was made.
"""

import collections
import pathlib
import textwrap

DATA = pathlib.Path("/usr/share/unicode")
BINARY = """Alphabetic Lowercase Uppercase White_Space Hex_Digit ASCII_Hex_Digit Ideographic Regional_Indicator Emoji
Emoji_Presentation Emoji_Modifier Emoji_Modifier_Base Emoji_Component Extended_Pictographic""".split()
HEAD = """// Made by tools/make_unicode_table.py from the Unicode Character Database, © Unicode, Inc.
// Its terms are in unicode_license.txt.
#include "query/pattern/unicode_table.h"

#include <array>

namespace kvstore::query {
namespace {

using enum UnicodeKind;

// clang-format off
constexpr auto kUnicodeRows = std::to_array<UnicodeRow>({"""
TAIL = """});
// clang-format on

}  // namespace

std::span<const UnicodeRow> unicode_table() {
    return kUnicodeRows;
}

}  // namespace kvstore::query"""
Ranges = list[tuple[int, int]]


def rows_of(name: str) -> list[list[str]]:
    lines = (line.partition("#")[0] for line in (DATA / name).read_text().splitlines())
    return [[cell.strip() for cell in line.split(";")] for line in lines if line.strip()]


def ranges_in(*files: str) -> dict[str, Ranges]:
    found: dict[str, Ranges] = collections.defaultdict(list)
    for codes, name, *_ in (row for file in files for row in rows_of(file)):
        found[name].append((int(codes.split("..")[0], 16), int(codes.split("..")[-1], 16)))
    return found


def base36(number: int) -> str:
    return (base36(number // 36) if number >= 36 else "") + "0123456789abcdefghijklmnopqrstuvwxyz"[number % 36]


def print_row(kind: str, names: list[str], ranges: Ranges) -> None:
    joined: Ranges = []
    for first, last in sorted(ranges):
        if joined and joined[-1][1] + 1 == first:
            first = joined.pop()[0]
        joined.append((first, last))
    text, before = "", 0
    for first, last in joined:
        text += f"{base36(first - before)} {base36(last - first)} "
        before = last
    start = f'        {{{kind}, "/{"/".join(dict.fromkeys(names))}/",'
    parts = [f'"{part}"' for part in textwrap.wrap(text, 88, drop_whitespace=False)]
    print(start, ("" if len(start) + len(text) < 94 else "\n         ") + "\n         ".join(parts) + "},", sep="")


def main() -> None:
    assert "15.0.0" in (DATA / "Scripts.txt").read_text()[:40]
    values = rows_of("PropertyValueAliases.txt")
    categories = {row[1]: row[1:] for row in values if row[0] == "gc"}
    scripts = {row[2]: row[1:] for row in values if row[0] == "sc"}
    properties = {row[1]: row for row in rows_of("PropertyAliases.txt")}
    print(HEAD)
    for name, ranges in sorted(ranges_in("extracted/DerivedGeneralCategory.txt").items()):
        cased = categories["LC"] if name in ("Lu", "Ll", "Lt") else []
        print_row("kCategory", categories[name] + categories[name[0]] + cased, ranges)
    for name, ranges in sorted(ranges_in("Scripts.txt").items()):
        print_row("kScript", scripts[name], ranges)
    binary = ranges_in("PropList.txt", "DerivedCoreProperties.txt", "emoji/emoji-data.txt")
    for name in BINARY:
        print_row("kBinary", properties[name], binary[name])
    print_row("kBinary", ["ASCII"], [(0, 0x7F)])
    print_row("kBinary", ["Any"], [(0, 0x10FFFF)])
    print(TAIL)


if __name__ == "__main__":
    main()
