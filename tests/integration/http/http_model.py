"""What a keyspace must answer over HTTP: every version of every key, and when each may end.

Times are this process's monotonic clock. A request takes from `begin` to `end`, and
whatever it saw or did was so at some moment between. A record with a lifetime ends within
a span too; a request that falls into it may find the record or not, so operations have
several right answers, and the one that was given tells how it was.
"""

import bisect
import dataclasses
import json
import math
from collections.abc import Iterator
from typing import Any

# A lifetime may end so much late. It never ends early, but is counted in whole milliseconds.
LATE_SECONDS = 1.0
CLOCK_SECONDS = 0.002
INT_MIN, INT_MAX = -(2**63), 2**63 - 1


@dataclasses.dataclass(frozen=True)
class Span:
    """From when to when a request took, or a record may end."""

    begin: float
    end: float


@dataclasses.dataclass(frozen=True)
class Record:
    value: bytes
    create_revision: int
    mod_revision: int
    version_count: int
    stamp: str  # `version` in answers
    etag: str
    ends: Span | None = None


@dataclasses.dataclass(frozen=True)
class Change:
    revision: int
    record: Record | None


@dataclasses.dataclass(frozen=True)
class Write:
    """What a request asks of one key. Without a value: delete it. With `step`: add."""

    key: bytes
    value: bytes | None = None
    step: int | None = None
    ttl: int | None = None
    # Exactly one may be set.
    match: str | None = None  # If-Match
    is_absent: bool = False  # If-None-Match: *, or "expected": null
    expected: bytes | None = None


class Part:
    """One shard: its keys, and which revisions it was seen at."""

    def __init__(self) -> None:
        self.changes: dict[bytes, list[Change]] = {}
        # When answers told a revision, in the order of both.
        self.seen: list[tuple[int, float]] = []

    @property
    def revision(self) -> int:
        return self.seen[-1][0] if self.seen else 0

    def see(self, revision: int, when: Span) -> None:
        assert revision >= self.revision, f"revision {revision} after {self.revision}"
        self.seen.append((revision, when.end))

    def newest(self, key: bytes) -> Record | None:
        changes = self.changes.get(key)
        return changes[-1].record if changes else None

    def possible(self, key: bytes, when: Span) -> list[Record | None]:
        """What the key may have been for a request."""
        record = self.newest(key)
        if record is None or record.ends is None or when.end < record.ends.begin:
            return [record]
        return [None] if when.begin > record.ends.end else [record, None]

    def possible_at(self, key: bytes, revision: int) -> list[Record | None]:
        """The same for the past. An end is a change of its own, whose revision nobody is told."""
        changes = self.changes.get(key, [])
        at = bisect.bisect_right(changes, revision, key=lambda change: change.revision)
        record = changes[at - 1].record if at else None
        if record is None or record.ends is None:
            return [record]
        first = bisect.bisect_left(self.seen, (revision, 0.0))
        is_alive = first < len(self.seen) and self.seen[first][1] < record.ends.begin
        return [record] if is_alive else [record, None]

    def set(self, key: bytes, revision: int, record: Record | None) -> None:
        self.changes.setdefault(key, []).append(Change(revision, record))


class Space:
    """One keyspace, from its making to its end."""

    def __init__(self, name: str, split_at: list[bytes]) -> None:
        self.name = name
        self.split_at = split_at
        self.parts = [Part() for _ in range(len(split_at) + 1)]

    def part(self, key: bytes) -> Part:
        return self.parts[bisect.bisect_right(self.split_at, key)]

    def keys(self) -> Iterator[bytes]:
        """All that ever were, in order."""
        for part in self.parts:
            yield from sorted(part.changes)


def number_of(value: bytes) -> int | None:
    """The whole number that a value is, as the store reads it."""
    try:
        number = int(value)
    except ValueError:
        return None
    is_plain = str(number).encode() == value
    return number if is_plain and INT_MIN <= number <= INT_MAX else None


def holds(write: Write, before: Record | None) -> bool:
    if write.match == "*":
        return before is not None
    if write.match is not None:
        if before is None:
            return False
        tag = write.match.removeprefix("W/")
        # The revision alone is a tag too, as older programs gave it.
        return tag in (before.etag, f'"{before.mod_revision}"')
    if write.is_absent:
        return before is None
    if write.expected is not None:
        return before is not None and before.value == write.expected
    return True


def status_of(write: Write, before: Record | None) -> int:
    """The HTTP status that the write gets."""
    if not holds(write, before):
        return 412
    if write.step is not None:
        number = number_of(before.value) if before else 0
        return 409 if number is None or not INT_MIN <= number + write.step <= INT_MAX else 200
    return 200 if write.value is None or before else 201


def after(write: Write, before: Record | None, answer: dict[str, Any], etag: str, when: Span) -> Record | None:
    """The record that a write left which succeeded."""
    if write.value is None and write.step is None:
        return None
    ends = None
    if write.ttl:
        ends = Span(when.begin + write.ttl - CLOCK_SECONDS, when.end + write.ttl + LATE_SECONDS)
    value = write.value or b""
    if write.step is not None:
        value = str((int(before.value) if before else 0) + write.step).encode()
        ends = ends or (before.ends if before else None)
    revision = answer["revision"]
    return Record(
        value=value,
        create_revision=before.create_revision if before else revision,
        mod_revision=revision,
        version_count=before.version_count + 1 if before else 1,
        stamp=answer.get("version", ""),
        etag=etag,
        ends=ends,
    )


def differences(shown: dict[str, Any], record: Record, when: Span | None) -> Iterator[str]:
    """In what an answer's record is not the model's. Without `when`: of the past."""
    for name, right in (
        ("create_revision", record.create_revision),
        ("mod_revision", record.mod_revision),
        ("version_count", record.version_count),
        ("version", record.stamp),
    ):
        # Batches do not tell the stamp of what they write.
        if shown.get(name) != right and right != "":
            yield f"{name} {shown.get(name)}, not {right}"
    if (record.ends is None) != ("ttl_seconds" not in shown):
        yield f"ttl_seconds {shown.get('ttl_seconds')}, though it ends {record.ends}"
    elif record.ends and when:
        low = math.ceil(record.ends.begin - when.end)
        high = math.ceil(record.ends.end - when.begin)
        if not low <= shown["ttl_seconds"] <= high:
            yield f"ttl_seconds {shown['ttl_seconds']}, not {low} to {high}"


def is_json_text(value: bytes) -> bool:
    try:
        json.dumps(value.decode())
    except UnicodeDecodeError:
        return False
    return True
