"""The raw results of ./dev bench report: a JSON file for each section, with the figures of every round."""

import json
import pathlib
import statistics
from collections.abc import Iterable
from typing import Any

BUSY_CORES = 0.3


class UnusableResults(Exception):
    """The saved results do not make one page."""


class Results:
    """A load is named `workload/store`, or `workload` if nothing is compared.

    Its figures are `rate` per second, `cpu` in µs per operation, `bytes`, and latencies in ms such as `p99`.
    """

    def __init__(self, sections: dict[str, Any]) -> None:
        first = next(iter(sections))
        self.setup: dict[str, Any] = sections[first]["setup"]
        for name, section in sections.items():
            if differing := [key for key, value in self.setup.items() if section["setup"][key] != value]:
                raise UnusableResults(f"'{first}' and '{name}' differ in {', '.join(differing)}; repeat one of them")
        self.date: str = max(section["date"] for section in sections.values())
        self.was_busy = any(section["busy_cores"] > BUSY_CORES for section in sections.values())
        self.loads = {name: rounds for section in sections.values() for name, rounds in section["loads"].items()}

    @classmethod
    def read(cls, folder: pathlib.Path, names: Iterable[str]) -> "Results":
        paths = {name: folder / f"{name}.json" for name in names}
        if missing := [name for name, path in paths.items() if not path.exists()]:
            raise UnusableResults(f"{folder} lacks sections; run ./dev bench report {' '.join(missing)}")
        return cls({name: json.loads(path.read_text()) for name, path in paths.items()})

    def median(self, load: str, figure: str) -> float:
        if load not in self.loads:
            raise UnusableResults(f"'{load}' was not measured; run ./dev bench report")
        return float(statistics.median(each[figure] for each in self.loads[load]))

    def by_store(self, workload: str, figure: str) -> dict[str, float]:
        prefix = f"{workload}/"
        return {load.removeprefix(prefix): self.median(load, figure) for load in self.loads if load.startswith(prefix)}

    def best_peer(self, workload: str, figure: str) -> tuple[str, float]:
        peers = [item for item in self.by_store(workload, figure).items() if item[0] != "kvstore"]
        return sorted(peers, key=lambda item: item[1])[-1 if figure == "rate" else 0]

    def ratio(self, workload: str, figure: str) -> float:
        """Above 1, kvstore is better than every peer."""
        ours, theirs = self.median(f"{workload}/kvstore", figure), self.best_peer(workload, figure)[1]
        return ours / theirs if figure == "rate" else theirs / ours

    def spreads(self) -> list[float]:
        """For each load, the range of its rounds' rates as a share of their median."""
        rates = [[each["rate"] for each in rounds] for rounds in self.loads.values() if "rate" in rounds[0]]
        return [(max(each) - min(each)) / statistics.median(each) for each in rates]
