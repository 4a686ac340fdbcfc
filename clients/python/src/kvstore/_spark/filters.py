"""Turns Spark's filters into conditions of a query.

Spark applies every filter again, so a condition may match too many rows, and must never match too few. The server
tests the stored value, and Spark the value of the column. The two differ in two ways:

* A value that does not fit the column's type is null in Spark. So only filters that reject null are translated.
* A double column rounds integers beyond 2**53. That changes no comparison with a constant below 2**53.
"""

import json
import math
from collections.abc import Iterable, Sequence
from typing import Any

from .columns import INTEGER_BITS, Field, is_json, name_of, path_of

Condition = dict[str, Any]

TESTS = {
    "EqualTo": "eq",
    "EqualNullSafe": "eq",
    "GreaterThan": "gt",
    "GreaterThanOrEqual": "ge",
    "LessThan": "lt",
    "LessThanOrEqual": "le",
    "In": "in",
    "StringStartsWith": "starts_with",
}
# This much JSON stays below the server's limits of 1,024 conditions and 10,000 constants.
TEXT_LENGTH_MAX = 16_000


def conditions_of(filters: Iterable[Any], columns: list[Field]) -> list[Condition]:
    """Leaves out the filters that have no safe translation."""
    conditions, room = [], TEXT_LENGTH_MAX
    for each in filters:
        condition = condition_of(each, columns)
        if condition and (length := len(json.dumps(condition))) <= room:
            conditions.append(condition)
            room -= length
    return conditions


def condition_of(spark_filter: Any, columns: list[Field]) -> Condition | None:
    is_negated = False
    while (name := type(spark_filter).__name__) == "Not":
        spark_filter, is_negated = spark_filter.child, not is_negated
    if name not in (*TESTS, "IsNull", "IsNotNull") or not (field := find_field(spark_filter.attribute, columns)):
        return None
    path = [*path_of(spark_filter.attribute[0]), *spark_filter.attribute[1:]]
    if name not in TESTS:
        return {"field": path, "is_null": False} if is_negated == (name == "IsNull") else None
    if is_json(field) or path == ["value"] or (is_negated and name == "EqualNullSafe"):
        return None
    constants = list(spark_filter.value) if name == "In" else [spark_filter.value]
    if not constants or not all(compares_equally(each, name_of(field["type"])) for each in constants):
        return None
    test = {"field": path, TESTS[name]: constants if name == "In" else constants[0]}
    return {"not": test} if is_negated else test


def find_field(names: Sequence[str], fields: list[Field]) -> Field | None:
    found = [each for each in fields if each["name"] == names[0]]
    if len(found) != 1:
        return None
    if len(names) == 1:
        return found[0]
    return find_field(names[1:], found[0]["type"]["fields"]) if name_of(found[0]["type"]) == "struct" else None


def compares_equally(constant: object, kind: str) -> bool:
    """Whether Spark and the server agree on every comparison of `constant` with a value of this type."""
    if type(constant) is str:
        # Both order by UTF-8 bytes. Spark hands over a constant with invalid bytes as U+FFFD.
        return kind == "string" and "\ufffd" not in constant
    if type(constant) is float:
        # The bound also excludes NaN. Spark's `in` may tell -0.0 from 0.0.
        return kind == "double" and abs(constant) < 2**53 and (constant != 0 or math.copysign(1, constant) > 0)
    return (type(constant) is int and kind in INTEGER_BITS) or (type(constant) is bool and kind == "boolean")
