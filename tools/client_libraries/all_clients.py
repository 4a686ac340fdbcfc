"""./dev clients, ./dev generate and ./dev bench clients|locks: the libraries under clients/."""

import argparse
import functools
import importlib
import json
import os
import pathlib
import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence

from building.cmake_build import build, server_for_jobs
from ci.scheduler import Job
from client_libraries.interface import Library
from common.core import BUILD, ROOT, Counts, Failure, git_lines, run
from installing import system_packages
from testing import client_readmes
from testing.runner import run_reporting

LANGUAGES = ("cpp", "go", "js", "python")


def add_commands(command: Callable[[str, str], argparse.ArgumentParser]) -> None:
    add = command("clients", "check the client libraries; KVSTORE_BIN names a prebuilt server")
    add.add_argument("check", choices=["lint", "build", "unit", "vectors", "names", "routing", "readme"])
    add.add_argument("languages", nargs="*", help=f"some of {', '.join(LANGUAGES)} [all]")
    add.add_argument("--only", default="", help="the numbers of some vectors, with commas")
    add.add_argument("--calm", action="store_true", help="kill no leaders during the vectors")
    add = command("generate", "regenerate the clients' code from api/")
    add.add_argument("--check", action="store_true", help="change nothing, and fail if it is out of date")


def check(options: argparse.Namespace) -> Counts:
    languages = options.languages or LANGUAGES
    if options.check == "vectors":
        return vectors(runners_of(languages), ["--only", options.only, *(["--calm"] if options.calm else [])])
    if options.check == "names":
        return changing_names(runners_of(languages))
    if options.check == "routing":
        return routing(runners_of(languages))
    return {"lint": lint, "build": build_ahead, "unit": units, "readme": readmes}[options.check](languages)


def library_of(language: str) -> Library:
    if language not in LANGUAGES:
        raise Failure(f"there is no client for '{language}', only for {', '.join(LANGUAGES)}")
    library: Library = importlib.import_module(f"client_libraries.{language}_client")
    return library


def packages(languages: Sequence[str] = LANGUAGES) -> list[str]:
    return [name for language in languages for name in library_of(language).packages()]


def libraries(languages: Sequence[str] = LANGUAGES) -> dict[str, Library]:
    """Returns: them, set up."""
    system_packages.install(packages(languages))
    chosen = {language: library_of(language) for language in languages}
    for library in chosen.values():
        library.setup()
    return chosen


def provide_server(preset: str = "dev") -> None:
    if "KVSTORE_BIN" not in os.environ:
        build(preset, ["kvstore"])
    os.environ["KVSTORE_BIN"] = os.path.abspath(os.environ.get("KVSTORE_BIN", BUILD / preset / "kvstore"))


def for_each(languages: Sequence[str], name: str, step: Callable[[str, Library], Counts | None]) -> Counts:
    """A failure in one language does not keep the others from being checked."""
    counts = Counts()
    for language, library in libraries(languages).items():
        try:
            counts.add(step(language, library) or Counts(passed=1))
        except Failure as failure:
            counts.failures.append((f"{language} {name}: {failure}", f"./dev clients {name} {language}"))
    return counts


def changed(base: str | None) -> list[str]:
    """The languages whose files differ from the commit `base`, by default from ten commits back."""
    folders = {each: [f"clients/{each}", *(["lib"] if each == "cpp" else [])] for each in LANGUAGES}
    return [each for each in LANGUAGES if git_lines("diff", "--name-only", base or "HEAD~10", "--", *folders[each])]


def lint(languages: Sequence[str] = LANGUAGES) -> Counts:
    return for_each(languages, "lint", lambda _, library: library.lint())


def build_ahead(languages: Sequence[str] = LANGUAGES) -> Counts:
    return for_each(languages, "build", lambda _, library: library.build_ahead())


