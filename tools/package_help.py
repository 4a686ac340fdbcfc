"""Reads the program's --help, from which the man pages and the completions are made."""

import dataclasses
import pathlib
import re
import subprocess

from dev_common import Failure

# An argument is in capitals, or a list of choices. A long flag has only one blank before its text.
FLAG = re.compile(r"  (--?[a-zA-Z][\w-]*)(?: (\S+)(?=  ))? +(\S.*)")


@dataclasses.dataclass(frozen=True)
class Flag:
    name: str
    argument: str
    text: str

    @property
    def choices(self) -> list[str]:
        return [word for word in self.argument.split("|") if re.fullmatch(r"[a-z][a-z0-9-]*", word)]


@dataclasses.dataclass(frozen=True)
class Command:
    name: str
    summary: str
    usage: str  # behind the name
    description: list[str]
    flags: list[Flag]

    @property
    def verbs(self) -> list[str]:
        """The words that may follow the name, as `add` in `kvstore user add`."""
        starts = (re.match(r"[a-z][a-z|-]*", form) for form in self.usage.split(" | "))
        return list(dict.fromkeys(verb for start in starts if start for verb in start[0].split("|")))


def output_of(*command: str | pathlib.Path, cwd: pathlib.Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, command))} ended with exit code {done.returncode}: {done.stderr}")
    return done.stdout


def parse_command(name: str, summary: str, text: str) -> Command:
    first, *lines = text.splitlines()
    start = f"Usage: kvstore {name}"
    if not first.startswith(start):
        raise Failure(f"the help of `kvstore {name}` must begin with '{start}'")
    flags = [Flag(match[1], match[2] or "", match[3]) for line in lines if (match := FLAG.fullmatch(line))]
    description = [line for line in lines if not FLAG.fullmatch(line)]
    return Command(name, summary, first.removeprefix(start).strip(), description, flags)


def load_commands(program: pathlib.Path) -> list[Command]:
    listed = re.findall(r"^  ([a-z][a-z-]*) +(.+)$", output_of(program, "--help"), re.MULTILINE)
    return [parse_command(name, summary, output_of(program, name, "--help")) for name, summary in listed]
