"""Whatever a release offered is still there: commands, flags, routes, settings, gRPC fields, metrics."""

import copy
import functools
import pathlib
import re
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from typing import Any

import yaml
from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorSet
from harness.released import RELEASES, V0_2_0, Release, since
from harness.server import BINARY, ROOT, ServerTestCase, clean_environment
from harness.waiting import assert_eventually

TOP_LEVEL = "kvstore  --help"
# What people read, and programs do not.
PROSE = {"description", "summary", "example", "examples", "title", "info", "tags"}
# Only requests have these schemas, so their members may accept more types.
REQUEST_SCHEMAS = ("/components/schemas/Put/", "/components/schemas/Operation/")
YAML_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


@functools.cache
def help_of(command: str) -> str:
    printed = subprocess.run(
        [BINARY, *command.split()[1:]], env=clean_environment(), capture_output=True, text=True,
        timeout=60, check=False,
    )  # fmt: skip
    return printed.stdout + printed.stderr


def released_help(release: Release) -> dict[str, str]:
    parts = re.split(r"(?m)^## (.*)$", release.read("command-line.txt"))[1:]
    return dict(zip(parts[::2], parts[1::2], strict=True))


def offered_by(command: str, text: str) -> set[str]:
    """The subcommands, flags and environment variables in a help text."""
    usage = " ".join(re.findall(r"(?m)^Usage: kvstore (.*)", text))
    words = re.findall(r"(?<![\w-])[a-z][a-z-]*", re.sub(r"\[.*?\]", "", usage))
    if command == TOP_LEVEL:
        words += re.findall(r"(?m)^  ([a-z][a-z-]*) ", text)
    flags = re.findall(r"(?m)^  (-[\w-]+)", text) + re.findall(r"--[\w-]+", usage)
    return {*words, *flags, *re.findall(r"\bKVSTORE_\w+", text)}


def missing_from_help(command: str, old: str, new: str) -> list[str]:
    return sorted(offered_by(command, old) - offered_by(command, new))


def missing_lines(release: Release, name: str, today: set[str]) -> list[str]:
    return sorted(set(release.read(name).splitlines()) - today)


def name_of(entry: Any) -> str:
    """Entries of lists in a contract are found again by their reference or name."""
    return str(entry.get("$ref") or entry.get("name") or entry) if isinstance(entry, dict) else str(entry)


def with_inline_responses(contract: Any) -> Any:
    """A response may move to the shared components, which changes nothing for clients."""
    operations = [each for path in contract["paths"].values() for each in path.values() if "responses" in each]
    for responses in (operation["responses"] for operation in operations):
        for status, response in responses.items():
            if "$ref" in response:
                responses[status] = contract["components"]["responses"][response["$ref"].rpartition("/")[2]]
    return contract


def missing(old: Any, new: Any, place: str = "") -> list[str]:
    """What a contract no longer says."""
    if isinstance(old, dict):
        gone = []
        for key, value in old.items():
            if key in PROSE and not isinstance(value, dict):
                continue
            if not isinstance(new, dict) or key not in new:
                gone.append(f"{place}/{key}")
            elif key in ("type", "$ref") and isinstance(value, str) and value != new[key]:
                if not (place.startswith(REQUEST_SCHEMAS) and isinstance(new[key], list) and value in new[key]):
                    gone.append(f"{place}/{key}={value}")
            else:
                gone += missing(value, new[key], f"{place}/{key}")
        return gone
    if isinstance(old, list) and isinstance(new, list):
        found = {name_of(entry): entry for entry in new}
        gone = []
        for entry in old:
            name = name_of(entry)
            is_object = isinstance(entry, dict) and "properties" in entry
            if is_object and any(not missing(entry, other, place) for other in new):
                continue  # an object without a name, which may have gained properties
            gone += missing(entry, found[name], f"{place}/{name}") if name in found else [f"{place}/{name}"]
        return gone
    return []


def descriptors(api: pathlib.Path) -> FileDescriptorSet:
    with tempfile.TemporaryDirectory() as folder:
        output = pathlib.Path(folder, "descriptors")
        subprocess.run(["protoc", f"-I{api}", f"-o{output}", *sorted(api.rglob("*.proto"))], check=True, timeout=60)
        return FileDescriptorSet.FromString(output.read_bytes())


