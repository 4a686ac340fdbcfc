"""Batch jobs: reads of one snapshot in ranges of keys, and writes as batches of puts."""

import contextlib
from collections.abc import Iterable, Iterator
from typing import Any

from .._blocking import KVStoreClient
from .._errors import CompactedError, InvalidArgumentError
from .._feed_admin import administer
from .._operations import Operation, put
from .._query import log_warning
from .._threads import finish
from .columns import Convert, Field, column_reader, columns_of, object_writer, path_of
from .filters import Condition
from .options import READ, SNAPSHOT, WRITE, JobOptions

PARTITION_BYTES = 64 << 20
PUTS_MAX = 500
PUT_BYTES_MAX = 1 << 20


def invoke(client: KVStoreClient, operation: str, **fields: object) -> Any:
    return finish(administer(client._inner._core, operation, None, **fields))


def range_fields(options: JobOptions) -> dict[str, str | None]:
    """Admin operations refuse an empty prefix, and read all keys without one."""
    return {"keyspace": options.get("keyspace")} | {name: value or None for name, value in options.source().items()}


def create_pin(client: KVStoreClient, options: JobOptions) -> Any:
    return invoke(client, "createPin", hold=options.get("hold"), **range_fields(options))


def drop_pin(client: KVStoreClient, pin: Any) -> None:
    with contextlib.suppress(InvalidArgumentError):  # It has expired, or was dropped before.
        invoke(client, "dropPin", id=pin["id"])


@contextlib.contextmanager
def snapshot(**given: str) -> Iterator[str]:
    """Pins a snapshot until the block ends, or at most for `hold`. Yields the value for the option `position`."""
    options = JobOptions(given, "a snapshot", SNAPSHOT)
    with options.connect() as client:
        pin = create_pin(client, options)
        try:
            yield pin["position"]
        finally:
            drop_pin(client, pin)


def has_lost_value(stored: Any, converted: Any) -> bool:
    if isinstance(converted, list):
        return any(map(has_lost_value, stored, converted, strict=False))
    if isinstance(converted, dict):
        return any(has_lost_value(stored.get(name), member) for name, member in converted.items())
    return converted is None and stored is not None


def convert_column(name: str, read: Convert, stored: list[Any]) -> list[Any]:
    converted = [read(each) for each in stored]
    if converted != stored and (count := sum(map(has_lost_value, stored, converted, strict=False))):
        log_warning(f"values that do not fit the type of the column {name!r}, and are read as null: {count}")
    return converted


class SnapshotRead:
    """The keys of a table or prefix at one moment. Creating it takes the snapshot, unless the options give one."""

    def __init__(self, given: dict[str, str]) -> None:
        self.options = options = JobOptions(given, "a read", READ)
        self.has_pushdown = options.has_pushdown()
        self._partition_bytes = options.number("partition_bytes", PARTITION_BYTES, 1024)
        query = {**options.source(), "where": {"and": options.where()}}
        if options.get("position") and options.get("hold"):
            raise InvalidArgumentError("the option 'hold' is for a new snapshot; leave it out with 'position'")
        with options.connect() as client:
            table, keyspace = options.get("table"), options.get("keyspace")
            schema = invoke(client, "getTable", name=table, keyspace=keyspace).get("schema") if table else None
            self.columns = columns_of(schema, options.get("select"))
            # A wrong filter fails here, and takes no pin.
            client.query_page(query, explain=True, timeout=options.timeout())
            self._pin = None if options.get("position") else create_pin(client, options)
            self._position: str = self._pin["position"] if self._pin else options.require("position")

    def release(self) -> None:
        """Drops the pin that this read has taken. That of a given `position` stays."""
        if self._pin:
            with self.options.connect() as client:
                drop_pin(client, self._pin)

    def ranges(self) -> list[dict[str, str]]:
        """Returns: `from` and `to` of each range, as a query takes them."""
        with self.options.connect() as client:
            return list(
                invoke(client, "listSplits", bytes=self._partition_bytes, **range_fields(self.options))["ranges"]
            )

    def pages(self, bounds: dict[str, str], columns: list[Field], pushed: list[Condition]) -> Iterator[list[list[Any]]]:
        """Yields each page that has rows, as a list of values for each column."""
        readers = {f"c{index}": column_reader(each) for index, each in enumerate(columns)}
        select = [{"field": path_of(each["name"]), "as": name} for name, each in zip(readers, columns, strict=True)]
        where = {"and": [*self.options.where(), *pushed]}
        query = {**self.options.source(), **bounds, "select": select, "where": where}
        cursor, timeout = None, self.options.timeout()
        with self.options.connect() as client:
            while True:
                try:
                    page = client.query_page(query, position=self._position, cursor=cursor, timeout=timeout)
                except CompactedError as error:
                    advice = "call load() again, and raise the option 'hold' if it has expired"
                    error.args = (f"{error}. The snapshot's pin has ended; {advice}",)
                    raise
                for warning in page.warnings:
                    log_warning(warning)
                if page.rows:
                    yield [
                        convert_column(column["name"], read, [row[name] for row in page.rows])
                        for column, (name, read) in zip(columns, readers.items(), strict=True)
                    ]
                if not (cursor := page.cursor):
                    return


class RowWrite:
    """Stores each row under its key: a single other column `value` as it is, and otherwise a JSON object."""

    def __init__(self, given: dict[str, str], columns: list[Field]) -> None:
        self._options = JobOptions(given, "a write", WRITE)
        self._key = self._options.require("key_column")
        types = {each["name"]: each["type"] for each in columns}
        if types.get(self._key) not in ("string", "binary"):
            raise InvalidArgumentError(f"'key_column' must name a string or binary column among {', '.join(types)}")
        others = [each for each in columns if each["name"] != self._key]
        self._names = [each["name"] for each in others]
        self._is_raw = self._names == ["value"] and types["value"] in ("string", "binary")
        self._members = [each | {"name": each["name"].removeprefix("value.")} for each in others]
        if len({each["name"] for each in self._members}) < len(others) or len(types) < len(columns):
            raise InvalidArgumentError("two columns have the same name; rename one")
        if not self._is_raw:
            object_writer(self._members)  # Refuses a type before any row is written.

    def puts(self, rows: Iterable[dict[str, Any]]) -> Iterator[list[Operation]]:
        write = None if self._is_raw else object_writer(self._members)
        members = [(each["name"], name) for each, name in zip(self._members, self._names, strict=True)]
        batch: list[Operation] = []
        size = 0
        for row in rows:
            value = write({member: row[name] for member, name in members}) if write else row["value"]
            if row[self._key] is None or value is None:
                raise InvalidArgumentError(f"the column {'value' if value is None else self._key!r} has a null")
            operation = put(row[self._key], value)
            if batch and (len(batch) == PUTS_MAX or size + operation.message.ByteSize() > PUT_BYTES_MAX):
                yield batch
                batch, size = [], 0
            batch.append(operation)
            size += operation.message.ByteSize()
        if batch:
            yield batch

    def write(self, rows: Iterable[dict[str, Any]]) -> None:
        with self._options.connect() as client:
            for batch in self.puts(rows):
                for result in client.batch(batch):
                    if result.error:
                        raise result.error