def units(languages: Sequence[str] = LANGUAGES) -> Counts:
    provide_server()
    return for_each(languages, "unit", lambda _, library: library.test())


def readmes(languages: Sequence[str] = LANGUAGES) -> Counts:
    provide_server()
    return for_each(languages, "readme", client_readmes.check_library)


def runners_of(languages: Sequence[str]) -> str:
    """Builds them and the server. Returns: their commands by name, as JSON."""
    provide_server()
    return json.dumps({name: words for each in libraries(languages).values() for name, words in each.runners().items()})


def changing_names(runners: str) -> Counts:
    command = [*client_readmes.ISOLATED, sys.executable, str(ROOT / "tests/clients/changing_names.py"), runners]
    name = "changing names"
    return client_readmes.missing_namespaces(name) or run_reporting(name, command, {}, "./dev clients names")


def routing(runners: str) -> Counts:
    command = [sys.executable, str(ROOT / "tests/clients/routing.py"), runners]
    return run_reporting("routing", command, {}, "./dev clients routing")


def vectors(runners: str, flags: Sequence[str] = ()) -> Counts:
    command = [sys.executable, str(ROOT / "tests/clients/run_vectors.py"), *flags, runners]
    again = "./dev clients vectors LANGUAGE --only NUMBER"
    return run_reporting("vectors", command, {}, again)


def build_job_name(language: str) -> str:
    return f"build {language} client"


def graph() -> list[Job]:
    """Jobs of one language share its build folders, so they take turns."""
    server, env = server_for_jobs()

    def test_job(name: str, step: Callable[[], Counts], languages: Sequence[str]) -> Job:
        needs = [*server, *map(build_job_name, languages)]
        return Job(name, "clients", step, needs, waits=True, locks=languages, env=env)

    built = [build_job_name(language) for language in LANGUAGES]
    found = [
        test_job("client vectors", lambda: vectors(runners_of(LANGUAGES)), LANGUAGES),
        test_job("clients and changing names", lambda: changing_names(runners_of(LANGUAGES)), LANGUAGES),
        test_job("client routing", lambda: routing(runners_of(LANGUAGES)), LANGUAGES),
        Job("generated client code", "client-lint", functools.partial(generate, True), built, locks=LANGUAGES),
    ]
    for language in LANGUAGES:
        one, name = [language], build_job_name(language)
        found += [
            # Those that mostly install packages fill the gaps of the server's build.
            Job(name, "clients", functools.partial(build_ahead, one), waits=language in {"js", "python"}, locks=one),
            Job(f"lint {language} client", "client-lint", functools.partial(lint, one), [name], locks=one),
            test_job(f"{language} client", functools.partial(units, one), one),
            test_job(f"{language} client README", functools.partial(readmes, one), one),
        ]
    return found


def generate(only_check: bool) -> Counts:
    counts = Counts()
    for library in libraries().values():
        with tempfile.TemporaryDirectory() as root:
            for folder in library.generate(pathlib.Path(root)):
                made = pathlib.Path(root, folder)
                if not only_check:
                    shutil.rmtree(ROOT / folder, ignore_errors=True)
                    shutil.copytree(made, ROOT / folder)
                if run(["diff", "-rq", "--exclude=__pycache__", made, ROOT / folder], check=False) == 0:
                    counts.passed += 1
                else:
                    counts.failures.append((f"{folder} is not what api/ gives; ./dev generate mends this", ""))
    return counts


def bench(kind: str, arguments: list[str]) -> int:
    provide_server("release")
    chosen = libraries([word for word in arguments if word in LANGUAGES] or LANGUAGES)
    found = [each.runners() if kind == "locks" else each.benches() for each in chosen.values()]
    benches = {name: words for programs in found for name, words in programs.items()}
    flags = [word for word in arguments if word not in LANGUAGES]
    command = [sys.executable, ROOT / f"tests/perf/{kind}.py", json.dumps(benches), *flags]
    return run(command, check=False)
