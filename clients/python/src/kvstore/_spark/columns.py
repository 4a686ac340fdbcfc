"""Columns from JSON Schemas, and values between JSON and Spark's types."""

import itertools
import json
import math
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Any

from .._errors import InvalidArgumentError

Field = dict[str, Any]
Convert = Callable[[Any], Any]

# The metadata of a string column that holds JSON text.
JSON_MARK = "kvstore.json"
SCALARS = {"string": "string", "integer": "long", "number": "double", "boolean": "boolean"}
INTEGER_BITS = {"byte": 8, "short": 16, "integer": 32, "long": 64}
# Of a schema with its references expanded.
DEPTH_MAX, VISITS_MAX = 64, 4096
# The fields that every key has, except those that change with the time of the read. None: JSON text.
BUILT_IN = {"key": "string", "value": None, "_type": "string", "_prefix": "string"}
BUILT_IN |= dict.fromkeys(("_size", "_size_class", "_length", "_revision", "_version", "_expires_at"), "long")


def field_of(name: str, kind: Any) -> Field:
    """A `kind` of None makes a column of JSON text."""
    return {"name": name, "type": kind or "string", "nullable": True, "metadata": {} if kind else {JSON_MARK: True}}


def is_json(field: Field) -> bool:
    return field["type"] == "string" and bool(field["metadata"].get(JSON_MARK))


def name_of(kind: Any) -> str:
    return str(kind if isinstance(kind, str) else kind["type"])


def path_of(column: str) -> list[str]:
    """A member with the name of a built-in field has the column `value.NAME`."""
    return [column] if column in BUILT_IN else ["value", column.removeprefix("value.")]


def referred(schema: Any, root: Any) -> dict[str, Any]:
    """Follows `$ref`. The server has refused a cycle without a member or an item in it."""
    while isinstance(schema, dict) and "$ref" in schema:
        steps, schema = schema["$ref"].split("/")[1:], root
        for name in steps:
            schema = schema.get(name.replace("~1", "/").replace("~0", "~")) if isinstance(schema, dict) else None
    return schema if isinstance(schema, dict) else {}


def resolved(schema: Any, root: Any) -> dict[str, Any]:
    """Follows `$ref`, and an `anyOf` that only adds null."""
    found = referred(schema, root)
    choices = [each for each in found.get("anyOf", []) if referred(each, root).get("type") != "null"]
    return resolved(choices[0], root) if len(choices) == 1 and "type" not in found else found


def type_of(schema: Any, root: Any, parents: tuple[Any, ...], visits: Iterator[int]) -> Any:
    """Returns: the Spark type, or None if no single type holds all values of `schema`, or it is within itself."""
    schema = resolved(schema, root)
    if any(schema is each for each in parents) or len(parents) > DEPTH_MAX or next(visits) > VISITS_MAX:
        return None
    within = (root, (*parents, schema), visits)
    constants = [schema["const"]] if "const" in schema else schema.get("enum", [])
    python_types = {str: "string", int: "integer", float: "number", bool: "boolean", type(None): "null"}
    named = schema.get("type") or [python_types.get(type(each), "any") for each in constants]
    names = ({named} if isinstance(named, str) else set(named)) - {"null"}
    names -= {"integer"} if "number" in names else set()
    name = names.pop() if len(names) == 1 else ""
    if name == "array" and "prefixItems" not in schema and (item := type_of(schema.get("items"), *within)):
        return {"type": "array", "elementType": item, "containsNull": True}
    if name == "object" and (members := schema.get("properties")):
        return {"type": "struct", "fields": [field_of(each, type_of(members[each], *within)) for each in members]}
    return SCALARS.get(name)


def columns_of(schema: Any, select: str | None) -> list[Field]:
    """`schema` is that of the table, or None."""
    members = {}
    top, visits = resolved(schema, schema), itertools.count()
    for name, member in top.get("properties", {}).items():
        is_taken = name in BUILT_IN or name.startswith("value.")
        members[f"value.{name}" if is_taken else name] = type_of(member, schema, (top,), visits)
    known = members | BUILT_IN
    names = [name.strip() for name in select.split(",")] if select else ["key", *(members or ["value"])]
    for name in names:
        if name not in known or names.count(name) > 1:
            raise InvalidArgumentError(
                f"the option 'select' has the unknown or repeated column {name!r}; there are {', '.join(known)}. "
                "For other members, give the reader a schema"
            )
    return [field_of(name, known[name]) for name in names]


