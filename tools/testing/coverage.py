"""./dev coverage: how much of the source the unit tests reach."""

import json
import os
import shutil
import subprocess
from typing import Any

from building.cmake_build import build, manifest
from common.core import BUILD, ROOT, Failure, say
from testing.runner import Run, run_binary, target_of, test_modules


def tool(name):
    """LLVM's tools carry its version in their names."""
    for candidate in (f"{name}-19", name):
        if shutil.which(candidate):
            return candidate
    raise Failure(f"{name}-19 is missing: ./dev setup installs it with clang-19")


def coverage(module: str | None, minimum: float) -> int:
    """Prints lines and branches a file. Fails when fewer lines than `minimum` percent are reached."""
    if module is not None and module not in test_modules():
        raise Failure(f"no module '{module}' has tests; there are {', '.join(test_modules())}")
    report = measure(module)
    for file in sorted(report["files"], key=lambda entry: str(entry["filename"])):
        say(line_of(os.path.relpath(file["filename"], ROOT), file["summary"]))
    say(line_of(module or "all", report["totals"]))
    reached = report["totals"]["lines"]["percent"]
    return 0 if reached >= minimum else 1


def measure(module: str | None) -> Any:
    """Runs the tests of one module or of all. Returns: llvm-cov's report."""
    modules = [module] if module else list(test_modules())
    # The program has the files that no test links.
    build("coverage", [*map(target_of, modules), *([] if module else ["kvstore"])])
    paths = dict(manifest("coverage", "test"))
    first, *others = [paths[name] for name in modules] + ([] if module else [BUILD / "coverage/kvstore"])
    folder = BUILD / "coverage/profiles"
    shutil.rmtree(folder, ignore_errors=True)
    settings = {"LLVM_PROFILE_FILE": str(folder / "%m.profraw")}
    if any(run_binary(name, Run("coverage", None, settings)).failures for name in modules):
        raise Failure("tests failed")
    merged = folder / "merged.profdata"
    subprocess.run([tool("llvm-profdata"), "merge", "-o", merged, *folder.glob("*.profraw")], check=True)
    sources = [path for path in (ROOT / "src" / (module or "").replace(".", "/")).rglob("*") if is_measured(path)]
    exported = subprocess.run(
        [tool("llvm-cov"), "export", "--summary-only", f"--instr-profile={merged}", f"--compilation-dir={ROOT}",
         first, *(f"--object={path}" for path in others), *sources],
        check=True, capture_output=True, text=True,
    )  # fmt: skip
    return json.loads(exported.stdout)["data"][0]


def is_measured(path):
    """The code of a module, and not what tests it."""
    is_source = path.suffix in {".cc", ".h"}
    return is_source and "testing" not in path.parts and not path.stem.endswith(("_test", "_bench", "_fuzz"))


def line_of(name, summary):
    lines, branches = summary["lines"], summary["branches"]
    return f"{name:48} lines {lines['percent']:6.2f} % of {lines['count']:5}   branches {branches['percent']:6.2f} %"
