"""./dev release: builds CHANGELOG.md from the notes in changes/<version>/<kind>/<slug>.md."""

import argparse
import pathlib
import re
from collections.abc import Callable

from common.core import ROOT, Failure, git_lines, say

# The folder of each kind of note and its heading, in the order of the changelog.
KINDS = {
    "upgrade": "Before you upgrade",
    "safety": "Security and data safety",
    "features": "Features",
    "api": "APIs and clients",
    "operations": "Operations",
    "performance": "Performance",
    "fixes": "Fixes",
}

HEADER = """# Changelog

<!-- Generated from changes/ by `./dev release`. Edit the notes there. -->

To upgrade a cluster, follow the [upgrade steps](docs/operate/upgrade.md).
"""


def add_commands(command: Callable[[str, str], argparse.ArgumentParser]) -> None:
    add = command("release", "build CHANGELOG.md from the notes in changes/")
    add.add_argument("--check", action="store_true", help="change nothing, and fail if it is out of date")


def dispatch(options: argparse.Namespace, root: pathlib.Path = ROOT) -> int:
    if options.check:
        return 0 if check(root) else 1
    (root / "CHANGELOG.md").write_text(changelog(root), encoding="utf-8")
    say("wrote CHANGELOG.md")
    return 0


def check(root: pathlib.Path = ROOT) -> bool:
    """Returns: whether the notes are well formed and CHANGELOG.md matches them. Prints why not."""
    path = root / "CHANGELOG.md"
    try:
        expected = changelog(root)
    except Failure as failure:
        say(str(failure))
        return False
    if not path.exists() or path.read_text(encoding="utf-8") != expected:
        say("CHANGELOG.md is out of date; run ./dev release")
        return False
    return True


def version(root: pathlib.Path = ROOT) -> str:
    """The version that this tree builds."""
    text = (root / "CMakeLists.txt").read_text(encoding="utf-8")
    return str(re.findall(r"project\(kvstore VERSION (\S+)", text)[0])


def version_order(name: str) -> list[int]:
    return [int(part) for part in name.split(".")]


def newest_release_commit() -> str | None:
    """None if this clone does not have it."""
    newest = max(ROOT.glob("changes/*/commit"), key=lambda path: version_order(path.parent.name))
    commit = newest.read_text(encoding="utf-8").strip()
    return commit if git_lines("rev-parse", "--verify", "--quiet", f"{commit}^{{commit}}") else None


def changelog(root: pathlib.Path = ROOT) -> str:
    changes = root / "changes"
    layout = rf"\d+\.\d+\.\d+/(commit|({'|'.join(KINDS)})/[^/]+\.md)"
    files = [path.relative_to(changes) for path in changes.rglob("[!.]*") if path.is_file()]
    for file in files:
        if not re.fullmatch(layout, str(file)):
            raise Failure(f"changes/{file}: expected <version>/<kind>/<slug>.md, with a kind of {', '.join(KINDS)}")
    versions = sorted({file.parts[0] for file in files}, key=version_order)
    return "\n".join([HEADER, *(section(changes / name) for name in reversed(versions))])


def section(folder: pathlib.Path) -> str:
    """A version is released once its folder has a file `commit`, which names the released commit."""
    commit = folder / "commit"
    state = f"commit {commit.read_text(encoding='utf-8').strip()}" if commit.exists() else "unreleased"
    parts = [f"## {folder.name} ({state})\n"]
    for kind, heading in KINDS.items():
        if notes := sorted((folder / kind).glob("[!.]*.md")):
            parts += [f"### {heading}\n", "".join(entry(note) for note in notes)]
    return "\n".join(parts)


def entry(note: pathlib.Path) -> str:
    """One list item. Links that lead from the note to the root of the tree are adjusted."""
    match = re.fullmatch(r"# ([^\n]+)\n\n(\S.*)", note.read_text(encoding="utf-8").strip(), re.DOTALL)
    if not match:
        raise Failure(f"{note}: expected '# Title', an empty line, and the text")
    body = re.sub(r"\n(?=.)", "\n  ", match[2].replace("](../../../", "]("))
    return f"* **{match[1]}.** {body}\n"
