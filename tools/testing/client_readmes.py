"""./dev test readme: runs the code blocks of the clients' READMEs, in namespaces where the default ports are free."""

import difflib
import json
import os
import pathlib
import re
import sys
import tempfile

from client_libraries.interface import Library
from common.core import ROOT, Counts, Failure, run, run_captured, say, timeout_factor

BLOCK = re.compile(r"^ *```(\S*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
PRINTS = re.compile(r"(?:#|//|/\*) prints: (.*?)(?: \*/)?$", re.MULTILINE)
MORE_PAGES = {"cpp": ["lib/README.md"]}
PAGE_SECONDS = 300
# All processes in the namespaces end with the first one.
ISOLATED = ["unshare", *(["--map-root-user"] if os.geteuid() else []), "--net", "--pid", "--kill-child", "--mount-proc"]


class Timeout(Failure):
    """An example waited too long, as opposed to giving a wrong result."""


def blocks_of(page: str) -> list[tuple[str, str]]:
    """Returns: language and code of those that must run."""
    found = BLOCK.findall((ROOT / page).read_text())
    blocks = [(language, code) for language, code in found if language != "text"]
    say(f"{page}: {len(blocks)} blocks to run, {len(found) - len(blocks)} marked as text")
    return blocks


def missing_namespaces(name: str) -> Counts | None:
    code, output = run_captured([*ISOLATED, "true"], 30)
    return None if code == 0 else Counts(skips=[(name, f"this machine gives no namespaces: {output.strip()}")])


def outputs_of(server: str, commands: list[list[str]], folder: pathlib.Path, env: dict[str, str]) -> list[str]:
    """Runs the commands beside `kvstore SERVER`."""
    script, report = ROOT / "tests/clients/readme_session.py", folder / "outputs.json"
    command = [*ISOLATED, sys.executable, script, server, json.dumps(commands), report]
    code, output = run_captured(command, PAGE_SECONDS, env, folder)
    if code is None:
        raise Timeout(f"a block did not end within {PAGE_SECONDS * timeout_factor()} s:\n{output[-4000:]}")
    if code != 0:
        raise Failure(f"a block failed:\n{output[-4000:]}")
    return list(json.loads(report.read_text()))


def compare(where: str, shown: list[str], output: str) -> None:
    """`...` matches any text within a line, and any lines if it is a line of its own. Tabs count as spaces."""
    got, shown = ([" ".join(line.split()) for line in lines] for lines in (output.splitlines(), shown))
    patterns = ["(?:.*\n)*" if line == "..." else re.escape(line).replace(r"\.\.\.", ".*") + "\n" for line in shown]
    if not re.fullmatch("".join(patterns), "".join(f"{line}\n" for line in got)):
        raise Failure("\n".join(difflib.unified_diff(shown, got, where, "its output", lineterm="")))


def check_library(language: str, library: Library) -> Counts:
    if skipped := missing_namespaces(f"{language} README"):
        return skipped
    counts = Counts()
    for page in (f"clients/{language}/README.md", *MORE_PAGES.get(language, [])):
        blocks = blocks_of(page)
        with tempfile.TemporaryDirectory(prefix="kvstore-readme-") as name:
            folder = pathlib.Path(name)
            env = library.readme_environment(folder)
            run(["sh", "-ec", "".join(code for kind, code in blocks if kind == "sh")], env=env, cwd=folder, quiet=True)
            programs = library.readme_programs(folder, [block for block in blocks if block[0] != "sh"])
            shown = [line for _, code in blocks for line in PRINTS.findall(code)]
            compare(page, shown, "".join(outputs_of("demo", programs, folder, env)))
        counts.passed += len(blocks)
    return counts
