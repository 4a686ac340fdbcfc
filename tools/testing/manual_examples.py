"""./dev test examples [PAGE]: runs the shell examples of the manual. docs/internals/testing.md has the rules."""

import dataclasses
import functools
import os
import pathlib
import re
import shlex
import shutil
import sys
import tempfile

from building.cmake_build import LINKS, server_for_jobs
from check_links import anchors_of
from ci.scheduler import Job
from common.core import ROOT, Counts, Failure
from testing.client_readmes import Timeout, compare, missing_namespaces, outputs_of

BLOCK = re.compile(r"^(?:<!-- file: (\S+) -->\n)?( *)```(\S*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)
SERVER = re.compile(r"<!-- examples: (\S+) -->")
CONTINUES = re.compile(r"^<!-- examples continue: (\S+)#(\S+) -->", re.MULTILINE)
EXIT_CODE = re.compile(r"# exit code (\d+)$")
STARTS_NODES = re.compile(r"\bkvstore server\b.*&( done)?$")
PROMPT = "kvstore> "
# The exit code of `kvstore` when no server responded in time.
UNAVAILABLE = 4
PAGE_PATTERNS = ("README.md", "docs/**/*.md", "examples/*/README.md", "connectors/*/README.md")
# On these pages every shell example must be one that runs.
ALL_RUN = ("README.md", "docs/start/", "docs/develop/", "examples/")
SHELL_LANGUAGES = ("", "sh", "bash", "shell")
# tests/packages runs the `sh` blocks of this page, because they need the packages.
INSTALL_PAGE = "docs/start/install.md"

# A reader has a terminal, and waits until the nodes that were started in the background are ready.
PREAMBLE = r"""
set -o pipefail
redis-cli() { command redis-cli --no-raw "$@"; }
_nodes=0
_wait_for_nodes() {
    for _pid in $(jobs -p); do [[ " $_before " == *" $_pid "* ]] || { _new+=" $_pid"; _nodes=$((_nodes + 1)); }; done
    until [ "$(grep -c '^  grpc ' "$_log")" -ge "$_nodes" ]; do
        for _pid in $_new; do kill -0 "$_pid" || { tail -n 20 "$_log"; exit 1; }; done
        sleep 0.1
    done
}
_log=$PWD/../nodes.log
"""


@dataclasses.dataclass
class Step:
    command: str
    # The lines that the page shows as its output. None of them means that the output is not compared.
    shown: list[str] = dataclasses.field(default_factory=list)
    exit_code: int = 0

    def starts_nodes(self) -> bool:
        return bool(STARTS_NODES.search(self.command))


def steps_of_block(transcript: str) -> list[Step]:
    """Each command after `$ `. Lines after PROMPT become its input."""
    before, *parts = re.split(r"^\$ ", transcript.replace("\\\n", ""), flags=re.MULTILINE)
    if before:
        raise Failure(f"begin this console block with `$ `:\n{before}")
    steps = []
    for part in parts:
        command, *lines = part.splitlines()
        code = EXIT_CODE.search(command)
        if typed := [line.removeprefix(PROMPT) for line in lines if line.startswith(PROMPT)]:
            command = "\n".join([f"{command} <<'END'", *typed, "END"])
        shown = [line for line in lines if not line.startswith(PROMPT)]
        steps.append(Step(command, shown, int(code[1]) if code else 0))
    return steps


def with_earlier_examples(text: str) -> str:
    """Prepends the page that `text` continues, up to the end of the section that it names."""
    if not (match := CONTINUES.search(text)):
        return text
    page, anchor = match.groups()
    if not (ROOT / page).is_file():
        raise Failure(f"the examples continue {page}, which does not exist")
    earlier = ""
    for section in re.split(r"(?m)^(?=## )", (ROOT / page).read_text()):
        earlier += section
        if anchor in anchors_of(section):
            return with_earlier_examples(earlier) + text
    raise Failure(f"the examples continue {page}, which has no heading '#{anchor}'")


def steps_of_page(page: str, text: str) -> list[Step]:
    steps = []
    for name, indent, language, indented in BLOCK.findall(text):
        code = re.sub(rf"(?m)^{indent}", "", indented)
        if name:
            steps.append(Step(f"printf %s {shlex.quote(code)} > {shlex.quote(name)}"))
        elif language == "console":
            steps += steps_of_block(code)
        elif page.startswith(ALL_RUN) and page != INSTALL_PAGE:
            if language in SHELL_LANGUAGES or re.search(r"(?m)^\$ ", code):
                raise Failure(f"write this as a console block, so that it is run:\n{code}")
    return steps


def script_of(steps: list[Step]) -> str:
    """Prints each step's output and exit code, each followed by a zero byte. Stops at an unexpected code."""
    script, is_starting = PREAMBLE, False
    for step in steps:
        if step.starts_nodes():
            script += "" if is_starting else '_new= _before=$(echo $(jobs -p))\n'
            script += f'{{ {step.command}\n}} >>"$_log" 2>&1\n'
        else:
            script += "_wait_for_nodes\n" if is_starting else ""
            script += f"{{ {step.command}\n}} 2>&1\n"
        script += f"_code=$?; printf '\\0%d\\0' $_code; [ $_code = {step.exit_code} ] || exit 0\n"
        is_starting = step.starts_nodes()
    return script + ("_wait_for_nodes\n" if is_starting else "")


def run_steps(steps: list[Step], server: str) -> None:
    with tempfile.TemporaryDirectory(prefix="kvstore-examples-") as name:
        folder = pathlib.Path(name, "work")
        (folder / "bin").mkdir(parents=True)
        for link in ("kvstore", *LINKS):
            (folder / "bin" / link).symlink_to(os.environ["KVSTORE_BIN"])
        # Through a link, Python would not find its virtual environment.
        (folder / "bin/python3").write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} "$@"\n')
        (folder / "bin/python3").chmod(0o755)
        shutil.copytree(ROOT / "examples", folder / "examples")
        script = pathlib.Path(name, "examples.sh")
        script.write_text(script_of(steps))
        env = {"PATH": f"{folder}/bin:{os.environ['PATH']}", "HOME": name}
        [output] = outputs_of(server, [["bash", "-v", str(script)]], folder, env)
    parts = output.split("\0")
    for step, printed, code in zip(steps, parts[0::2], parts[1::2]):
        if int(code) != step.exit_code:
            kind = Timeout if int(code) == UNAVAILABLE else Failure
            raise kind(f"`{step.command}` ended with exit code {code}, not {step.exit_code}:\n{printed[-2000:]}")
        compare(step.command, step.shown, printed if step.shown else "")
    if len(parts) <= 2 * len(steps):
        raise Failure(f"the shell ended at `{steps[len(parts) // 2].command}`:\n{parts[-1][-2000:]}")