def column_reader(field: Field) -> Convert:
    """Returns: a function from a value of a query's row to one of the column."""
    name, kind = field["name"], field["type"]
    if name == "key" and kind == "binary":
        return lambda key: key if isinstance(key, bytes) else key.encode()
    if name in BUILT_IN and (name_of(kind) != (BUILT_IN[name] or "string") and name != "value"):
        raise InvalidArgumentError(f"the column {name!r} must have the type {BUILT_IN[name]}")
    if name == "key":
        return text_key
    return member_reader(field_of(name, None) if name == "value" and kind == "string" else field)


def text_key(key: str | bytes) -> str:
    if isinstance(key, bytes):
        raise InvalidArgumentError(f"the key {key[:80]!r} is not UTF-8; give the reader a schema with `key binary`")
    return key


def member_reader(field: Field) -> Convert:
    if not field["nullable"] or "__COLLATIONS" in field["metadata"]:
        raise InvalidArgumentError(f"the column {field['name']!r} must be nullable and have no collation")
    if is_json(field):
        return lambda value: None if value is None else json.dumps(value, ensure_ascii=False, separators=(",", ":"))
    return value_reader(field["type"], field["name"])


def is_whole(value: Any) -> bool:
    """For a schema, a number such as 1e16 is an integer too."""
    return type(value) is int or (type(value) is float and value.is_integer())


def value_reader(kind: Any, column: str) -> Convert:
    """A value that does not fit the type becomes null. filters.py relies on there being no other conversion."""
    name = name_of(kind)
    if name in INTEGER_BITS:
        bound = 1 << (INTEGER_BITS[name] - 1)
        return lambda value: int(value) if is_whole(value) and -bound <= value < bound else None
    if name == "double":
        return lambda value: float(value) if type(value) in (int, float) else None
    if name in ("string", "boolean"):
        wanted = str if name == "string" else bool
        return lambda value: value if type(value) is wanted else None
    if name == "array" and kind["containsNull"]:
        read_item = value_reader(kind["elementType"], column)
        return lambda value: [read_item(item) for item in value] if type(value) is list else None
    if name == "struct":
        members = {each["name"]: member_reader(each) for each in kind["fields"]}
        return lambda value: {n: read(value.get(n)) for n, read in members.items()} if type(value) is dict else None
    raise InvalidArgumentError(
        f"the column {column!r} cannot be read as {name}; use string, boolean, an integer type, double, struct or an "
        "array that may hold nulls, and then cast it"
    )


def object_writer(fields: list[Field]) -> Convert:
    """Returns: a function from a dict to JSON text, which leaves out null members."""
    members = [
        (each["name"], json.dumps(each["name"], ensure_ascii=False), value_writer(each, each["type"]))
        for each in fields
    ]
    return lambda row: (
        "{" + ",".join(f"{text}:{write(row[n])}" for n, text, write in members if row[n] is not None) + "}"
    )


def decimal_text(value: Decimal) -> str:
    """A schema refuses an integer beyond 64 bits, so such a number gets a fraction."""
    text = format(value, "f")
    return text if "." in text or -(2**63) <= value < 2**64 else f"{text}.0"


def value_writer(field: Field, kind: Any) -> Convert:
    """Returns: a function from a value, as Arrow gives it, to JSON text."""
    name, column = name_of(kind), field["name"]

    def number(value: float) -> str:
        if not math.isfinite(value):
            raise InvalidArgumentError(f"the column {column!r} has {value}, and JSON has only finite numbers")
        return repr(value)

    def json_text(text: str) -> str:
        try:
            json.loads(text, parse_constant=int)  # int() refuses NaN and Infinity.
        except ValueError:
            raise InvalidArgumentError(f"the column {column!r} is marked as JSON text, and has other text") from None
        return text

    def nullable(write: Convert) -> Convert:
        return lambda value: "null" if value is None else write(value)

    if is_json(field):
        return json_text
    if name in ("string", "boolean", "void", *INTEGER_BITS):
        return lambda value: json.dumps(value, ensure_ascii=False)
    if name in ("float", "double"):
        return number
    if name.startswith("decimal"):
        return decimal_text
    if name in ("date", "timestamp", "timestamp_ntz"):
        return lambda value: f'"{value.isoformat()}"'
    if name == "struct":
        return object_writer(kind["fields"])
    if name == "array":
        item = nullable(value_writer(field, kind["elementType"]))
        return lambda items: f"[{','.join(map(item, items))}]"
    if name == "map" and kind["keyType"] == "string":
        item = nullable(value_writer(field, kind["valueType"]))
        return lambda pairs: "{" + ",".join(f"{json.dumps(k, ensure_ascii=False)}:{item(v)}" for k, v in pairs) + "}"
    raise InvalidArgumentError(f"the column {column!r} has the type {name}, which JSON lacks; cast it to string")
