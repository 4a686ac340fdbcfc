"""A data source for Apache Spark 4.1 and later: `spark.dataSource.register(KVStoreDataSource)`."""

from collections.abc import Iterator
from typing import Any, NoReturn

from ._errors import InvalidArgumentError
from ._spark import streams
from ._spark.batches import RowWrite, SnapshotRead, snapshot
from ._spark.columns import column_reader, field_of
from ._spark.filters import Condition, conditions_of

try:
    import pyarrow
    from pyspark.sql.datasource import (
        DataSource,
        DataSourceArrowWriter,
        DataSourceReader,
        Filter,
        InputPartition,
        SimpleDataSourceStreamReader,
        WriterCommitMessage,
    )
    from pyspark.sql.pandas.types import to_arrow_schema
    from pyspark.sql.types import StructType
except ImportError as error:
    raise ImportError("kvstore.spark needs pyspark 4.1 or later and pyarrow; install kvstore-client[spark]") from error

__all__ = ["KVStoreDataSource", "snapshot"]


class KVStoreDataSource(DataSource):
    """The format "kvstore": reads a `table` or `prefix`, writes rows by their `key_column`, or streams a `feed`."""

    def __init__(self, options: Any) -> None:
        super().__init__(options)
        # Spark makes one instance for each load(), and a reader for each query. One pin serves all those queries.
        # It does not say what the instance is for, so every method that rules out a read releases the pin.
        is_read = ("table" in options or "prefix" in options) and not ("feed" in options or "key_column" in options)
        self._read = SnapshotRead(dict(options)) if is_read else None
        self._has_own_schema = False

    @classmethod
    def name(cls) -> str:
        return "kvstore"

    def schema(self) -> StructType:
        """Spark does not call it if the user has given a schema."""
        self._has_own_schema = True
        if "feed" in self.options:
            columns = [field_of(*each) for each in streams.FeedStream(dict(self.options)).types.items()]
        else:
            columns = self._snapshot_read().columns
        return StructType.fromJson({"type": "struct", "fields": columns})

    def reader(self, schema: StructType) -> DataSourceReader:
        read = self._snapshot_read()
        try:
            if "select" in self.options and not self._has_own_schema:
                raise InvalidArgumentError("give a schema or the option 'select', not both")
            return FilteringReader(read, schema) if read.has_pushdown else Reader(read, schema)
        except InvalidArgumentError:
            self._release_pin()  # Every query of this DataFrame fails in the same way.
            raise

    def writer(self, schema: StructType, overwrite: bool) -> DataSourceArrowWriter:
        self._release_pin()
        if overwrite:
            raise InvalidArgumentError('kvstore cannot overwrite a table; mode("append") replaces the keys it writes')
        return Writer(RowWrite(dict(self.options), schema.jsonValue()["fields"]))

    def streamWriter(self, schema: StructType, overwrite: bool) -> NoReturn:
        self._release_pin()
        raise InvalidArgumentError("kvstore is not a sink for streams; write each batch in foreachBatch")

    def simpleStreamReader(self, schema: StructType) -> SimpleDataSourceStreamReader:
        self._release_pin()
        stream = streams.FeedStream(dict(self.options))
        if [(each["name"], each["type"]) for each in schema.jsonValue()["fields"]] != list(stream.types.items()):
            raise InvalidArgumentError("a stream has fixed columns; leave out the schema")
        return StreamReader(stream)

    def _release_pin(self) -> None:
        if self._read:
            self._read.release()

    def _snapshot_read(self) -> SnapshotRead:
        # Without one, the options are wrong for a read, and this raises the reason.
        return self._read or SnapshotRead(dict(self.options))


class Reader(DataSourceReader):
    def __init__(self, read: SnapshotRead, schema: StructType) -> None:
        self._read = read
        self._schema = schema
        self._columns = schema.jsonValue()["fields"]
        self._pushed: list[Condition] = []
        for column in self._columns:
            column_reader(column)  # Refuses a type before any task starts.

    def partitions(self) -> list[InputPartition]:
        return [InputPartition(bounds) for bounds in self._read.ranges()]

    def read(self, partition: InputPartition) -> Iterator[pyarrow.RecordBatch]:
        schema = to_arrow_schema(self._schema)
        for columns in self._read.pages(partition.value, self._columns, self._pushed):
            yield pyarrow.RecordBatch.from_arrays(columns, schema=schema)


class FilteringReader(Reader):
    """Spark refuses a reader with `pushFilters` unless spark.sql.python.filterPushdown.enabled is set.

    Spark keeps the reader that last took filters, and uses it for every scan of the same load(), also for scans with
    other filters or none. A reader cannot detect that, so the user must ask for this class.
    """

    def pushFilters(self, filters: list[Filter]) -> list[Filter]:
        self._pushed = conditions_of(filters, self._columns)
        return filters


class Writer(DataSourceArrowWriter):
    def __init__(self, write: RowWrite) -> None:
        self._write = write

    def write(self, iterator: Iterator[pyarrow.RecordBatch]) -> WriterCommitMessage:
        self._write.write(row for batch in iterator for row in batch.to_pylist())
        return WriterCommitMessage()


class StreamReader(SimpleDataSourceStreamReader):
    """Reads on the driver, because only reading a feed tells its next position."""

    def __init__(self, stream: streams.FeedStream) -> None:
        self._stream = stream

    def initialOffset(self) -> streams.Offset:
        return streams.FIRST_OFFSET

    def read(self, start: streams.Offset) -> tuple[Iterator[streams.Row], streams.Offset]:
        rows, end = self._stream.read(start)
        return iter(rows), end

    def readBetweenOffsets(self, start: streams.Offset, end: streams.Offset) -> Iterator[streams.Row]:
        return iter(self._stream.read_again(start, end))

    def commit(self, end: streams.Offset) -> None:
        self._stream.acknowledge(end)
