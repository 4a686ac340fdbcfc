"""The Markdown that the benchmarks print."""

import textwrap

PAGE_COLUMNS = 120


def caption(title: str, method: str) -> str:
    return f"### {title}\n\n{textwrap.fill(method, PAGE_COLUMNS, break_on_hyphens=False)}\n"


def head(*names: str) -> str:
    return "| " + " | ".join(names) + " |\n" + "|---" * len(names) + "|"
