"""The JavaScript client's part of ./dev; client_libraries/interface.py describes the functions."""

import json
import os
import pathlib
import re
import shutil
import tempfile

from client_libraries.interface import PROTOS
from common.core import ROOT, Counts, run, run_captured, say, show
from external_suites.grpc import API
from installing import toolchains

# Node and editors look for packages beside the sources, so what is installed and built stays there.
SOURCES = ROOT / "clients/js"
TOOLS = SOURCES / "node_modules/.bin"
BUILT = SOURCES / "build/test"
GENERATED = "clients/js/src/gen"
BRANCH = "client-js"
NPM_SETTINGS = {"npm_config_audit": "false", "npm_config_fund": "false", "npm_config_update_notifier": "false"}


def packages() -> list[str]:
    return [toolchains.NODE]


def npm(*words: str | pathlib.Path, cwd: pathlib.Path = SOURCES) -> None:
    run(["npm", *words], env=NPM_SETTINGS, cwd=cwd, quiet=True)


def install_locked(folder: pathlib.Path) -> None:
    wanted, stamp = (folder / "package-lock.json").read_text(), folder / "node_modules/.installed"
    if not stamp.exists() or stamp.read_text() != wanted:
        npm("ci", "--ignore-scripts", cwd=folder)
        stamp.write_text(wanted)


def setup() -> None:
    install_locked(SOURCES)


def generate(root: pathlib.Path) -> list[str]:
    (root / GENERATED).mkdir(parents=True)
    output = f"--es_out=target=ts,import_extension=js:{root / GENERATED}"
    run(["protoc", f"-I{API}", f"--plugin={TOOLS}/protoc-gen-es", output, *PROTOS])
    return [GENERATED]


def build() -> None:
    run([TOOLS / "tsc", "-p", SOURCES / "test"])


def build_ahead() -> None:
    build()


def lint() -> None:
    build()
    npm("run", "lint")


def test() -> Counts:
    build()
    files = [BUILT / f"{path.stem}.js" for path in sorted(SOURCES.glob("test/*.test.ts"))]
    command = [ROOT / "lib/with_server.sh", "node", "--test", "--test-reporter=tap", *files]
    show(command)
    code, output = run_captured(command, 300, cwd=SOURCES)
    counts = Counts(passed=len(re.findall(r"^ok \d", output, re.MULTILINE)))
    if code != 0:
        say(output)
        names = re.findall(r"^not ok \d+ - (.*)", output, re.MULTILINE) or ["unit tests"]
        counts.failures += [(f"js {name}", "./dev clients unit js") for name in names]
    return counts


def runners() -> dict[str, list[str]]:
    build()
    return {"js": ["node", str(BUILT / "runner.js")]}


def benches() -> dict[str, list[str]]:
    build()
    return {"js": ["node", str(BUILT / "bench.js")]}


def package(folder: pathlib.Path) -> list[pathlib.Path]:
    shutil.rmtree(SOURCES / "dist", ignore_errors=True)
    npm("pack", "--ignore-scripts=false", "--pack-destination", folder.resolve())
    return [folder / f"kvstore-client-{json.loads((SOURCES / 'package.json').read_text())['version']}.tgz"]


def make_branch(tarball: pathlib.Path, epoch: int) -> None:
    """Makes a repository beside `tarball` whose branch holds its files, since npm cannot install a folder from git."""
    repository = tarball.with_name(f"{BRANCH}.git")
    facts = {"NAME": "kvstore", "EMAIL": "", "DATE": f"@{epoch} +0000"}
    env = {f"GIT_{role}_{name}": value for role in ("AUTHOR", "COMMITTER") for name, value in facts.items()}
    env["GIT_CONFIG_GLOBAL"] = os.devnull  # The user's settings may ask for a signature.
    run(["git", "init", "--bare", "--template=", "-b", BRANCH, repository], quiet=True)
    with tempfile.TemporaryDirectory() as work:
        run(["tar", "-C", work, "--strip-components=1", "-xf", tarball])
        path = pathlib.Path(work, "package.json")
        manifest = json.loads(path.read_text())
        del manifest["scripts"], manifest["devDependencies"]  # or npm would try to build it again
        path.write_text(json.dumps(manifest, indent=2) + "\n")
        tag = f"{BRANCH}-v{manifest['version']}"
        for words in (["add", "--force", "."], ["commit", "-m", tag], ["tag", tag]):
            run(["git", "--git-dir", repository, "--work-tree=.", *words], env=env, cwd=work, quiet=True)


def readme_environment(folder: pathlib.Path) -> dict[str, str]:
    package(folder)
    (folder / "package.json").write_text("{}\n")
    return NPM_SETTINGS


def readme_programs(folder: pathlib.Path, blocks: list[tuple[str, str]]) -> list[list[str]]:
    """The `js` blocks run as CommonJS. The `ts` blocks run as they are as ESM, and must fit the installed types."""
    commands = []
    for language, name in (("js", "readme.cjs"), ("ts", "readme.mjs")):
        if source := "\n".join(code for kind, code in blocks if kind == language):
            (folder / name).write_text(source)
            commands.append(["node", str(folder / name)])
    if (folder / "readme.mjs").exists():
        typed = shutil.copy(folder / "readme.mjs", folder / "readme.mts")
        run([TOOLS / "tsc", "--strict", "--noEmit", "--module", "nodenext", "--lib", "esnext", typed], cwd=folder)
    return commands
