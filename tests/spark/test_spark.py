"""kvstore.spark in a real Spark. All tests share one session, because starting it costs more than a test."""

import concurrent.futures
import contextlib
import functools
import itertools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import unittest
from typing import Any

from harness.cluster import ClusterTestCase, leader_of, shard_records
from harness.security import basic, grant
from harness.server import BINARY, ROOT, STOP_SECONDS, Server
from harness.waiting import assert_eventually, wait_until
from pyspark.errors import PySparkException
from pyspark.sql import DataFrame, SparkSession, functions

import kvstore
from kvstore.spark import KVStoreDataSource, snapshot

PUSHDOWN = "spark.sql.python.filterPushdown.enabled"
SETTINGS = {
    "spark.driver.host": "127.0.0.1",
    "spark.driver.bindAddress": "127.0.0.1",
    # For a short life, quick compilation costs less than it saves.
    "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData",
    "spark.log.level": "OFF",
    "spark.sql.shuffle.partitions": "2",
    "spark.ui.enabled": "false",
    "spark.ui.showConsoleProgress": "false",
}
SCHEMA = {
    "type": "object",
    "properties": {
        "n": {"type": "integer"},
        "x": {"type": ["number", "null"]},
        "s": {"type": "string"},
        "b": {"type": "boolean"},
        "c": {"type": "object", "properties": {"id": {"type": "integer"}, "more": {}}},
        "tags": {"type": "array", "items": {"type": "string"}},
        "any": {},
    },
}
ODD = [0, -0.0, 1, 5.0, 1.5, 2**53, 2**53 + 1, -(2**63), 2**63, 1e300, "", "5", "a", "ab", "B", "\uffff", "\U0001f600"]
ODD += [True, False, None, ["a", 1], {"id": 5}]
# Each with whether the server can take a part of it.
FILTERS = {
    "n is null": False,
    "not (n <=> 5)": False,
    "n != 5": True,
    "n > 9007199254740992": True,
    "n not in (0, 1)": True,
    "n in (1, 5, null)": False,
    "x = 9007199254740992d": True,
    "x < double('nan')": True,
    "x <= 0d": True,
    "s > '\uffff'": True,
    "s not like 'a%' and s != '5'": True,
    "s < cast(x'ff' as string)": True,
    "not b": True,
    "c.id >= 5 and key like 'odd:0%'": True,
    "any = '5'": True,
}


def setUpModule() -> None:
    assert not pathlib.Path(kvstore.__file__).is_relative_to(ROOT), "install the client from its wheel"
    folder = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    os.environ.update(PYSPARK_PYTHON=sys.executable, SPARK_LOCAL_IP="127.0.0.1", SPARK_LOCAL_DIRS=folder)
    settings = SETTINGS | {"spark.sql.warehouse.dir": folder}
    settings["spark.driver.extraJavaOptions"] += f" -Djava.io.tmpdir={folder}"
    spark = SparkSession.builder.master("local[2]").config(map=settings).getOrCreate()
    spark.dataSource.register(KVStoreDataSource)


def tearDownModule() -> None:
    spark = SparkSession.active()
    java = spark.sparkContext._gateway.proc
    spark.stop()
    java.stdin.close()  # Its gateway then exits.
    java.wait(STOP_SECONDS)