def released_descriptors(release: Release) -> FileDescriptorSet:
    with tempfile.TemporaryDirectory() as folder:
        release.unpack("protos", pathlib.Path(folder))
        return descriptors(pathlib.Path(folder, "api"))


def grpc_facts(files: FileDescriptorSet) -> Iterator[str]:
    """One line for everything that generated code or the wire format depends on."""
    for file in files.file:
        yield f"file {file.name}"
        yield from type_facts(file.package, file.message_type, file.enum_type)
        for service in file.service:
            yield f"service {file.package}.{service.name}"
            for method in service.method:
                request = "stream " * method.client_streaming + method.input_type
                response = "stream " * method.server_streaming + method.output_type
                yield f"method {file.package}.{service.name}.{method.name} ({request}) returns ({response})"


def type_facts(scope: str, messages: Any, enums: Any) -> Iterator[str]:
    for enum in enums:
        yield f"enum {scope}.{enum.name}"
        yield from (f"value {scope}.{enum.name}.{value.name} = {value.number}" for value in enum.value)
    for message in messages:
        name = f"{scope}.{message.name}"
        yield f"message {name}"
        yield from type_facts(name, message.nested_type, message.enum_type)
        for field in message.field:
            label, kind = FieldDescriptorProto.Label.Name(field.label), FieldDescriptorProto.Type.Name(field.type)
            # protoc gives each `optional` field a oneof of its own.
            oneof = message.oneof_decl[field.oneof_index].name if field.HasField("oneof_index") else "none"
            yield f"field {name}.{field.name} = {field.number}, {label} {kind}{field.type_name}, oneof {oneof}"


def missing_from_grpc(old: FileDescriptorSet, new: FileDescriptorSet) -> list[str]:
    return sorted(set(grpc_facts(old)) - set(grpc_facts(new)))


class CommandLine(unittest.TestCase):
    def test_every_command_and_flag_is_still_there(self) -> None:
        for release in RELEASES:
            texts = released_help(release)
            self.assertGreater(len(texts), 20)
            for command, old in texts.items():
                with self.subTest(release=release.number, command=command):
                    self.assertEqual([], missing_from_help(command, old, help_of(command)))

    def test_a_removal_is_noticed(self) -> None:
        texts = released_help(V0_2_0)
        for command, name in (
            (TOP_LEVEL, "doctor"),
            ("kvstore backup --help", "rotate-key"),
            ("kvstore user --help", "passwd"),
            ("kvstore lease --help", "keep-alive"),
            ("kvstore put --help", "--ttl"),
            ("kvstore put --help", "KVSTORE_KEYSPACE"),
            ("kvstore server --help", "--http-allowed-hosts"),
        ):
            with self.subTest(name=name):
                self.assertEqual([name], missing_from_help(command, texts[command], texts[command].replace(name, "")))


class Http(unittest.TestCase):
    def test_every_route_parameter_and_field_is_still_there(self) -> None:
        today = yaml.load((ROOT / "api/openapi.yaml").read_text(encoding="utf-8"), YAML_LOADER)
        for release in RELEASES:
            old = yaml.load(release.read("openapi.yaml"), YAML_LOADER)
            self.assertGreater(len(old["paths"]), 20)
            self.assertEqual([], missing(with_inline_responses(old), with_inline_responses(today)), release.number)

    def test_a_removal_is_noticed(self) -> None:
        old = yaml.load(V0_2_0.read("openapi.yaml"), YAML_LOADER)
        new = copy.deepcopy(old)
        del new["paths"]["/v1/leases"], new["paths"]["/v1/keys/{key}"]["delete"]
        self.assertEqual(["/paths//v1/keys/{key}/delete", "/paths//v1/leases"], sorted(missing(old, new)))

    def test_tells_what_has_gone_and_not_what_was_reworded(self) -> None:
        old = {"get": {"summary": "a", "parameters": [{"name": "from"}, {"name": "to"}], "enum": ["a", "b"]}}
        new = {"get": {"summary": "b", "parameters": [{"name": "to"}], "enum": ["b", "a", "c"]}, "put": {}}
        self.assertEqual(["/get/parameters/from"], missing(old, new))
        self.assertEqual(["/ttl/type=integer"], missing({"ttl": {"type": "integer"}}, {"ttl": {"type": "string"}}))

    def test_only_a_request_may_accept_more_types(self) -> None:
        old, new = {"value": {"type": "string"}}, {"value": {"type": ["string", "object"]}}
        self.assertEqual([], missing(old, new, "/components/schemas/Put"))
        self.assertEqual(1, len(missing(old, new, "/components/schemas/Record")))

    def test_an_alternative_may_gain_a_property_but_not_lose_one(self) -> None:
        fewer: Any = {"oneOf": [{"properties": {"a": {}}}]}
        more: Any = {"oneOf": [{"properties": {"a": {}, "b": {}}}]}
        self.assertEqual([0, 1], [len(missing(fewer, more)), len(missing(more, fewer))])


