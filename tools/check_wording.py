#!/usr/bin/env python3
"""Rejects project jargon in the texts that users read, and names the standard term.

It checks the manual, the READMEs for users, the OpenAPI description and the messages in src/.
Code font and code blocks are exempt, because released names of flags and fields cannot change.
Only words and phrases with no ordinary use in these texts belong in TERMS.

In C++ files that release 0.1.0 did not have, it also checks identifiers and comments. They may use
a name that an older file has. A clone without that release's commit skips this part.

Usage: check_wording.py [PATH...]
"""

import functools
import re
import subprocess
import sys
from collections.abc import Collection, Iterator

from check_source import line_of
from common.core import ROOT, added_since, source_files
from linting.clang_tidy import RELEASED

# A pattern, in which a space matches any white space, and the term to use instead.
TERMS = {
    r"anew": "again, rebuilt or recreated",
    r"patience": "timeout",
    r"mend(?:s|ed|ing)?": "repair",
    r"heirs?": "transfer target",
    r"founders?|founding|founded": "initial member, or bootstrap",
    r"census(?:es)?": "object check",
    r"landmarks?": "coverage probe",
    r"stand-ins?": "hinted handoff",
    r"wardens?": "policy sync",
    r"desks?": "service",
    r"inquiry|inquiries": "internal read request",
    r"(?:home|guest) cores?": "main core or worker core",
    r"end(?:s|ed|ing)? (?:the|an) upgrade|upgrade (?:is|was|has been) ended": "finalize the upgrade",
    r"(?:runs?|ran|running) out(?!\s+of\b)": "expires, or is used up",
    r"(?:stands?|stood) behind": "comes after",
    r"named clients?": "authenticated client",
    r"the first release": "the release number",
    r"cluster level|level of the cluster": "cluster version",
    r"whole numbers?": "integer",
    r"data folders?": "data directory",
    r"taken for dead": "marked as dead",
}
ANY_TERM = "|".join(f"({term})" for term in TERMS).replace(" ", r"\s+")
JARGON = re.compile(rf"(?<![\w./-])(?:{ANY_TERM})(?![\w/-])", re.IGNORECASE)

# The words that comments may not use either.
COMMENT_JARGON = re.compile(
    r"anew|patience|mend\w*|heirs?|founders?|wardens?|inquir\w+|(?:home|guest)\s+cores?", re.IGNORECASE
)
# Words that no identifier may contain, in any spelling, and the words to use instead.
OLD_WORDS = {
    "anew": "again",
    "look_interval": "poll_interval",
    "mend": "repair",
    "patience": "timeout",
    "rights": "permissions",
}
OLD_NAMES = {
    "BackupOrder": "BackupRequest",
    "Chapter": "IndexSegment",
    "Excerpt": "BackupPage",
    "Hold": "ReadLock",
    "Holders": "Replicas",
    "Inquiry": "a typed request",
    "LeaseFacts": "LeaseInfo",
    "NodeJudge": "NodeAvailability",
    "ProgramLine": "CrossShardQueue",
    "Proof": "Credential",
    "RepositoryPlace": "RepositoryLocation",
    "Tries": "TransactionRetry",
    "TurnTable": "AdvisoryLockTable",
    "ask_desk": "call_admin_api",
    "print_answer": "print_text_or_json",
    "shown_text": "escape_for_terminal",
}

PAGE = re.compile(
    r"(?:(?:clients|connectors|examples)/[\w-]+/)?README\.md|docs/(?!adr/|internals/|ARCHITECTURE\.md).*\.md"
)
PRODUCT_SOURCE = re.compile(r"src/(?!.*/test(?:ing|data)/|.*_(?:test|fuzz|bench)\.cc).*\.(?:h|cc)")
OPENAPI = "api/openapi.yaml"

