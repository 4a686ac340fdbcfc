"""Rebuilds keys from the events of a feed with `--collections changes`, by the rules of the manual.

A state is a pair of a type and a content. Keys, names and values are bytes:

    string  the value           set   a set of members        list    a list of values
    hash    name -> (value, whether it has a TTL)             zset    member -> score as a float
    stream  (ms, sequence) -> a list of (name, value)
"""

import base64
import urllib.parse
from collections.abc import Callable, Iterable
from typing import Any

Json = dict[str, Any]
State = tuple[str, Any]

EMPTY: dict[str, Callable[[], Any]] = {"hash": dict, "set": set, "zset": dict, "list": list, "stream": dict}


def bytes_of(holder: Json, name: str) -> bytes:
    return str(holder[name]).encode() if name in holder else base64.b64decode(holder[f"{name}_base64"])


def entry_id(text: str) -> tuple[int, int]:
    ms, sequence = text.split("-")
    return int(ms), int(sequence)


def put_item(kind: str, content: Any, item: Json) -> None:
    if kind == "hash":
        content[bytes_of(item, "name")] = (bytes_of(item, "value"), "ttl_seconds" in item)
    elif kind == "set":
        content.add(bytes_of(item, "name"))
    elif kind == "zset":
        content[bytes_of(item, "name")] = float(item["score"])
    elif kind == "list":
        content.append(bytes_of(item, "value"))
    elif item["kind"] == "entry":
        content[entry_id(item["id"])] = [(bytes_of(each, "name"), bytes_of(each, "value")) for each in item["fields"]]


def change_list(content: list[bytes], change: Json) -> None:
    values = [bytes_of(item, "value") for item in change.get("items", ())]
    replaced = {"insert": 0, "put": len(values), "remove_range": change.get("count", 0)}[change["op"]]
    first, end = change["index"], change["index"] + replaced
    assert end <= len(content), (change["op"], first, end, len(content))
    content[first:end] = values


def apply_change(kind: str, content: Any, change: Json) -> None:
    """Fails if the change removes an element that is not there."""
    if kind == "list":
        change_list(content, change)
    elif change["op"] == "trim":
        last = entry_id(change["id"])
        for gone in [each for each in content if each <= last]:
            del content[gone]
    elif change["op"] == "put":
        for item in change["items"]:
            put_item(kind, content, item)
    else:
        assert change["op"] == "remove", change
        for item in change["items"]:
            name = entry_id(item["id"]) if kind == "stream" else bytes_of(item, "name")
            (content.remove if kind == "set" else content.pop)(name)


class FeedReplica:
    """`keys` has the state of each key. Events may be given again from any earlier position."""

    def __init__(self) -> None:
        self.keys: dict[bytes, State] = {}
        self.last: dict[bytes, tuple[int, int]] = {}
        self.repeats = 0

    def apply_all(self, events: Iterable[Json]) -> None:
        for event in events:
            self.apply(event)

    def apply(self, event: Json) -> None:
        if event["type"] == "copied":
            return
        key, order = bytes_of(event, "key"), (int(event["version"]), int(event["part"]))
        if event["type"] == "clear":
            end = bytes_of(event, "end")
            for each in [each for each in self.last if each >= key and (not end or each < end)]:
                del self.last[each]
                self.keys.pop(each, None)
        elif not self.is_new(key, order):
            self.repeats += 1
        elif event["type"] in ("delete", "expire"):
            self.keys.pop(key, None)
        elif "value_type" in event:
            self.change(key, event)
        else:
            self.keys[key] = ("string", bytes_of(event, "value"))

    def is_new(self, key: bytes, order: tuple[int, int]) -> bool:
        if order <= self.last.get(key, (-1, 0)):
            return False
        self.last[key] = order
        return True

    def change(self, key: bytes, event: Json) -> None:
        kind = event["value_type"]
        for change in event["changes"]:
            if change["op"] == "reset":
                self.keys[key] = (kind, EMPTY[kind]())
            else:
                apply_change(kind, self.keys[key][1], change)
        assert self.keys[key][0] == kind, (key, kind)
        if not event.get("incomplete"):
            assert len(self.keys[key][1]) == event["length"], (key, len(self.keys[key][1]), event["length"])


def stored_keys(get: Callable[[str], Json], prefix: str = "", keyspace: str = "default") -> dict[bytes, State]:
    """The same states as a store has them. `get` returns the JSON of a GET of a path with its query."""

    def rows(path: str, query: Json, field: str) -> Iterable[Json]:
        query = {"keyspace": keyspace, **query}
        while True:
            page = get(f"{path}?{urllib.parse.urlencode(query)}")
            yield from page[field]
            if not page.get("cursor"):
                return
            query["cursor"] = page["cursor"]

    found: dict[bytes, State] = {}
    for row in rows("/v1/keys", {"prefix": prefix, "limit": 1000}, "keys"):
        key, kind = bytes_of(row, "key"), row.get("value_type", "string")
        found[key] = (kind, bytes_of(row, "value") if kind == "string" else EMPTY[kind]())
        for item in rows("/v1/key/elements", {"key": key}, "items") if kind != "string" else ():
            put_item(kind, found[key][1], item)
    return found
