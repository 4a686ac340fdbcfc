"""Clients that write and read through a Service all the time, and note every failure."""

import base64
import contextlib
import http.client
import importlib
import itertools
import json
import pathlib
import ssl
import threading
import uuid
from collections.abc import Callable

from rig_api import in_background, timestamp


class Traffic:
    """Two clients. `http` opens a connection for each request and never repeats one. `library` is the Python client."""

    def __init__(self, host: str, password: str, authority: pathlib.Path, clients: tuple[str, ...]) -> None:
        self.host, self.trust = host, ssl.create_default_context(cafile=authority)
        self.login = "Basic " + base64.b64encode(f"admin:{password}".encode()).decode()
        self.library = importlib.import_module("kvstore").KVStoreClient(
            [f"{host}:9090"], tls=str(authority), user="admin", password=password, timeout=30)
        self.prefix = uuid.uuid4().hex
        self.written: list[str] = []
        self.failures: list[str] = []
        self.stopping = threading.Event()
        ways = {"http": self.by_http, "library": self.by_library}
        self.threads = [in_background(self.keep_going, name, ways[name]) for name in clients]

    def keep_going(self, client: str, write_and_read: Callable[[str], str]) -> None:
        for key in (f"{self.prefix}-{client}-{number}" for number in itertools.count()):
            try:
                if (value := write_and_read(key)) != key:
                    raise ValueError(f"read {value!r}")
                self.written.append(key)
            except Exception as error:
                self.failures.append(f"{timestamp()} {client}: {error!r}")
            if self.stopping.wait(0.05):
                return

    def request(self, method: str, key: str, body: str | None = None) -> bytes:
        headers = {"Authorization": self.login, "Content-Type": "application/json"}
        with contextlib.closing(http.client.HTTPSConnection(self.host, 8080, timeout=30, context=self.trust)) as link:
            link.request(method, f"/v1/keys/{key}", body, headers)
            response = link.getresponse()
            if response.status >= 300:
                raise OSError(response.read())
            return response.read()

    def by_http(self, key: str) -> str:
        self.request("PUT", key, json.dumps({"value": key}))
        return str(json.loads(self.request("GET", key))["value"])

    def by_library(self, key: str) -> str:
        self.library.put(key, key)
        return str(self.library.get(key).decode())

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def lost_keys(self) -> set[str]:
        return set(self.written) - {record.key.decode() for record in self.library.scan(self.prefix)}
