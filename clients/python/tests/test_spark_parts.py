"""The parts of kvstore.spark that need no pyspark. tests/spark has the tests with Spark."""

import datetime
import decimal
import json
import operator
import subprocess
import sys
import unittest
from typing import Any
from unittest import mock

from servers import PATIENCE, FakeTestCase, real_node, refusal

import kvstore
from kvstore._feed import event_of
from kvstore._pb import feed_pb2
from kvstore._spark import streams
from kvstore._spark.batches import RowWrite, SnapshotRead, invoke, snapshot
from kvstore._spark.columns import column_reader, columns_of, field_of
from kvstore._spark.filters import conditions_of
from kvstore._spark.options import READ, JobOptions

NOWHERE = {"endpoints": "127.0.0.1:1"}
NUMBERS = [0, 1, -1, 1.5, 5.0, 2**53 - 1, 2**53, 2**53 + 1, -(2**53) - 1, 2**63 - 1, -(2**63), 2**63, 1e16, 1e300]
TEXTS = ["", "5", "a", "ab", "a\0", "B", "é", "\uffff", "\U0001f600"]
STORED = [*NUMBERS, -0.0, *TEXTS, True, False, None, [1], {"x": 1}]
CONSTANTS: dict[str, list[Any]] = {
    "long": [each for each in NUMBERS if type(each) is int and each < 2**63],
    "double": [*map(float, NUMBERS), float("inf")],
    "string": TEXTS,
    "boolean": [True, False],
}
COMPARISONS = {"EqualTo": "eq", "GreaterThan": "gt", "GreaterThanOrEqual": "ge", "LessThan": "lt"}
COMPARISONS |= {"LessThanOrEqual": "le"}


def spark_filter(name: str, **members: Any) -> Any:
    return type(name, (), members)()


def holds(test: Any, value: Any) -> bool | None:
    """Spark's result of a filter for the value of a column."""
    name = type(test).__name__
    if name == "Not":
        return None if (inner := holds(test.child, value)) is None else not inner
    if name in ("IsNull", "IsNotNull"):
        return (value is None) == (name == "IsNull")
    if name == "EqualNullSafe":
        return bool(value == test.value)
    if value is None:
        return None
    if name == "In":
        return value in test.value
    compare = str.startswith if name == "StringStartsWith" else getattr(operator, COMPARISONS[name])
    return bool(compare(value, test.value))


class Columns(unittest.TestCase):
    def test_importing_kvstore_imports_no_spark(self) -> None:
        program = "import sys, kvstore; sys.modules['pyspark'] = None; print('imported'); import kvstore.spark"

        ended = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)

        self.assertEqual(ended.stdout, "imported\n")
        self.assertIn("install kvstore-client[spark]", ended.stderr)

    def test_a_member_without_a_single_type_is_json_text(self) -> None:
        members = {
            "a": {"type": ["integer", "number", "null"]},
            "b": {"anyOf": [{"$ref": "#/$defs/point"}, {"type": "null"}]},
            "c": {"type": "array", "items": {"enum": ["x", None]}},
            "d": {"type": ["string", "integer"]},
            "e": {"type": "array"},
            "f": True,
            "key": {"const": 1},
        }
        schema = {"properties": members, "$defs": {"point": {"type": "object", "properties": {"x": {}}}}}

        wanted = {"key": "string", "a": "double", "b": {"type": "struct", "fields": [field_of("x", None)]}}
        wanted |= {"c": {"type": "array", "elementType": "string", "containsNull": True}}
        more = {"d": None, "e": None, "f": None, "value.key": "long"}
        self.assertEqual(columns_of(schema, None), [field_of(*each) for each in (wanted | more).items()])

    def test_a_recursive_member_and_a_tuple_are_json_text(self) -> None:
        pair = {"type": "array", "prefixItems": [{"type": "string"}], "items": {"type": "integer"}}
        tree = {"type": "object", "properties": {"parent": {"$ref": "#/$defs/tree"}, "pair": pair}}

        columns = columns_of({"$ref": "#/$defs/tree", "$defs": {"tree": tree}}, "parent,pair")

        self.assertEqual(columns, [field_of("parent", None), field_of("pair", None)])

    def test_select_chooses_among_the_members_and_the_built_in_fields(self) -> None:
        self.assertEqual(columns_of(None, None), [field_of("key", "string"), field_of("value", None)])
        self.assertEqual(columns_of(None, "_size, key"), [field_of("_size", "long"), field_of("key", "string")])
        for select in ("total", "key,key", "key,"):
            self.assertRaisesRegex(ValueError, "'select'", columns_of, None, select)

    def test_a_value_that_does_not_fit_its_column_is_null(self) -> None:
        values = [1, 2**63, 1.5, "1", True, [1, "x"]]
        longs = {"type": "array", "elementType": "long", "containsNull": True}
        for kind, wanted in (
            ("long", [1, None, None, None, None, None]),
            ("double", [1.0, 2.0**63, 1.5, None, None, None]),
            ("string", [None, None, None, "1", None, None]),
            (longs, [None, None, None, None, None, [1, None]]),
            (None, ["1", str(2**63), "1.5", '"1"', "true", '[1,"x"]']),
        ):
            self.assertEqual(list(map(column_reader(field_of("a", kind)), values)), wanted)

    def test_a_column_that_cannot_be_read_is_refused(self) -> None:
        collated = field_of("a", "string") | {"metadata": {"__COLLATIONS": {"a": "spark.UTF8_LCASE"}}}
        required = field_of("a", "long") | {"nullable": False}
        for field in (field_of("a", "float"), field_of("key", "long"), collated, required):
            self.assertRaisesRegex(ValueError, "the column", column_reader, field)
        self.assertRaisesRegex(ValueError, "key binary", column_reader(field_of("key", "string")), b"\xff")


