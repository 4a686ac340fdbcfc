"""The options of a DataFrame. Errors quote no values, since one may be a misplaced secret."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from .._blocking import KVStoreClient
from .._errors import InvalidArgumentError
from .._settings import Options, set_parameter

CONNECTION = ("endpoints", "timeout", "tls", "cert", "key", "user", "password", "token", "discover", "zone")
SNAPSHOT = ("keyspace", "table", "prefix", "hold")
READ = (*SNAPSHOT, "position", "select", "where", "pushdown", "partition_bytes")
WRITE = ("keyspace", "key_column")
STREAM = ("feed", "batch_events", "collections")
FORMS = {"timeout": "a duration such as 30s", "discover": "true or false", "tls": "a file, true or false"}
HINTS = {"api_key": "pass an API key as 'token', a name that Spark's redaction of secrets covers"}
# An attempt gets a third of it.
TIMEOUT_SECONDS = 60.0


class JobOptions:
    """Checked options. Spark sends them to its workers, which connect on their own."""

    def __init__(self, given: Mapping[str, str], use: str, known: Sequence[str]) -> None:
        self._given = {name.lower(): value for name, value in given.items()}
        for name, value in self._given.items():
            if name not in (*known, *CONNECTION):
                hint = HINTS.get(name, f"its options are {', '.join((*known, *CONNECTION))}")
                raise InvalidArgumentError(f"{use} has no option {name!r}; {hint}")
            if not isinstance(value, str) or not (value or name == "prefix"):
                raise InvalidArgumentError(f"the option {name!r} needs a text that is not empty")
        if "key" in self._given and "cert" not in self._given:
            raise InvalidArgumentError("the option 'key' is the key file of 'cert'; 'key_column' names a column")
        self.require("endpoints")
        self._client_options()

    def get(self, name: str) -> str | None:
        return self._given.get(name)

    def require(self, name: str) -> str:
        if name not in self._given:
            raise InvalidArgumentError(f"the option {name!r} is missing")
        return self._given[name]

    def number(self, name: str, default: int, least: int) -> int:
        text = self._given.get(name, str(default))
        if not (text.isascii() and text.isdigit() and len(text) < 19 and int(text) >= least):
            raise InvalidArgumentError(f"the option {name!r} must be an integer of at least {least}")
        return int(text)

    def source(self) -> dict[str, str]:
        """Returns: the member of a request that names the keys to read."""
        named: dict[str, str] = {name: self._given[name] for name in ("table", "prefix") if name in self._given}
        if len(named) != 1:
            raise InvalidArgumentError("give exactly one of the options 'table' and 'prefix'")
        return named

    def where(self) -> list[Any]:
        try:
            return [json.loads(self._given["where"])] if "where" in self._given else []
        except ValueError:
            example = '{"field": "total", "gt": 100}'
            raise InvalidArgumentError(f"the option 'where' must be a filter in JSON, such as {example}") from None

    def has_pushdown(self) -> bool:
        if self._given.get("pushdown", "off") not in ("off", "single_query"):
            raise InvalidArgumentError(
                "the option 'pushdown' must be off or single_query. Spark applies a pushed filter to every use of "
                "the DataFrame, so with single_query call load() again for each query"
            )
        return self.get("pushdown") == "single_query"

    def timeout(self) -> float:
        return self._client_options()["timeout"]

    def connect(self) -> KVStoreClient:
        return KVStoreClient(self.require("endpoints"), **self._client_options())

    def _client_options(self) -> Options:
        options = Options(keyspace=self.get("keyspace") or "", timeout=TIMEOUT_SECONDS)
        options.update({"user": self.get("user"), "password": self.get("password"), "api_key": self.get("token")})
        for name in ("timeout", "tls", "cert", "key", "discover", "zone"):
            if value := self.get(name):
                value = {"true": "on", "false": "off"}.get(value.lower(), value) if name in FORMS else value
                if not set_parameter(options, name, value):
                    raise InvalidArgumentError(f"the option {name!r} must be {FORMS[name]}")
        return options
