"""The stored instruction counts (counts.toml), and how a new count compares with them."""

import dataclasses
import json
import pathlib
import tomllib
from collections.abc import Callable

PATH = pathlib.Path(__file__).parents[1] / "perf/counts.toml"
TOLERANCE_PERCENT = 2.0
LOWER_AT_PERCENT = 3.0
ATTEMPTS = 3
HEADING = """\
# Instructions per command (for `cut`, per row) of the preset dev. `./dev bench counts --update` writes this file.
# A case fails above `tolerance` percent, which is 2 unless the case states another one with its `reason`.
"""


@dataclasses.dataclass(frozen=True)
class Limit:
    count: int
    tolerance: float = TOLERANCE_PERCENT
    reason: str = ""

    def change_percent(self, count: float) -> float:
        return 100 * (count - self.count) / self.count

    def is_exceeded_by(self, count: float) -> bool:
        return self.change_percent(count) > self.tolerance

    def should_drop_to(self, count: float) -> bool:
        return -self.change_percent(count) >= max(LOWER_AT_PERCENT, self.tolerance)


def read(path: pathlib.Path = PATH) -> dict[str, Limit]:
    limits = {name: Limit(**fields) for name, fields in tomllib.loads(path.read_text()).items()}
    for name, limit in limits.items():
        if limit.tolerance != TOLERANCE_PERCENT and not limit.reason:
            raise ValueError(f"{path.name}: {name} has its own tolerance; give the measured spread as its `reason`")
    return limits


def update(counts: dict[str, float], names: list[str], path: pathlib.Path = PATH) -> None:
    """Stores `counts`. Keeps the tolerances and the other counts, for the cases in `names` and in their order."""
    limits = read(path)
    for name, count in counts.items():
        limits[name] = dataclasses.replace(limits.get(name, Limit(0)), count=round(count))
    lines = [HEADING]
    for name in filter(limits.__contains__, names):
        limit = limits[name]
        own = f", tolerance = {limit.tolerance}, reason = {json.dumps(limit.reason)}" if limit.reason else ""
        lines.append(f"{name} = {{ count = {limit.count}{own} }}")
    path.write_text("\n".join(lines) + "\n")


def lowest_counts(
    names: list[str], limits: dict[str, Limit], measure: Callable[[list[str]], dict[str, float]]
) -> dict[str, float]:
    """Measures again the cases that are over their limit, or that `measure` left out because they timed out."""
    lowest: dict[str, float] = {}
    for _ in range(ATTEMPTS):
        due = [n for n in names if n not in lowest or (n in limits and limits[n].is_exceeded_by(lowest[n]))]
        for name, count in (measure(due) if due else {}).items():
            lowest[name] = min(count, lowest.get(name, count))
    return lowest


def judge(count: float | None, limit: Limit | None) -> tuple[bool, str]:
    """Returns: whether the case passes, and the text for the report."""
    if count is None:
        return False, "FAILED: not measured"
    if limit is None:
        return False, "FAILED: no stored count; add it with --update"
    change = f"{limit.change_percent(count):+.2f} % against {limit.count:,}"
    if limit.is_exceeded_by(count):
        return False, f"{change}  FAILED: more than {limit.tolerance:g} % above"
    return True, change + ("  please lower the stored count with --update" if limit.should_drop_to(count) else "")