class Grpc(unittest.TestCase):
    def test_every_service_method_message_field_and_enum_value_is_still_there(self) -> None:
        today = descriptors(ROOT / "api")
        for release in since(V0_2_0):
            self.assertEqual([], missing_from_grpc(released_descriptors(release), today), release.number)

    def test_a_removal_or_a_change_is_noticed_and_an_addition_is_allowed(self) -> None:
        old = released_descriptors(V0_2_0)

        def first_field(file):
            return file.message_type[0].field[0]

        for name, change, kind in (
            ("kv", lambda file: file.service.pop(), "service"),
            ("kv", lambda file: file.service[0].method.pop(), "method"),
            ("kv", lambda file: setattr(file.service[0].method[0], "server_streaming", True), "method"),
            ("kv", lambda file: file.message_type.pop(), "message"),
            ("kv", lambda file: file.message_type[0].field.pop(), "field"),
            ("kv", lambda file: setattr(first_field(file), "number", 99), "field"),
            ("kv", lambda file: setattr(first_field(file), "type", FieldDescriptorProto.TYPE_FLOAT), "field"),
            ("kv", lambda file: setattr(first_field(file), "label", FieldDescriptorProto.LABEL_REPEATED), "field"),
            ("types", lambda file: file.enum_type[0].value.pop(), "value"),
            ("types", lambda file: setattr(file.enum_type[0].value[1], "number", 99), "value"),
            ("kv", lambda file: file.message_type[0].field.add(name="added", number=99), None),
        ):
            new = copy.deepcopy(old)
            change(next(file for file in new.file if file.name == f"kvstore/v1/{name}.proto"))
            kinds = {fact.split()[0] for fact in missing_from_grpc(old, new)}
            self.assertIn(kind, kinds or {None})


class RunningServer(ServerTestCase):
    def expect_all(self, name: str, today: set[str], example: str) -> None:
        """Also checks that the comparison would notice the removal of `example`."""
        for release in RELEASES:
            self.assertGreater(len(release.read(name).splitlines()), 30)
            self.assertEqual([], missing_lines(release, name, today), release.number)
            self.assertEqual([example], missing_lines(release, name, today - {example}))

    def test_every_redis_command_and_setting_is_still_there(self) -> None:
        with self.started().redis() as redis:
            commands = {name.decode().lower() for name in redis("COMMAND", "LIST")}
            settings = {name.decode() for name in redis("CONFIG", "GET", "*")[::2]}
        self.expect_all("redis-commands.txt", commands, "append")
        self.expect_all("redis-config.txt", settings, "appendonly")

    def test_every_metric_is_still_there(self) -> None:
        node = self.started()

        def lines() -> set[str]:
            return set(node.http("GET", "/metrics").data.decode().splitlines())

        # Caches and feeds have metrics only while they exist.
        cache = {"name": "cache", "max_memory_bytes": 1 << 20, "eviction": "allkeys-lru"}
        self.assertEqual(201, node.http("POST", "/v1/keyspaces", cache).status)
        self.assertLess(node.http("PUT", "/v1/feeds/all", {}).status, 300)
        late = {"# TYPE kvstore_cache_bytes gauge", "# TYPE kvstore_feed_lag_seconds gauge"}
        assert_eventually(lambda: late <= lines(), "the metrics of the cache and the feed")
        self.expect_all("metrics.txt", lines(), "# TYPE kvstore_build_info gauge")


if __name__ == "__main__":
    unittest.main()
