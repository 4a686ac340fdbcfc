"""./dev audit: what we ship, against published advisories. A part that got no answer is never called clean."""

import dataclasses
import datetime
import json
import os
import pathlib
import re
import subprocess
import tomllib
from collections.abc import Callable, Iterator
from typing import Any

from client_libraries import all_clients, go_client, js_client, python_client
from common.core import BUILD, ROOT, Failure, environment, say, show
from external_suites import graphql, kafka
from installing.system_packages import local_names
from installing.virtualenvs import python_packages

FOLDER = BUILD / "audit"
GOVULNCHECK = "golang.org/x/vuln/cmd/govulncheck@v1.7.0"
GO_DATABASE = "golang.org/x/vulndb@latest"
DATABASE_AGE_MAX = datetime.timedelta(days=14)
PIP_AUDIT = "pip-audit==2.10.1"
# A mirror may answer without advisories. It must know those of this version.
PYTHON_CONTROL = "protobuf==4.21.1"
# These are compiled into the server or copied into its image, so ldd misses them.
NOT_LOADED = (
    "ca-certificates", "libboost1.81-dev", "libmurmurhash-dev", "liblua5.1-0-dev", "lua-bitop-dev", "lua-cjson-dev",
)  # fmt: skip
EXIT_VULNERABLE, EXIT_INCOMPLETE = 1, 3


@dataclasses.dataclass
class Verdict:
    """The result for one part. `gaps` says what was not checked, and why."""

    findings: list[str] = dataclasses.field(default_factory=list)
    gaps: list[str] = dataclasses.field(default_factory=list)
    notes: list[str] = dataclasses.field(default_factory=list)


def output_of(*command: str | pathlib.Path, cwd: pathlib.Path = ROOT, env: dict[str, str] | None = None,
              codes: tuple[int, ...] = (0,)) -> str:
    """Returns: standard output alone. An exit code of `codes` other than 0 counts only if there is some."""
    show(command)
    done = subprocess.run(command, cwd=cwd, env=environment({"LC_ALL": "C", **(env or {})}), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=900, check=False)
    if done.returncode not in codes or (done.returncode and not done.stdout):
        reason = " ".join((done.stderr or done.stdout).split())[-400:]
        raise Failure(f"{command[0]} ended with exit code {done.returncode}: {reason}")
    return done.stdout


def json_stream(text: str) -> Iterator[Any]:
    while text := text.lstrip():
        message, end = json.JSONDecoder().raw_decode(text)
        yield message
        text = text[end:]


def judge_go(output: str, database_version: str, today: datetime.date) -> Verdict:
    """Only an advisory for a function that our code can reach is a finding."""
    messages = list(json_stream(output))
    titles = {each["osv"]["id"]: each["osv"].get("summary", "") for each in messages if "osv" in each}
    if not titles:
        raise Failure("govulncheck read no advisories, although the standard library has many")
    called: set[str] = set()
    present: set[str] = set()
    for finding in (each["finding"] for each in messages if "finding" in each):
        place, advisory = finding["trace"][0], finding["osv"]
        fix = finding.get("fixed_version", "no version")
        line = f"{place['module']} {place['version']}: {advisory}, fixed in {fix}: {titles[advisory]}"
        (called if "function" in place else present).add(line)
    verdict = Verdict(sorted(called), notes=[f"not called: {line}" for line in sorted(present - called)])
    date = datetime.date.fromisoformat(database_version.split("-")[1][:8])
    if today - date > DATABASE_AGE_MAX:
        verdict.gaps.append(f"advisories after {date}, since the module proxy has no newer database")
    return verdict


def audit_go(module: str) -> Verdict:
    env = go_client.settings()
    database = json.loads(output_of("go", "mod", "download", "-json", GO_DATABASE, env=env))
    address = pathlib.Path(database["Dir"], "data/osv").as_uri()
    output = output_of("go", "run", GOVULNCHECK, "-format=json", f"-db={address}", "./...", cwd=ROOT / module, env=env)
    return judge_go(output, database["Version"], datetime.date.today())


def audit_connector() -> Verdict:
    kafka.build()  # It generates a part of the code.
    return audit_go("connectors/kafka")


def audit_js(folder: pathlib.Path = js_client.SOURCES) -> Verdict:
    # Offline, npm would ask no registry and report no advisory.
    output = output_of("npm", "audit", "--json", "--omit=dev", "--package-lock-only", "--offline=false",
                       cwd=folder, codes=(0, 1))
    report = json.loads(output)
    if "vulnerabilities" not in report:
        raise Failure(f"npm got no advisories: {report.get('message') or report}")
    return Verdict([
        f"{name} {cause['range']}: {cause['url']}: {cause['title']}"
        for name, package in report["vulnerabilities"].items() for cause in package["via"] if isinstance(cause, dict)
    ])