NOT_PROSE = re.compile(r"^ *```.*?^ *```|`[^`\n]*`|<!--.*?-->|\]\([^)\s]*\)", re.MULTILINE | re.DOTALL)
# Adjacent string literals are one text. The first line matches what is skipped.
TOKEN = re.compile(
    r"//[^\n]*|/\*.*?\*/|static_assert\(.*?\);|'(?:\\.|[^'\\\n])'|"
    r"""(?P<text>R"(?P<tag>\w*)\(.*?\)(?P=tag)"|(?:"(?:\\.|[^"\\\n])*"\s*)+)""",
    re.DOTALL,
)
CODE_TOKEN = re.compile(
    r"(?P<comment>//[^\n]*(?:\n *//[^\n]*)*)|/\*.*?\*/|#include[^\n]*|\d[\w']*|'(?:\\.|[^'\\\n])*'|"
    r"""R"(?P<tag>\w*)\(.*?\)(?P=tag)"|"(?:\\.|[^"\\\n])*"|(?P<name>\w+)""",
    re.DOTALL,
)
CONSTANT = re.compile(r"\bconstexpr [\w:]+ (\w+)")


def jargon_in(text: str, first_line: int = 1, only: re.Pattern[str] | None = None) -> Iterator[tuple[int, str]]:
    for match in JARGON.finditer(text):
        if only and not only.fullmatch(match[0]):
            continue
        standard = list(TERMS.values())[(match.lastindex or 1) - 1]
        yield first_line + text.count("\n", 0, match.start()), f"'{' '.join(match[0].split())}': use {standard}"


def prose_of(text: str) -> str:
    """Keeps the line numbers, and keeps the words on both sides of code apart."""
    return NOT_PROSE.sub(lambda code: "`" + "\n" * code[0].count("\n"), text)


def problems_of(path: str, text: str) -> Iterator[tuple[int, str]]:
    if not PRODUCT_SOURCE.fullmatch(path):
        yield from jargon_in(prose_of(text))
        return
    for token in TOKEN.finditer(text):
        message = re.sub(r'\\.|"', " ", token["text"] or "")
        # A literal of one word is a name, not a message.
        if len(message.split()) > 1 and JARGON.search(message):
            yield from jargon_in(prose_of(message), line_of(text, token.start()))


@functools.cache
def standard_for(name: str) -> str | None:
    """What to use instead of an identifier. None: it is fine."""
    words = "_" + re.sub(r"(?=[A-Z])", "_", name).lower() + "_"
    return OLD_NAMES.get(name) or next((new for old, new in OLD_WORDS.items() if f"_{old}_" in words), None)


def names_in(text: str) -> set[str]:
    return {token["name"] for token in CODE_TOKEN.finditer(text) if token["name"]}


def problems_of_code(text: str, older_names: Collection[str]) -> Iterator[tuple[int, str]]:
    """Checks a newer file. It may use `older_names`, but not for constants of its own."""
    own = set(CONSTANT.findall(text))
    for token in CODE_TOKEN.finditer(text):
        if name := token["name"]:
            if (standard := standard_for(name)) and (name in own or name not in older_names):
                yield line_of(text, token.start()), f"'{name}': use {standard}"
        elif token["comment"] and COMMENT_JARGON.search(comment := token["comment"].replace("//", "  ")):
            yield from jargon_in(prose_of(comment), line_of(text, token.start()), only=COMMENT_JARGON)


def problems_of_newer_files(paths: Collection[str]) -> Iterator[str]:
    newer = {path for suffix in (".cc", ".h") for path in added_since(RELEASED, suffix)}
    checked = sorted(path for path in newer.intersection(paths) if path.startswith(("src/", "tests/")))
    if not checked:
        return
    older = [path for path in source_files(".cc", ".h") if path not in newer]
    older_names = {name for path in older for name in names_in((ROOT / path).read_text())}
    for path in checked:
        for line, problem in problems_of_code((ROOT / path).read_text(), older_names):
            yield f"{path}:{line}: {problem}"


def is_checked(path: str) -> bool:
    return path == OPENAPI or bool(PAGE.fullmatch(path) or PRODUCT_SOURCE.fullmatch(path))


def main() -> int:
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "--", *sys.argv[1:]]
    paths = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    problems = [
        f"{path}:{line}: {problem}"
        for path in sorted(paths)
        if is_checked(path) and (ROOT / path).is_file()
        for line, problem in problems_of(path, (ROOT / path).read_text())
    ]
    problems += problems_of_newer_files(paths)
    print(*problems, f"check_wording: {len(problems)} problems", sep="\n")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
