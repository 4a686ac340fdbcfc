"""Reads pages in the Prometheus text format."""

import re
from typing import Any

Sample = tuple[str, dict[str, str], float]


def parse(page: str) -> list[Sample]:
    return [
        (name, dict(re.findall(r'(\w+)="(.*?)"', labels)), float(value))
        for name, labels, value in re.findall(r"(?m)^(\w+)(\{.*\})? (\S+)$", page)
    ]


def scrape(node: Any) -> list[Sample]:
    return parse(node.http("GET", "/metrics").data.decode())


def sum_of(samples: list[Sample], name: str, **labels: str) -> float | None:
    """The sum of the series with this name and at least these labels. None if there is none."""
    values = [value for each, has, value in samples if each == name and labels.items() <= has.items()]
    return sum(values) if values else None


def total(node: Any, name: str, **labels: str) -> float | None:
    return sum_of(scrape(node), name, **labels)