def check_page(page: str) -> Counts:
    """Runs its console blocks in order, in one shell and a folder with a copy of examples/."""
    try:
        text = with_earlier_examples((ROOT / page).read_text())
        server = SERVER.search(text)
        if not (steps := steps_of_page(page, text)):
            return Counts()
        if skipped := missing_namespaces(page):
            return skipped
        run_steps(steps, server[1] if server else "server")
    except Failure as failure:
        name = f"{page}: {failure}"
        timeouts = {name: page} if isinstance(failure, Timeout) else {}
        return Counts(failures=[(name, f"./dev test examples {page}")], timeouts=timeouts)
    return Counts(passed=len(steps))


def pages() -> list[str]:
    """Those with examples to run, and those where every example must run."""
    names = sorted(str(path.relative_to(ROOT)) for pattern in PAGE_PATTERNS for path in ROOT.glob(pattern))
    return [name for name in names if name.startswith(ALL_RUN) or "```console" in (ROOT / name).read_text()]


def check(wanted: str) -> Counts:
    """Checks the pages whose path contains `wanted`."""
    if not (chosen := [page for page in pages() if wanted in page]):
        raise Failure(f"no page with examples has '{wanted}' in its path")
    counts = Counts()
    for page in chosen:
        counts.add(check_page(page))
    return counts


def graph() -> list[Job]:
    needs, env = server_for_jobs()

    def retry(timed_out: list[str]) -> Counts:
        return check_page(timed_out[0])

    return [
        Job(page, "examples", functools.partial(check_page, page), needs, waits=True, env=env, retry=retry)
        for page in pages()
    ]