class Filters(unittest.TestCase):
    def test_constants_that_the_server_may_compare_otherwise_are_not_pushed(self) -> None:
        for kind, constant in (
            *(("double", each) for each in (float("nan"), -0.0, 2.0**53, 1)),
            *(("long", each) for each in (1.0, True, "1", None, decimal.Decimal(1))),
            ("string", "\ufffd"),
            (None, "a"),
        ):
            filters = [spark_filter("LessThan", attribute=["a"], value=constant)]
            filters += [spark_filter("In", attribute=["a"], value=[constant])]
            self.assertEqual(conditions_of(filters, [field_of("a", kind)]), [], (kind, constant))

    def test_a_filter_names_a_member_by_its_path(self) -> None:
        columns = [field_of("value.key", {"type": "struct", "fields": [field_of("a.b", "long")]})]
        filters = [spark_filter("EqualTo", attribute=["value.key", name], value=1) for name in ("a.b", "other")]

        self.assertEqual(conditions_of(filters, columns), [{"field": ["value", "key", "a.b"], "eq": 1}])

    def test_a_list_beyond_the_limits_of_a_query_is_not_pushed(self) -> None:
        filters = [spark_filter("In", attribute=["a"], value=range(count)) for count in (10_001, 2)]

        self.assertEqual(conditions_of(filters, [field_of("a", "long")]), [{"field": ["value", "a"], "in": [0, 1]}])


class Writes(unittest.TestCase):
    def values(self, types: dict[str, Any], *rows: dict[str, Any]) -> list[list[bytes]]:
        columns = [field_of(*each) for each in {"id": "string", **types}.items()]
        batches = RowWrite(NOWHERE | {"key_column": "id"}, columns).puts({"id": "k", **row} for row in rows)
        return [[each.message.put.value for each in batch] for batch in batches]

    def test_a_row_becomes_an_object_without_its_nulls(self) -> None:
        types = {"n": "long", "d": "decimal(30,2)", "day": "date", "value.key": None}
        row = {"n": None, "d": decimal.Decimal(f"{10**20}.10"), "day": datetime.date(2026, 1, 2), "value.key": "[1]"}
        pairs = {"type": "map", "keyType": "string", "valueType": "double"}

        [[value]] = self.values({**types, "m": pairs}, {**row, "m": [("é", 0.5), ("x", None)]})

        wanted = '{"d":100000000000000000000.10,"day":"2026-01-02","key":[1],"m":{"é":0.5,"x":null}}'
        self.assertEqual(value.decode(), wanted)

    def test_batches_are_limited_in_puts_and_bytes(self) -> None:
        rows = [{"value": b"x"}] * 501 + [{"value": bytes(2 << 20)}, {"value": b"y"}]

        self.assertEqual(list(map(len, self.values({"value": "binary"}, *rows))), [500, 1, 1, 1])

    def test_a_row_that_cannot_be_stored_names_its_column(self) -> None:
        wrong: list[tuple[str, Any, Any]] = [("a", "double", float("nan")), ("a", None, "NaN"), ("a", "binary", b"")]
        for name, kind, value in [*wrong, ("value", "string", None), ("id", "string", None)]:
            self.assertRaisesRegex(ValueError, f"column '{name}'", self.values, {name: kind}, {name: value})