class SparkTestCase(ClusterTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.spark = SparkSession.active()

    def use(self, *nodes: Server) -> None:
        self.nodes = nodes
        self.given = {"endpoints": ",".join(f"127.0.0.1:{node.grpc_port}" for node in nodes)}
        self.client = self.enterContext(kvstore.KVStoreClient(self.given["endpoints"], timeout=60))

    def call(self, method: str, target: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
        answer = next(node for node in self.nodes if node.process.poll() is None).http(method, target, body, headers)
        self.assertLess(answer.status, 300, answer.data)
        return answer.json() if answer.data else None

    def put(self, values: dict[str, Any]) -> None:
        puts = [kvstore.put(key, each if isinstance(each, bytes) else json.dumps(each)) for key, each in values.items()]
        self.assertEqual([each.error for each in self.client.batch(puts) if each.error], [])

    def load(self, schema: str | None = None, **options: Any) -> DataFrame:
        return self.spark.read.load(format="kvstore", schema=schema, **self.given | options)

    def save(self, frame: DataFrame, mode: str = "append", **options: Any) -> None:
        frame.write.save(format="kvstore", mode=mode, **self.given | options)

    def enable_pushdown(self) -> None:
        self.spark.conf.set(PUSHDOWN, "true")
        self.addCleanup(self.spark.conf.unset, PUSHDOWN)


class OneNode(SparkTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.use(self.started("--cores", "1"))

    def add_odd_table(self) -> None:
        """Most of its values break the schema, which is added afterwards."""
        rows = [{**dict.fromkeys(SCHEMA["properties"], each), "c": {"id": each}} for each in ODD]
        others = [{}, {"c": 1}, b"no JSON", b'{"n": 1, "n": 5}']
        self.put({f"odd:{index:02}": each for index, each in enumerate([*rows, *others])})
        with self.nodes[0].redis() as redis:
            redis("HSET", "odd:hash", "n", "7", "x", "many", "s", "5")
        self.call("PUT", "/v1/tables/odd", {"prefix": "odd:"})
        self.call("PATCH", "/v1/tables/odd", {"schema": SCHEMA, "no_check": True})

    def test_filters_give_equal_rows_with_and_without_pushdown(self) -> None:
        self.add_odd_table()
        plain = self.load(table="odd")
        tests = [functions.expr(text).alias(f"t{index}") for index, text in enumerate(FILTERS)]
        truths = plain.select("*", *tests).collect()
        self.enable_pushdown()
        pushing = self.load(table="odd", pushdown="single_query")

        # Each query has a filter and runs alone, so it replaces the filters of the one before.
        for index, (text, is_pushed) in enumerate(FILTERS.items()):
            with self.subTest(text):
                query = pushing.filter(text)
                wanted = [row[: len(plain.columns)] for row in truths if row[f"t{index}"]]
                self.assertEqual([tuple(row) for row in query.collect()], wanted)
                self.assertTrue(wanted)
                scan = query._jdf.queryExecution().executedPlan().collectLeaves().head()
                self.assertEqual(scan.metrics().apply("numOutputRows").value() < len(truths), is_pushed)

        columns = "key:string,n:bigint,x:double,s:string,b:boolean,c:struct<id:bigint,more:string>,tags:array<string>"
        self.assertEqual(plain.schema.simpleString(), f"struct<{columns},any:string>")
        self.assertEqual(truths[-1][:4], ("odd:hash", 7, None, "5"))

    def test_spark_reuses_pushed_filters_and_so_pushdown_is_off_by_default(self) -> None:
        self.put({f"k:{n}": {"n": n} for n in range(4)})
        self.enable_pushdown()

        def counts(**options: str) -> list[int]:
            frame = self.load("n long", prefix="k:", **options)
            return [len(each.collect()) for each in (frame.filter("n = 1"), frame)]

        self.assertEqual(counts(), [1, 4])
        self.assertEqual(counts(pushdown="single_query"), [1, 1], "Spark is fixed; update connectors/spark/README.md")

    def test_select_where_and_a_shared_snapshot(self) -> None:
        self.put({"k:1": {"n": 1}, "k:2": {"n": 2}, "k:3": b"no JSON", "other": {"n": 2}})
        with snapshot(**self.given, prefix="k:") as position:
            self.client.delete("k:2")
            chosen = self.load(prefix="k:", position=position, select="_size, key", where='{"field": "n", "gt": 1}')

            self.assertEqual(chosen.collect(), [(8, "k:2")])
        self.assertEqual(self.load(prefix="k:").collect(), [("k:1", '{"n":1}'), ("k:3", None)])

    def test_rows_that_are_written_come_back_unchanged(self) -> None:
        value = {"n": 2**63 - 1, "x": 0.1, "s": "é", "c": {"id": 1, "more": [1]}, "tags": ["a"], "any": {"z": None}}
        self.put({"from:1": value, "from:2": {}})
        self.call("PUT", "/v1/tables/source", {"prefix": "from:", "schema": SCHEMA})
        copy = self.load(table="source").withColumn("key", functions.expr("replace(key, 'from', 'to')"))
        more = "map('m', 1.50) as m", "timestamp'2026-01-02 03:04:05Z' as at"
        many = self.spark.range(1200, numPartitions=2).selectExpr("'many:' || id as k", "id", *more)

        self.save(copy, key_column="key")
        self.save(many, key_column="k")

        self.assertEqual([json.loads(each.value) for each in self.client.scan("to:")], [value, {}])
        self.assertEqual(self.client.query('select count(*) as n from "many:*"'), [{"n": 1200}])
        self.assertEqual(self.client.get("many:7"), b'{"id":7,"m":{"m":1.50},"at":"2026-01-02T03:04:05+00:00"}')
        with self.assertRaisesRegex(Exception, "does not match the schema"):
            self.save(self.spark.sql("select 'from:3' as key, 'text' as n"), key_column="key")

    def test_the_examples_of_the_manual_run(self) -> None:
        self.put({"order:1": {"status": "paid", "total": 120}, "order:2": {"status": "open", "total": 30}})
        members = {"status": {"type": "string"}, "total": {"type": "number"}}
        self.call("PUT", "/v1/tables/orders", {"prefix": "order:", "schema": {"type": "object", "properties": members}})
        self.client.create_feed("orders", "order:")
        code = "\n".join(re.findall(r"(?ms)^```python\n(.*?)^```", (ROOT / "connectors/spark/README.md").read_text()))
        names: dict[str, Any] = {}

        exec(code.replace("localhost:9090", self.given["endpoints"]).replace("/data/", f"{self.folder}/"), names)

        self.addCleanup(names["query"].stop)
        self.assertEqual(self.client.get("total:paid"), b'{"total":120.0}')
        assert_eventually(lambda: list(self.folder.glob("changes/*.json")), "the stream's output")

    def test_wrong_options_are_named_and_leave_no_pin(self) -> None:
        self.call("PUT", "/v1/tables/t", {"prefix": "t:"})
        row = self.spark.sql("select 'k' as key, 1 as n")
        stream = self.spark.readStream.format("kvstore").options(**self.given)

        def stream_a_table() -> None:
            sink = self.spark.readStream.load(format="kvstore", table="t", **self.given).writeStream
            sink.start(format="noop", checkpointLocation=str(self.folder / "checkpoint")).awaitTermination(60)

        for words, action in (
            ("a read has no option 'tabel'", lambda: self.load(tabel="t")),
            ("missing", lambda: self.load(table="missing")),
            ("hold", lambda: self.load(prefix="", hold="2d")),
            ("not both", lambda: self.load("n long", prefix="", select="key").collect()),
            ("cannot be read as date", lambda: self.load("n date", prefix="").collect()),
            ("cannot overwrite", lambda: self.save(row, "overwrite", prefix="")),
            ("a write has no option 'table'", lambda: self.save(row, table="t")),
            ("a write has no option 'table'", lambda: self.save(row, key_column="key", table="t")),
            ("a stream has no option 'keyspace'", lambda: stream.load(feed="f", keyspace="shop")),
            ("a stream has no option 'table'", stream_a_table),
            (PUSHDOWN, lambda: self.load(prefix="", pushdown="single_query").collect()),
        ):
            # The last case keeps its pin: its options are right, and Spark itself refuses the query.
            self.assertEqual(self.call("GET", "/v1/pins")["pins"], [], f"before the case {words}")
            # The lines of a traceback that quote code are indented.
            with self.subTest(words), self.assertRaisesRegex(PySparkException, rf"(?m)^\S.*{words}"):
                action()
        self.assertIsNone(self.client.get("k"))

    def test_a_stream_cannot_be_written_and_leaves_no_pin(self) -> None:
        source = KVStoreDataSource(self.given | {"prefix": ""})

        self.assertRaisesRegex(kvstore.InvalidArgumentError, "foreachBatch", source.streamWriter, None, False)

        self.assertEqual(self.call("GET", "/v1/pins")["pins"], [])

    def test_a_stream_resumes_from_its_checkpoint_and_repeats_a_failed_batch(self) -> None:
        self.put({"f:copied": 0})
        self.client.create_feed("f", "f:")
        seen: list[tuple[int, str, bytes]] = []

        def start(fails_at: bytes | None = None) -> Any:
            def take(frame: DataFrame, batch: int) -> None:
                rows = frame.collect()
                seen.extend((batch, row.kind, row.key) for row in rows)
                if fails_at and fails_at in [row.key for row in rows]:
                    raise RuntimeError("the sink has failed")

            stream = self.spark.readStream.load(format="kvstore", feed="f", **self.given).writeStream
            query = stream.foreachBatch(take).start(checkpointLocation=str(self.folder / "checkpoint"))
            self.addCleanup(query.stop)
            return query

        def finish(query: Any, count: int) -> None:
            def is_acknowledged() -> bool:
                self.assertIsNone(query.exception())
                commits = list((self.folder / "checkpoint/commits").glob("[0-9]*"))
                return len(seen) >= count and len(commits) > seen[-1][0] + 1

            assert_eventually(is_acknowledged, f"{count} events and the empty batch after them")
            query.stop()

        finish(start(), 2)
        self.put({"f:while stopped": 1})
        with self.assertRaisesRegex(PySparkException, "the sink has failed"):
            start(fails_at=b"f:while stopped").awaitTermination(60)
        resumed = start()
        wait_until(lambda: len(seen) >= 4 or resumed.exception(), "the repeated batch")
        self.client.delete("f:copied")
        finish(resumed, 5)

        wanted = [("copy", b"f:copied"), ("copied", None), *[("put", b"f:while stopped")] * 2, ("delete", b"f:copied")]
        self.assertEqual([each[1:] for each in seen], wanted)
        self.assertEqual(seen[2][0], seen[3][0])
        self.put({"f:last": 2})
        with self.client.read_feed("f") as feed:
            self.assertEqual([each.record.key for each in next(feed).events], [b"f:last"])

    def test_a_stream_has_the_changed_elements_of_a_collection(self) -> None:
        self.client.create_feed("elements", "e:", start="now", collections="changes")
        with self.nodes[0].redis() as redis:
            redis("RPUSH", "e:jobs", "a")
        seen: list[Any] = []

        events = self.spark.readStream.load(format="kvstore", feed="elements", collections="changes", **self.given)
        query = events.writeStream.foreachBatch(lambda frame, _: seen.extend(frame.collect())).start()
        self.addCleanup(query.stop)

        wait_until(lambda: seen or query.exception(), "the first batch")
        self.assertIsNone(query.exception())
        self.assertEqual([change["op"] for row in seen for change in json.loads(row.changes)], ["reset", "insert"])


class Secured(SparkTestCase):
    def test_a_reader_logs_in_over_tls_and_no_plan_shows_its_secret(self) -> None:
        cli = functools.partial(subprocess.run, cwd=self.folder, check=True, capture_output=True)
        cli([BINARY, "cert", "create-ca", "--dir", "."])
        cli([BINARY, "cert", "create-node", "n1", "--dir", ".", "--hosts", "127.0.0.1"])
        tls = ("--tls-cert", "n1.crt", "--tls-key", "n1.key", "--security-plain-clients", "allow")
        self.use(self.started("--cores", "1", *tls))
        self.put({"k:1": {}})
        self.client.create_feed("f", "k:")
        admin = basic("admin", self.call("POST", "/v1/security/enable")["password"])
        self.call("PUT", "/v1/security/roles/of-k", {"grants": [grant("read", "k:")]}, admin)
        token = self.call("POST", "/v1/security/keys", {"name": "job", "roles": [{"role": "of-k"}]}, admin)["key"]
        wait_until(lambda: self.nodes[0].http("POST", "/v1/security/require", None, admin).status == 200, "logins")
        self.given |= {"tls": str(self.folder / "ca.crt"), "token": token}

        frame = self.load(prefix="k:")
        stream = self.spark.readStream.load(format="kvstore", feed="f", **self.given)

        self.assertEqual(frame.collect(), [("k:1", "{}")])
        with self.assertRaisesRegex(PySparkException, "PermissionDeniedError") as caught:
            self.save(frame, key_column="key")
        plans = [frame._jdf.queryExecution().toString(), stream._jdf.queryExecution().analyzed().toString()]
        self.assertNotIn(token, "".join([*plans, str(caught.exception)]))


class Faults(SparkTestCase):
    def test_a_read_equals_its_snapshot_through_a_split_a_killed_node_and_writes(self) -> None:
        self.use(*self.cluster(3, "--cores", "1", "--default-split", "auto"))
        values = {f"t:{n:03}": {"n": n, "s": "x" * 100} for n in range(600)}
        self.put(values)
        self.call("PUT", "/v1/tables/t", {"prefix": "t:", "schema": SCHEMA})
        frame = self.load(table="t", select="key,n", partition_bytes=15_000)
        stop = threading.Event()

        def change(turn: int) -> None:
            n = turn * 7 % 600
            self.put({f"t:{n:03}": {"n": -1}, f"t:{n:03}+": {"n": -2}})
            self.client.delete(f"t:{599 - n:03}")

        def keep_changing() -> None:
            for turn in itertools.count(100):
                with contextlib.suppress(kvstore.UnknownOutcomeError):
                    change(turn)
                if stop.wait(0.05):
                    return

        # The iterator reads a partition only when its rows are needed.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            rows = frame.toLocalIterator()
            found = [next(rows)]
            for turn in range(80, 86):
                change(turn)
            changing = pool.submit(keep_changing)
            try:
                self.call("POST", "/v1/keyspaces/default/split", {"key": "t:300"})
                self.assertIn("t:300", [shard["start"] for shard in shard_records(self.nodes[0])])
                found += itertools.islice(rows, 200)
                wait_until(lambda: leader_of(self.nodes), "a leader").kill()
                found += rows
            finally:
                stop.set()
            changing.result()

        self.assertEqual(found, [(key, value["n"]) for key, value in values.items()])
        self.assertGreater(frame.rdd.getNumPartitions(), 3)
        self.assertEqual(frame.filter("n < 0").collect(), [])


if __name__ == "__main__":
    unittest.main()
