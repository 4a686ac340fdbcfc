"""./dev bench report: measures one build, and writes the benchmarks page, its chart and the README's figures."""

import argparse
import datetime
import hashlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import traceback

import run
from benchmarks import report_page
from benchmarks.raw_results import Results, UnusableResults
from report_sections import SECTIONS
from servers import TICKS

IDLE_CHECK_SECONDS = 1


def busy_cores() -> float:
    """What other programs use. Kernel time is left out, because it includes cleaning up after the last section."""

    def user_seconds() -> float:
        return sum(map(int, pathlib.Path("/proc/stat").read_text().split()[1:3])) / TICKS

    before = user_seconds()
    time.sleep(IDLE_CHECK_SECONDS)
    return (user_seconds() - before) / IDLE_CHECK_SECONDS


def setup_of(options: argparse.Namespace) -> dict[str, object]:
    """What all sections of one page must have in common."""
    return {
        "version": subprocess.check_output([options.binary, "--version"], text=True).strip(),
        "sha256": hashlib.sha256(pathlib.Path(options.binary).read_bytes()).hexdigest(),
        "build": options.build,
        "machine": run.machine(),
        "cores": os.cpu_count(),
        "rounds": options.rounds,
        "seconds": options.seconds,
    }


def measure_section(name: str, options: argparse.Namespace) -> None:
    path, began = options.results / f"{name}.json", time.monotonic()
    path.unlink(missing_ok=True)
    setup, busy = setup_of(options), busy_cores()
    print(f"{name}: other programs use {busy:.1f} cores", flush=True)
    loads = {}
    # Not in /tmp, which may be in memory, where a sync costs nothing.
    with tempfile.TemporaryDirectory(prefix="data-", dir=options.results) as folder:
        for load, rounds in SECTIONS[name](options, pathlib.Path(folder)):
            loads[load] = rounds
            print(f"  {time.monotonic() - began:4.0f} s  {load}", flush=True)
    busy = max(busy, busy_cores())
    print(f"  other programs used up to {busy:.1f} cores", flush=True)
    section = {"setup": setup, "date": str(datetime.date.today()), "busy_cores": busy, "loads": loads}
    path.write_text(json.dumps(section, indent=1) + "\n")


def measure(options: argparse.Namespace) -> None:
    """A section that fails does not stop the others."""
    options.results.mkdir(parents=True, exist_ok=True)
    for name in options.sections or SECTIONS:
        try:
            measure_section(name, options)
        except Exception as error:
            traceback.print_exc()
            print(f"{name} failed. {getattr(error, 'stderr', None) or ''}", file=sys.stderr)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench report", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("sections", nargs="*", metavar="SECTION", help="measure only these, of " + ", ".join(SECTIONS))
    add("--seconds", type=float, default=1.25, help="length of a round [%(default)s]")
    add("--rounds", type=int, default=3, help="[%(default)s]")
    add("--build", default="a program given by `KVSTORE_BIN`, which may be slower than the packages",
        help="what the page calls the program of KVSTORE_BIN, such as 'the release preset'")  # fmt: skip
    add("--results", type=pathlib.Path, default=run.ROOT / "build/report",
        help="directory for raw results and the servers' data [build/report]")  # fmt: skip
    add("--render", action="store_true", help="measure nothing, and write the page from the saved results")
    options = parser.parse_args()
    if unknown := set(options.sections) - set(SECTIONS):
        parser.error(f"unknown section '{min(unknown)}'; available sections: {', '.join(SECTIONS)}")
    if options.seconds <= 0 or options.rounds <= 0:
        parser.error("--seconds and --rounds must be positive")
    changed = [name for name in ("seconds", "rounds", "build") if getattr(options, name) != parser.get_default(name)]
    if options.render and (options.sections or changed):
        parser.error("--render measures nothing, so it accepts only --results")
    options.binary, options.results = os.path.abspath(run.BINARY), options.results.absolute()
    if not options.render and not os.access(options.binary, os.X_OK):
        parser.error(f"cannot run {options.binary}; correct or unset KVSTORE_BIN")
    return options


def main() -> None:
    options = arguments()
    if not options.render:
        measure(options)
    try:
        files = report_page.files(Results.read(options.results, SECTIONS), (run.ROOT / "README.md").read_text())
    except (UnusableResults, report_page.MissingMarkers) as error:
        sys.exit(f"the page was not written: {error}")
    for name, text in files.items():
        (run.ROOT / name).write_text(text)
        print(f"wrote {name}")


if __name__ == "__main__":
    main()
