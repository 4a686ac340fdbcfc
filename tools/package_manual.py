"""Writes man pages, and completions for bash, zsh and fish."""

import gzip
import itertools
import pathlib
import shlex

from package_help import Command, Flag

EXIT_CODES = {
    0: "Success.",
    1: "Any other error.",
    2: "Wrong arguments.",
    3: "The key or lease does not exist, or the server's settings are invalid.",
    4: "No server answered in time.",
    5: "Access was denied.",
    6: "A condition did not hold.",
    7: "A check could not decide.",
    10: "The disk is full.",
    12: "Damaged data was found.",
}


def roff(text: str) -> str:
    for letter, escape in (("\\", r"\e"), ("-", r"\-"), ("'", r"\(aq"), ("`", r"\(ga")):
        text = text.replace(letter, escape)
    return r"\&" + "".join(letter if letter.isascii() else rf"\[u{ord(letter):04X}]" for letter in text)


def item(name: str, rest: str, text: str) -> str:
    return f".TP\n\\fB{roff(name)}\\fR{roff(rest.rstrip())}\n{roff(text)}"


def prose(lines: list[str]) -> str:
    """Indented lines are tables and examples, which keep their layout."""
    parts = []
    for is_table, group in itertools.groupby(lines, lambda line: line.startswith(" ") if line else None):
        text = "\n".join(map(roff, group))
        if is_table is not None:
            parts.append(f".nf\n{text}\n.fi" if is_table else text)
    return "\n.PP\n".join(parts)


def command_page(command: Command) -> dict[str, str]:
    return {
        "NAME": rf"kvstore-{command.name} \- {roff(command.summary)}",
        "SYNOPSIS": f".B kvstore {roff(command.name)}\n{roff(command.usage)}",
        "DESCRIPTION": prose(command.description),
        "OPTIONS": "\n".join(item(flag.name, f" {flag.argument}", flag.text) for flag in command.flags),
        "SEE ALSO": ".BR kvstore (1)",
    }


def main_page(commands: list[Command]) -> dict[str, str]:
    return {
        "NAME": r"kvstore, kvstore-cli \- a distributed key-value store",
        "SYNOPSIS": ".B kvstore\nCOMMAND [flags]",
        "DESCRIPTION": "One program is both the server and its client. Each command has a page of its own.",
        "COMMANDS": "\n".join(item(f"kvstore-{command.name}", "(1)", command.summary) for command in commands),
        "EXIT STATUS": "\n".join(item(str(code), "", text) for code, text in EXIT_CODES.items()),
    }


def bash(commands: list[Command]) -> str:
    """Each case matches `place:command:previous word:current word`. Without a match, bash offers files."""
    cases = {"1:*": [command.name for command in commands]}
    for command in commands:
        cases |= {f"*:{command.name}:{flag.name}:*": flag.choices for flag in command.flags if flag.choices}
        cases[f"*:{command.name}:*:-*"] = [flag.name for flag in command.flags]
        cases[f"2:{command.name}:*"] = command.verbs
    return "\n".join([
        "_kvstore() {",
        "    local offer=",
        '    case "$COMP_CWORD:${COMP_WORDS[1]}:$3:$2" in',
        *(f"        {pattern}) offer={shlex.quote(' '.join(words))} ;;" for pattern, words in cases.items() if words),
        "    esac",
        '    mapfile -t COMPREPLY < <(compgen -W "$offer" -- "$2")',
        "}",
        "complete -o default -F _kvstore kvstore kvstore-cli\n",
    ])  # fmt: skip


def zsh_flag(flag: Flag) -> str:
    text = flag.text.translate({ord(letter): "\\" + letter for letter in "\\[]:"})
    action = f"({' '.join(flag.choices)})" if flag.choices else "_files"
    return f"{flag.name}[{text}]" + (f":value:{action}" if flag.argument else "")


def zsh(commands: list[Command]) -> str:
    lines = [
        "#compdef kvstore kvstore-cli",
        "if (( CURRENT == 2 )); then",
        f"    local -a offer=({shlex.join(f'{command.name}:{command.summary}' for command in commands)})",
        "    _describe command offer",
        "    return",
        "fi",
        "shift words",
        "(( CURRENT-- ))",
        "case $words[1] in",
    ]
    for command in commands:
        verbs = [f"1:verb:({' '.join(command.verbs)})"] if command.verbs else []
        specifications = shlex.join([*map(zsh_flag, command.flags), *verbs, "*:file:_files"])
        lines.append(f"    {command.name}) _arguments : {specifications} ;;")
    return "\n".join([*lines, "esac\n"])


def fish(commands: list[Command]) -> str:
    rules = []
    for command in commands:
        rules.append(["-fn", "__fish_use_subcommand", "-a", command.name, "-d", command.summary])
        inside = f"contains -- {command.name} (commandline -opc)[2]"
        if command.verbs:
            rules.append(["-fn", f"{inside}; and test (count (commandline -opc)) = 2", "-a", " ".join(command.verbs)])
        for flag in command.flags:
            name = ["-l" if flag.name.startswith("--") else "-s", flag.name.lstrip("-")]
            value = ["-xa", " ".join(flag.choices)] if flag.choices else ["-r"] if flag.argument else []
            rules.append(["-n", inside, *name, *value, "-d", flag.text])
    return "".join(f"complete -c kvstore {shlex.join(rule)}\n" for rule in rules)


def write(path: pathlib.Path, text: str) -> None:
    """Makes the folders, and compresses a file whose name says so."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(gzip.compress(text.encode(), mtime=0) if path.suffix == ".gz" else text.encode())


def write_manual(share: pathlib.Path, commands: list[Command], version: str, date: str) -> None:
    pages = {"kvstore": main_page(commands)} | {f"kvstore-{each.name}": command_page(each) for each in commands}
    for name, sections in pages.items():
        body = "".join(f".SH {title}\n{text}\n" for title, text in sections.items() if text)
        write(share / f"man/man1/{name}.1.gz", f'.TH {name.upper()} 1 {date} "kvstore {version}"\n.nh\n.ad l\n{body}')
    (share / "man/man1/kvstore-cli.1.gz").symlink_to("kvstore.1.gz")
    write(share / "bash-completion/completions/kvstore", bash(commands))
    (share / "bash-completion/completions/kvstore-cli").symlink_to("kvstore")
    write(share / "zsh/vendor-completions/_kvstore", zsh(commands))
    write(share / "fish/vendor_completions.d/kvstore.fish", fish(commands))
    write(share / "fish/vendor_completions.d/kvstore-cli.fish", "complete -c kvstore-cli -w kvstore\n")