def judge_python(output: str, control_output: str) -> Verdict:
    """pip-audit ends with success even if it skipped every package."""
    verdict = Verdict()
    if not any(package.get("vulns") for package in json.loads(control_output)["dependencies"]):
        verdict.gaps.append(f"the index serves no advisories: it has none for the vulnerable {PYTHON_CONTROL}")
    for package in json.loads(output)["dependencies"]:
        if "skip_reason" in package:
            verdict.gaps.append(package["skip_reason"])
            continue
        for advisory in package["vulns"]:
            fix = ", ".join(advisory["fix_versions"]) or "no version"
            verdict.findings.append(f"{package['name']} {package['version']}: {advisory['id']}, fixed in {fix}")
    return verdict


def audit_python() -> Verdict:
    python = python_packages("audit/venv", (PIP_AUDIT,)) / "bin/python"

    def scan(requirements: list[str], *flags: str) -> str:
        path = FOLDER / "requirements.txt"
        path.write_text("\n".join(requirements))
        return output_of(python, "-m", "pip_audit", "--format=json", "-r", path, *flags, codes=(0, 1))

    project = tomllib.loads((python_client.SOURCES / "pyproject.toml").read_text())["project"]
    return judge_python(scan(project["dependencies"]), scan([PYTHON_CONTROL], "--no-deps", "--disable-pip"))


def is_older(version: str, other: str) -> bool:
    return subprocess.call(["dpkg", "--compare-versions", version, "lt", other]) == 0


def judge_debian(installed: dict[str, str], offers: str) -> Verdict:
    """`offers` is the output of `apt-cache madison`."""
    verdict = Verdict()
    rows = re.findall(r"(?m)^ *(\S+) \| +(\S+) \| \S+ ([^/ ]+).* Packages$", offers)
    if not any(suite.endswith("-security") for _, _, suite in rows):
        verdict.gaps.append("apt's sources lack Debian's security archive")
    verdict.gaps += [f"no archive has {name}" for name in sorted(installed.keys() - {row[0] for row in rows})]
    for name, version, suite in rows:
        if is_older(installed[name], version):
            lines = verdict.findings if suite.endswith("-security") else verdict.notes
            lines.append(f"{name} {installed[name]}: {suite} has {version}")
    return verdict


def owners_of_libraries(program: str) -> tuple[set[str], list[str]]:
    """Returns: the packages whose libraries `program` loads, and the libraries that are in none."""
    loaded = output_of("ldd", program)
    # A package may list a file of /usr/lib under /lib.
    files = [os.path.realpath(path).removeprefix("/usr") for path in re.findall(r"=> (/.+) \(", loaded)]
    listing = output_of("dpkg-query", "--search", *(f"*{file}" for file in files), codes=(0, 1))
    owners = {file: package for package, file in re.findall(r"(?m)^(\S+): (?:/usr)?(/.+)$", listing)}
    strays = [file for file in files if file not in owners] + re.findall(r"(\S+) => not found", loaded)
    return {owners[file] for file in files if file in owners}, strays


def audit_debian() -> Verdict:
    all_clients.provide_server("release")
    packages, strays = owners_of_libraries(os.environ["KVSTORE_BIN"])
    names = [*sorted(packages), *local_names(NOT_LOADED)]
    listing = output_of("dpkg-query", "--show", "-f=${Package} ${Version}\\n", *names)
    installed = dict(line.split() for line in listing.splitlines())
    # Lists of our own can be refreshed without root.
    (FOLDER / "apt/partial").mkdir(parents=True, exist_ok=True)
    own_lists = ("-o", f"Dir::State::Lists={FOLDER}/apt", "-o", f"Dir::Cache={FOLDER}")
    output_of("apt-get", *own_lists, "update", "--error-on=any")
    verdict = judge_debian(installed, output_of("apt-cache", *own_lists, "madison", *installed))
    verdict.gaps += [f"no installed package has {library}" for library in strays]
    verdict.notes.append(f"{len(installed)} packages; a flaw that Debian has not fixed does not show here")
    return verdict


PARTS: dict[str, Callable[[], Verdict]] = {
    "Go client": lambda: audit_go("clients/go"),
    "operator": lambda: audit_go("k8s/operator"),
    "Kafka connector": audit_connector,
    "JavaScript client": audit_js,
    "GraphQL gateway": lambda: audit_js(graphql.SOURCES),
    "Python client": audit_python,
    "server's libraries": audit_debian,
}


def attempt(check: Callable[[], Verdict]) -> Verdict:
    try:
        return check()
    except (Failure, OSError, subprocess.TimeoutExpired) as failure:
        return Verdict(gaps=[str(failure)])
    except (ValueError, LookupError) as error:
        return Verdict(gaps=[f"a tool's output has an unknown form: {error!r}"])


def audit() -> int:
    """Prints a verdict for each part. Returns: the exit code."""
    verdicts = {name: attempt(check) for name, check in PARTS.items()}
    for name, verdict in verdicts.items():
        say(f"\n{name}: {'vulnerable' if verdict.findings else 'not checked' if verdict.gaps else 'clean'}")
        for label, lines in (("found", verdict.findings), ("not checked", verdict.gaps), ("note", verdict.notes)):
            for line in lines:
                say(f"  {label}: {line}")
    if any(verdict.findings for verdict in verdicts.values()):
        return EXIT_VULNERABLE
    return EXIT_INCOMPLETE if any(verdict.gaps for verdict in verdicts.values()) else 0