class OnScriptedNodes(FakeTestCase):
    def test_a_wrong_option_is_named_without_its_value(self) -> None:
        for name in ("api_key", "key", "feed", "timeout", "discover", "pushdown", "partition_bytes", "where", "table"):
            with self.subTest(name), self.assertRaisesRegex(kvstore.InvalidArgumentError, name) as caught:
                SnapshotRead(NOWHERE | {"prefix": "", name: "s3cret"})
            self.assertNotIn("s3cret", str(caught.exception))

    def test_options_reach_the_client(self) -> None:
        node = self.fake(Get=[{}])
        given = {"Endpoints": node.address, "token": "t", "keyspace": "shop", "timeout": "9s", "discover": "False"}

        with JobOptions(given, "a read", READ).connect() as client:
            client.get("k")

        settings = client._inner._core.settings
        self.assertEqual((node.logins, settings.keyspace, settings.timeout), (["Bearer t"], "shop", 9))
        self.assertFalse(settings.discover)
        with JobOptions(given | {"tls": "true"}, "a read", READ).connect() as client:
            self.assertIsNotNone(client._inner._core.settings.credentials)

    def test_the_items_of_collections_count_in_the_size_of_a_micro_batch(self) -> None:
        event = event_of(feed_pb2.FeedEvent(items_json=json.dumps(["x" * 600])))
        reader = mock.Mock(**{"poll.side_effect": [*(kvstore.FeedBatch([event], each) for each in "abc"), None]})
        stream = streams.FeedStream(NOWHERE | {"feed": "f"})

        limits = mock.patch.multiple(streams, BATCH_BYTES=1000, BATCH_SECONDS=PATIENCE)
        with limits, mock.patch.object(stream, "_reader_at", return_value=reader):
            rows, end = stream.read(streams.FIRST_OFFSET)

        self.assertEqual((len(rows), end["position"]), (2, "b"))

    def test_element_changes_have_columns_on_request_and_are_never_dropped(self) -> None:
        summary = feed_pb2.FeedEvent(kind=feed_pb2.FeedEvent.KIND_PUT, record={"value_type": "set"})
        changed = event_of(feed_pb2.FeedEvent(changes_json='[{"op":"reset"}]', part=2, incomplete=True))
        stream = streams.FeedStream(NOWHERE | {"feed": "f", "collections": "changes"})

        row = dict(zip(stream.types, streams.row_of(changed, has_changes=True), strict=True))

        self.assertEqual((row["changes"], row["part"], row["incomplete"]), ('[{"op":"reset"}]', 2, True))
        self.assertRaisesRegex(ValueError, "'collections'", streams.row_of, changed, has_changes=False)
        self.assertRaisesRegex(ValueError, "no element changes", streams.row_of, event_of(summary), has_changes=True)
        self.assertRaises(ValueError, streams.FeedStream, NOWHERE | {"feed": "f", "collections": "whole"})

    def test_a_snapshot_is_released_when_its_block_ends(self) -> None:
        node = self.fake(Invoke=[{"result_json": '{"id": "p1", "position": "at"}'}, refusal("NOT_FOUND")])

        with snapshot(endpoints=node.address, table="t", hold="2h") as position:
            self.assertEqual(position, "at")

        sent = [(each.operation, json.loads(each.fields_json)) for each in node.requests["Invoke"]]
        self.assertEqual(sent, [("createPin", {"table": "t", "hold": "2h"}), ("dropPin", {"id": "p1"})])


