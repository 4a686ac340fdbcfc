"""The table of admin operations agrees with api/openapi.yaml, and gRPC serves every row with its permission."""

import json
import unittest

import grpc

from harness.contract import openapi
from harness.grpc_case import GrpcTestCase
from harness.security import SecurityTestCase, grant

Code = grpc.StatusCode
METHODS = {"get", "put", "post", "patch", "delete"}
# The paths of the contract that are no admin operations.
OTHER_PATHS = ("/v1/keys/", "/v1/batch/", "/v1/transaction", "/v1/snapshot", "/v1/watch/", "/v1/leases", "/v1/undo",
               "/v1/elements/", "/v1/key/", "/v1/browse", "/v1/command", "/v1/security/whoami",
               "/v1/security/login", "/v1/feeds/{name}/events", "/v1/merge", "/v1/query")  # fmt: skip
VERBS = ("observe", "operate", "secure", "backup", "audit")
# Values that pass the checks of their handlers. Other required fields get one of their type.
VALUES = {"fingerprint": "0" * 64, "level": "all", "roles": [{"role": "reader"}]}
# These have no required field, but must set one.
CHANGES = {"changeKeyspace": {"history": "1h"}, "changeUser": {"disabled": True}, "setRole": {"grants": []},
           "changeRole": {"grant": []}, "showImpact": {"action": "restore"}}  # fmt: skip
VALUES_OF_TYPES = {"text": "1", "bytes": "1", "bool": True, "number": 1, "duration": "1s", "keys": ["1"], "json": "1"}


def invoke(client, operation, **fields):
    return json.loads(client.Invoke(operation=operation, fields_json=json.dumps(fields)).result_json)


def operations_of_contract():
    """Returns: for each operationId, its route, its fields and the required ones."""
    contract = openapi()

    def resolved(part):
        while "$ref" in part:
            _, _, kind, name = part["$ref"].split("/")
            part = contract["components"][kind][name]
        return part

    found = {}
    for path, item in contract["paths"].items():
        if not path.startswith("/v1/") or path in ("/v1/keys", "/v1/key") or path.startswith(OTHER_PATHS):
            continue
        for method in METHODS & item.keys():
            operation = item[method]
            listed = map(resolved, item.get("parameters", []) + operation.get("parameters", []))
            in_url = [each for each in listed if each["in"] in ("path", "query")]
            content = resolved(operation.get("requestBody", {})).get("content", {})
            body = resolved(content.get("application/json", {}).get("schema", {}))
            members = [name for each in [body, *body.get("oneOf", [])] for name in each.get("properties", {})]
            names = {each["name"] for each in in_url} | {name.removesuffix("_base64") for name in members}
            required = {each["name"] for each in in_url if each.get("required")} | set(body.get("required", []))
            found[operation["operationId"]] = (f"{method.upper()} {path}", names, required)
    return found


class OpenCluster(GrpcTestCase):
    def test_the_table_and_the_contract_agree(self):
        rows = self.connect(self.started()).ListOperations().operations
        contract = operations_of_contract()
        self.assertEqual({row.name for row in rows}, set(contract))
        for row in rows:
            with self.subTest(row.name):
                route, names, required = contract[row.name]
                self.assertEqual((row.http_route, {field.name for field in row.fields}), (route, names))
                # A schema cannot simply require bytes, which have two names.
                self.assertEqual({field.name for field in row.fields if field.required and field.type != "bytes"},
                                 required)  # fmt: skip

    def test_invoke_returns_what_http_returns_from_any_core(self):
        node = self.started("--cores", "3")
        first, second, third = (self.connect(node) for _ in range(3))
        made = invoke(first, "createKeyspace", name="a/b", engine="memory", split_at=[{"key_base64": "/w=="}])
        self.assertEqual(made, node.http("GET", "/v1/keyspaces/a/b").json())
        self.assertEqual(invoke(second, "getKeyspace", name="a/b"), made)
        second.Put(key=b"person", value=b"v", call={"keyspace": "a/b"})
        self.assertEqual(invoke(third, "erase", keyspace="a/b", prefix_base64="cGVy")["deleted"], 1)
        self.assertEqual(json.loads(third.Invoke(operation="showBackups").result_json)["jobs"], [])
        self.assertEqual(invoke(first, "dropKeyspace", name="a/b"), {})
        with self.fails(Code.NOT_FOUND, "NOT_FOUND"):
            invoke(first, "erase", keyspace="a/b", prefix="a")

    def test_invoke_says_what_is_wrong(self):
        client = self.connect(self.started())
        with self.fails(Code.UNIMPLEMENTED, "UNIMPLEMENTED", "ListOperations"):
            invoke(client, "explode")
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "no field to set"):
            invoke(client, "setRole", name="readers")
        for text, words in (("", "'name' is missing"), ("[]", "JSON object"), ("{", "not JSON"),
                            ('{"name": 1}', "must be a string"),
                            ('{"name": "a", "dry_run": true}', "'dry_run' is not known")):  # fmt: skip
            with self.subTest(text), self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", words):
                client.Invoke(operation="dropKeyspace", fields_json=text)
        with self.fails(Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", "'history' applies only to strong keyspaces"):
            invoke(client, "createKeyspace", name="a", replication="quorum", history="1h")
        with self.assertRaisesRegex(grpc.RpcError, "256 KiB"):
            invoke(client, "dropKeyspace", name="a" * 300_000)


class SecuredCluster(SecurityTestCase):
    def test_every_operation_needs_its_permission(self):
        node = self.secured("--durability", "memory")
        root, stranger = self.grpc_as(node, self.admins[node]), self.grpc_as(node, {})
        # Each user has all other permissions, except those that also allow some reads of this one.
        also = {"audit": "secure", "observe": "backup"}
        clients = {}
        for verb in VERBS:
            others = " ".join(each for each in VERBS if each not in (verb, also.get(verb)))
            user = self.add_user(node, f"no-{verb}", grant(others, keyspace="*"), grant("list read write"))
            clients[verb] = self.grpc_as(node, user)
        for row in root.ListOperations().operations:
            fields = {each.name: VALUES.get(each.name, VALUES_OF_TYPES[each.type]) for each in row.fields
                      if each.required}  # fmt: skip
            fields |= CHANGES.get(row.name, {})
            with self.subTest(row.name):
                with self.assertRaisesRegex(grpc.RpcError, "UNAUTHENTICATED"):
                    invoke(stranger, row.name, **fields)
                if row.permission != "login":
                    with self.assertRaisesRegex(grpc.RpcError, f"lacks the permission '{row.permission}'"):
                        invoke(clients[row.permission], row.name, **fields)

    def test_a_change_over_grpc_is_audited(self):
        node = self.secured("--durability", "memory")
        root = self.grpc_as(node, self.admins[node])
        invoke(root, "save")
        invoke(root, "addUser", name="ada", password=False)

        def actions():
            return {json.loads(line).get("action") for line in invoke(root, "showAudit", user="admin")["lines"]}

        self.eventually(lambda: {"/kvstore.v1.AdminService/Invoke save", "user add ada password"} <= actions())


if __name__ == "__main__":
    unittest.main()
