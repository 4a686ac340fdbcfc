"""The values of a vector: how they are spelt out, and how answers are compared with them."""

import re
from collections.abc import Callable, Mapping
from typing import Any

BYTES_FIELDS = {"key", "value", "prefix", "start", "end", "name"}
REFERENCE = re.compile(r"\$\{([\w.]+)(?::(\d+))?\}")
TESTS: dict[str, Callable[[Any, Any], bool]] = {
    "any_of": lambda wanted, got: got in wanted,
    "above": lambda wanted, got: got is not None and int(got) > int(wanted),
    "below": lambda wanted, got: got is not None and int(got) < int(wanted),
    "contains": lambda wanted, got: got is not None and wanted in got,
    "lacks": lambda wanted, got: got is not None and wanted not in got,
}


def expand(value: Any, names: Mapping[str, Any], field: str = "") -> Any:
    """Returns: `value` as a runner reads or writes it."""

    def look_up(reference: re.Match[str]) -> str:
        found: Any = names
        for part in reference[1].split("."):
            found = found[int(part) if part.isdigit() else part]
        return format(found, reference[2] or "")

    if isinstance(value, str):
        text = REFERENCE.sub(look_up, value)
        return text.encode().hex() if field in BYTES_FIELDS else text
    if isinstance(value, list):
        return [expand(item, names) for item in value]
    if not isinstance(value, dict):
        return value
    if "hex" in value:
        return value["hex"] * value.get("times", 1)
    if "item" in value:
        return [expand(value["item"], {"i": i}) for i in range(value.get("from", 0), value["to"])]
    return {name: expand(item, names, name) for name, item in value.items()}


def difference(wanted: Any, got: Any, path: str = "answer") -> str | None:
    """The first one. An object may have more fields than are wanted, but no error."""
    if isinstance(wanted, dict) and wanted and wanted.keys() <= TESTS.keys():
        is_equal = all(TESTS[test](argument, got) for test, argument in wanted.items())
    elif isinstance(wanted, dict) and isinstance(got, dict):
        if got.get("error") and difference(wanted.get("error"), got["error"]):
            return f"{path} is {got['error']} ({got.get('message')}), not {wanted.get('error', 'a success')}"
        found = (difference(item, got.get(name), f"{path}.{name}") for name, item in wanted.items())
        return next(filter(None, found), None)
    elif isinstance(wanted, list) and isinstance(got, list):
        if len(wanted) != len(got):
            return f"{path} has {len(got)} items, not {len(wanted)}"
        found = (difference(item, got[i], f"{path}.{i}") for i, item in enumerate(wanted))
        return next(filter(None, found), None)
    else:
        is_equal = type(wanted) is type(got) and wanted == got
    return None if is_equal else f"{path} is {got!r:.300}, not {wanted!r:.300}"