class OnARealNode(unittest.TestCase):
    given: dict[str, str]
    client: kvstore.KVStoreClient

    @classmethod
    def setUpClass(cls) -> None:
        cls.given = {"endpoints": real_node(cls)}
        cls.client = kvstore.KVStoreClient(cls.given["endpoints"], timeout=PATIENCE)
        cls.addClassCleanup(cls.client.close)

    def test_no_pushed_filter_drops_a_row_that_spark_keeps(self) -> None:
        stored = [*(json.dumps({"a": each}) for each in STORED), "{}", "no JSON", '{"a": 1, "a": 5}']
        self.client.batch(kvstore.put(f"odd:{index}", each) for index, each in enumerate(stored))
        rows, pushed = self.client.query('select key, a from "odd:*"'), 0

        for kind, constants in CONSTANTS.items():
            column = field_of("a", kind)
            names = [*COMPARISONS, "EqualNullSafe", *(["StringStartsWith"] if kind == "string" else [])]
            tests = [spark_filter(name, attribute=["a"], value=each) for name in names for each in constants]
            tests += [spark_filter("In", attribute=["a"], value=constants[index:][:3]) for index in range(9)]
            tests += [spark_filter(name, attribute=["a"]) for name in ("IsNull", "IsNotNull")]
            for test in [*tests, *(spark_filter("Not", child=each) for each in tests)]:
                for condition in conditions_of([test], [column]):
                    sent = self.client.query_page({"prefix": "odd:", "select": ["key"], "where": condition}).rows
                    kept = {row["key"] for row in rows if holds(test, column_reader(column)(row["a"]))}
                    self.assertLessEqual(kept, {row["key"] for row in sent}, condition)
                    pushed += 1

        self.assertGreater(pushed, 300)

    def test_the_ranges_of_a_read_have_each_key_of_its_snapshot_once(self) -> None:
        keys = [b"t:%c" % number for number in range(256)]
        self.client.batch(kvstore.put(key, json.dumps({"n": "x" * 50})) for key in keys)
        invoke(self.client, "createTable", name="t", prefix="t:")
        read = SnapshotRead(self.given | {"table": "t", "partition_bytes": "2000"})
        self.client.batch([*map(kvstore.delete, keys[::3]), kvstore.put("t:new", "{}")])

        ranges = read.ranges()

        pages = [page for bounds in ranges for page in read.pages(bounds, [field_of("key", "binary")], [])]
        self.assertEqual([key for [column] in pages for key in column], keys)
        self.assertGreater(len(ranges), 3)

    def test_a_read_releases_only_its_own_pin(self) -> None:
        def pins() -> set[str]:
            return {each["id"] for each in invoke(self.client, "listPins")["pins"]}

        with snapshot(**self.given, prefix="") as position:
            before = pins()
            own, shared = (SnapshotRead(self.given | {"prefix": ""} | more) for more in ({}, {"position": position}))
            self.assertEqual(len(pins() - before), 1)

            for read in (own, own, shared):
                read.release()

            self.assertEqual(pins(), before)

    def read(self, prefix: str, *columns: Any) -> list[list[Any]]:
        [page] = SnapshotRead(self.given | {"prefix": prefix}).pages({}, list(columns), [])
        return page

    def test_an_integer_in_the_form_of_a_double_fits_an_integer_column(self) -> None:
        numbers = ["5.0", "1e16", "9007199254740994.0", "1e19"]
        self.client.batch(kvstore.put(f"whole:{index}", f'{{"n": {each}}}') for index, each in enumerate(numbers))

        [column] = self.read("whole:", field_of("n", "long"))

        self.assertEqual(repr(column), repr([5, 10**16, 2**53 + 2, None]))

    def test_a_decimal_beyond_64_bits_leaves_its_row_readable(self) -> None:
        columns = [field_of("key", "string"), field_of("d", "decimal(38,0)"), field_of("s", "string")]
        numbers = [2**64 - 1, 2**64, -(2**63) - 1]
        rows = [{"key": f"decimal:{index}", "d": decimal.Decimal(each), "s": "x"} for index, each in enumerate(numbers)]

        RowWrite(self.given | {"key_column": "key"}, columns).write(rows)

        self.assertEqual(self.read("decimal:", columns[2]), [["x"] * 3])
        self.assertEqual(self.client.get("decimal:0"), b'{"d":18446744073709551615,"s":"x"}')
        self.assertEqual(self.client.get("decimal:1"), b'{"d":18446744073709551616.0,"s":"x"}')

    def test_a_read_logs_what_it_could_not_read(self) -> None:
        values = ['{"n": 1, "t": "\\ud83d"}', '{"n": "2", "a": [1, "x"]}', "{broken"]
        self.client.batch(kvstore.put(f"lost:{index}", each) for index, each in enumerate(values))
        array = {"type": "array", "elementType": "long", "containsNull": True}

        with self.assertLogs("kvstore") as logged:
            columns = self.read("lost:", field_of("n", "long"), field_of("a", array))

        self.assertEqual(columns, [[1, None, None], [None, [1, None], None]])
        self.assertRegex(" ".join(logged.output), "key 'lost:2'.*column 'n'.*column 'a'")

    def test_an_empty_prefix_reads_all_keys(self) -> None:
        self.assertEqual(SnapshotRead(self.given | {"prefix": ""}).ranges(), [{"from": "", "to": ""}])

    def test_a_batch_is_read_again_beside_its_reader_and_after_a_restart(self) -> None:
        self.client.put("f:1", "copied")
        self.client.create_feed("f", "f:")
        stream, restarted = (streams.FeedStream(self.given | {"feed": "f"}) for _ in range(2))
        copy, middle = stream.read(streams.FIRST_OFFSET)
        self.client.delete("f:1")
        changes, end = stream.read(middle)

        self.assertEqual([row[:3] for row in copy], [("copy", b"f:1", b"copied"), ("copied", None, None)])
        self.assertEqual(stream.read_again(streams.FIRST_OFFSET, middle), copy)
        self.assertEqual(stream.read(end), ([], end | {"events": 0}))
        restarted.acknowledge(middle)
        self.assertRaises(kvstore.ConflictError, stream.acknowledge, end)
        self.assertEqual(restarted.read_again(middle, end), changes)
        self.assertEqual([row[:3] for row in changes], [("delete", b"f:1", None)])
