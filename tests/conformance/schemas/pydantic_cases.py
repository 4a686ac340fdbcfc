"""Prints, for each kind of field, pydantic's schema of a record, and its verdicts on values."""
# pydantic is installed only for the suite.
# mypy: disable-error-code="import,misc"
import datetime
import enum
import json
import uuid
from decimal import Decimal
from typing import Annotated, Any, Literal, Optional

import pydantic
from pydantic import BaseModel, Field


class Cat(BaseModel):
    kind: Literal["cat"]
    lives: int = Field(le=9)


class Dog(BaseModel):
    kind: Literal["dog"]


class Size(enum.IntEnum):
    SMALL = 1
    LARGE = 2


class Tree(BaseModel):
    v: list["Tree"]
    size: Size = Field(Size.SMALL, description="beside a $ref")


CAT: dict[str, Any] = {"kind": "cat", "lives": 9}
MONEY: list[Any] = ["1.5", "123.45", "-0.10", 12]
# Some versions leave the text of a Decimal unchecked.
if "pattern" in json.dumps(pydantic.TypeAdapter(Decimal).json_schema()):
    MONEY += ["", "+", "."]
# The values leave out what a schema cannot say: a wrong `format`, and what pydantic converts.
KINDS: dict[str, list[Any]] = {
    "email": [pydantic.EmailStr, "ada@example.com", 1],
    "url": [pydantic.HttpUrl, "https://example.com/", ""],
    "uuid": [uuid.UUID, str(uuid.UUID(int=1)), 1],
    "datetime": [datetime.datetime, "2026-03-01T12:00:00Z"],
    "timedelta": [datetime.timedelta, "P1D"],
    "bytes": [pydantic.Base64Bytes, "aGk=", 1],
    "json": [pydantic.Json[int], "1"],
    "secret": [pydantic.SecretStr, "a", 1],
    "size": [pydantic.ByteSize, "1.5 MiB", 5, "many"],
    "decimal": [Decimal, *MONEY],
    "money": [Annotated[Decimal, Field(max_digits=5, decimal_places=2)], *MONEY],
    "digits": [Annotated[Decimal, Field(max_digits=5)], *MONEY],
    "step": [Annotated[float, Field(multiple_of=0.5, gt=0)], 1.5, 1.25, 0],
    "pattern": [Annotated[str, Field(pattern=r"^\p{Lu}\pL+(?P<n>-\d)?$")], "Édith-1", "édith", "É"],
    "set": [set[int], [1, 2], ["a"]],
    "tuple": [tuple[int, str], [1, "a"], ["a", 1], [1], [1, "a", 2]],
    "dict": [Annotated[dict[str, int], Field(min_length=1, max_length=2)], {"a": 1}, {}, dict.fromkeys("abc", 1)],
    "short keys": [dict[Annotated[str, Field(max_length=2)], int], {"ab": 1}, {"abc": 1}],
    "enum keys": [dict[Size, str], {"1": "a"}, {"3": "a"}, {"x": "a"}],
    "tagged": [Annotated[Cat | Dog, Field(discriminator="kind")], CAT, {**CAT, "lives": 10}, {"kind": "dog"}, {}],
    "bounded enum": [Annotated[Size, Field(gt=1)], 2, 1, 3],
    "optional": [Optional[Annotated[str, Field(pattern="^a")]], "ab", "b"],
    "trees": [list[Tree], [{"v": [{"v": [], "size": 2}]}], [{"v": [{"v": [], "size": 3}]}]],
}


def case_of(name: str, model: type[BaseModel], given: list[Any]) -> dict[str, Any]:
    def is_valid(value: Any) -> bool:
        try:
            return model.model_validate_json(json.dumps(value)) is not None
        except pydantic.ValidationError:
            return False

    nested: list[list[object]] = [[]]
    values = [{"v": each} for each in (*given, None, nested)] + [{}]
    verdicts = [is_valid(each) for each in values]
    return {"name": name, "schema": model.model_json_schema(), "values": values, "verdicts": verdicts}


def main() -> None:
    cases = [case_of("recursive", Tree, [[{"v": []}], [{"v": 1}]])]
    for name, (kind, *given) in KINDS.items():
        cases.append(case_of(name, pydantic.create_model("Record", v=(kind, ...)), given))
    print(json.dumps(cases))


if __name__ == "__main__":
    main()
