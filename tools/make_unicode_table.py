#!/usr/bin/env python3
"""Writes the source of query/pattern/unicode_table.h from the Unicode Character Database.

Usage: make_unicode_table.py DATA_FOLDER OUTPUT
"""

import collections
import pathlib
import sys

BINARY = """Alphabetic Lowercase Uppercase White_Space Hex_Digit ASCII_Hex_Digit Ideographic Regional_Indicator Emoji
Emoji_Presentation Emoji_Modifier Emoji_Modifier_Base Emoji_Component Extended_Pictographic""".split()
HEAD = """#include "query/pattern/unicode_table.h"

std::span<const kvstore::query::UnicodeRow> kvstore::query::unicode_table() {
    using enum UnicodeKind;
    static constexpr UnicodeRow kRows[] = {
"""
TAIL = "    };\n    return kRows;\n}\n"
Ranges = list[tuple[int, int]]


def rows_of(file: pathlib.Path) -> list[list[str]]:
    lines = (line.partition("#")[0] for line in file.read_text(encoding="utf-8").splitlines())
    return [[cell.strip() for cell in line.split(";")] for line in lines if line.strip()]


def ranges_in(data: pathlib.Path, *files: str) -> dict[str, Ranges]:
    found: dict[str, Ranges] = collections.defaultdict(list)
    for codes, name, *_ in (row for file in files for row in rows_of(data / file)):
        found[name].append((int(codes.split("..")[0], 16), int(codes.split("..")[-1], 16)))
    return found


def source_of_row(kind: str, names: list[str], ranges: Ranges) -> str:
    text = "".join(f"{first:x} {last:x} " for first, last in ranges)
    return f'        {{{kind}, "/{"/".join(names)}/", "{text}"}},\n'


def source_of_table(data: pathlib.Path) -> str:
    values = rows_of(data / "PropertyValueAliases.txt")
    categories = {row[1]: row[1:] for row in values if row[0] == "gc"}
    scripts = {row[2]: row[1:] for row in values if row[0] == "sc"}
    properties = {row[1]: row for row in rows_of(data / "PropertyAliases.txt")}
    binary = ranges_in(data, "PropList.txt", "DerivedCoreProperties.txt", "emoji/emoji-data.txt")
    rows = []
    for name, ranges in ranges_in(data, "extracted/DerivedGeneralCategory.txt").items():
        cased = categories["LC"] if name in ("Lu", "Ll", "Lt") else []
        rows.append(source_of_row("kCategory", categories[name] + categories[name[0]] + cased, ranges))
    for name, ranges in ranges_in(data, "Scripts.txt").items():
        rows.append(source_of_row("kScript", scripts[name], ranges))
    rows += [source_of_row("kBinary", properties[name], binary[name]) for name in BINARY]
    rows += [source_of_row("kBinary", ["ASCII"], [(0, 0x7F)]), source_of_row("kBinary", ["Any"], [(0, 0x10FFFF)])]
    return HEAD + "".join(rows) + TAIL


if __name__ == "__main__":
    pathlib.Path(sys.argv[2]).write_text(source_of_table(pathlib.Path(sys.argv[1])))
