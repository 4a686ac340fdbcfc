"""The options of a client, from keywords or a URL."""

import base64
import ipaddress
import os
import re
import ssl
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple, TypedDict
from urllib.parse import unquote

import grpc

from ._errors import InvalidArgumentError
from ._operations import bytes_of, seconds_of

File = str | os.PathLike[str]
Metadata = tuple[tuple[str, str], ...] | None

DEFAULT_PORT = 9090
DEFAULT_ENDPOINTS = ("localhost:9090",)
ADDRESS = re.compile(r"(?:([\w.-]{1,253})|\[([0-9a-fA-F.]*:[0-9a-fA-F:.]+)\])(?::(\d{1,5}))?", re.ASCII)
URL = re.compile(r"kvstore://(?:([^/?#]*)@)?([^/?#@]*)(?:/([^/?#@]*))?(?:\?([^#@]*))?")
DURATION = re.compile(r"(\d+(?:\.\d+)?)(ms|s|m)", re.ASCII)
UNIT_SECONDS = {"ms": 0.001, "s": 1, "m": 60}
SWITCH = {"on": True, "off": False}


class Options(TypedDict, total=False):
    keyspace: str
    timeout: float
    tls: bool | File | None
    cert: File | None
    key: File | None
    user: str | None
    password: str | None
    api_key: str | Callable[[], str] | None
    discover: bool
    join: bool
    zone: str | None


class Address(NamedTuple):
    host: str
    port: int

    @classmethod
    def parse(cls, text: str) -> Address:
        found = ADDRESS.fullmatch(text) if isinstance(text, str) else None
        if found is None or not 0 < (port := int(found[3] or DEFAULT_PORT)) < 65536:
            shown = "an endpoint" if re.search("[@/]", str(text)) else f"the endpoint {text!r}"  # may hold a password
            raise InvalidArgumentError(f"{shown} is not HOST, HOST:PORT or [IPV6]:PORT; give URLs to from_url")
        return cls(found[1] or found[2], port)

    @property
    def is_local(self) -> bool:
        try:
            number = ipaddress.ip_address(self.host)
        except ValueError:
            return self.host.lower().rstrip(".").rpartition(".")[2] == "localhost"
        return number.is_loopback or number.is_unspecified

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_url(url: str) -> tuple[list[str], Options]:
    """Its errors quote no values, since one may be a misplaced secret."""
    found = URL.fullmatch(url)
    if found is None:
        raise InvalidArgumentError("the URL is not kvstore://[USER@]HOST:PORT,.../KEYSPACE?NAME=VALUE; write @ as %40")
    user, hosts, keyspace, query = found.groups("")
    if ":" in user:
        raise InvalidArgumentError("the URL must not hold a password; pass password=, or set KVSTORE_PASSWORD")
    options = Options(user=unquote(user), keyspace=unquote(keyspace))
    for parameter in filter(None, query.split("&")):
        name, _, value = map(unquote, parameter.partition("="))
        if name in options or not set_parameter(options, name, value):
            raise InvalidArgumentError(
                f"the URL's parameter {name!r} is unknown, repeated or has a wrong value; there are "
                "tls=FILE|on|off, cert=FILE, key=FILE, timeout=5s|500ms|1m, discover=on|off, join=on|off and zone=NAME"
            )
    return hosts.split(","), options


def set_parameter(options: Options, name: str, value: str) -> bool:
    match name:
        case "tls" if value:
            options["tls"] = SWITCH.get(value, value)
        case "cert" | "key" | "zone" if value:
            options[name] = value
        case "discover" | "join" if value in SWITCH:
            options[name] = SWITCH[value]
        case "timeout" if duration := DURATION.fullmatch(value):
            options["timeout"] = float(duration[1]) * UNIT_SECONDS[duration[2]]
        case _:
            return False
    return True


class Settings:
    def __init__(self, endpoints: Sequence[str], options: Options) -> None:
        if unknown := options.keys() - Options.__annotations__.keys():
            raise TypeError(f"there is no option {min(unknown)!r}, only {', '.join(Options.__annotations__)}")
        listed = map(str.strip, endpoints.split(",")) if isinstance(endpoints, str) else endpoints
        self.addresses = list(dict.fromkeys(map(Address.parse, listed)))
        if not self.addresses:
            raise InvalidArgumentError('there are no endpoints; pass at least one, such as ["localhost:9090"]')
        self.keyspace = options.get("keyspace", "")
        self.timeout = seconds_of(options.get("timeout", 5.0), "timeout")
        self.discover = options.get("discover", True)
        self.join = options.get("join", True)
        self.zone = options.get("zone")
        self.user = options.get("user")
        self.credentials = _credentials(options)
        self._api_key = options.get("api_key")
        self.metadata = self._login(options.get("password"))

    def renew_login(self) -> bool:
        """Returns: whether there is a source of new tokens."""
        if callable(self._api_key):
            self.metadata = self._login(None)
        return callable(self._api_key)

    def _login(self, password: str | None) -> Metadata:
        if (self.user and self._api_key) or (password and not self.user):
            raise InvalidArgumentError("log in with user and password, or with api_key alone")
        if self.user:
            if not (password := password or os.environ.get("KVSTORE_PASSWORD")):
                raise InvalidArgumentError(f"user {self.user!r} needs password=, or KVSTORE_PASSWORD")
            secret = base64.b64encode(bytes_of(f"{self.user}:{password}", "login")).decode()
            return (("authorization", f"Basic {secret}"),)
        token = self._api_key() if callable(self._api_key) else self._api_key or os.environ.get("KVSTORE_API_KEY")
        if token and not re.fullmatch(r"[!-~]+", token.strip()):
            raise InvalidArgumentError("the API key has spaces or characters outside ASCII; copy it again")
        return (("authorization", f"Bearer {token.strip()}"),) if token else None


def _credentials(options: Options) -> grpc.ChannelCredentials | None:
    tls, cert, key = options.get("tls"), options.get("cert"), options.get("key")
    if (cert or key) and not (cert and key and tls):
        raise InvalidArgumentError("a client certificate needs all of tls, cert and key")
    if tls is None or tls is False:
        return None
    # Left to itself, grpcio trusts a list of its own and not the system's.
    authorities = ssl.get_default_verify_paths().cafile if tls is True else tls
    return grpc.ssl_channel_credentials(_pem(authorities, "tls"), _pem(key, "key"), _pem(cert, "cert"))


def _pem(file: File | None, option: str) -> bytes | None:
    if file is None:
        return None
    if "-----BEGIN" in str(file):
        raise InvalidArgumentError(f"{option} must be a file name, not its content")
    try:
        content = Path(file).read_bytes()
    except (OSError, ValueError) as error:
        raise InvalidArgumentError(f"the file for {option} cannot be read: {error}") from None
    if b"-----BEGIN" not in content:
        raise InvalidArgumentError(f"the file {file} for {option} is not in PEM format")
    return content
