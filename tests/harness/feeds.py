"""What the tests of feeds, webhooks and links share: a site, a feed's stream, and servers for a whole class."""

# mypy: allow-untyped-calls, no-warn-return-any
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import unittest
import urllib.parse
from collections.abc import Iterator
from typing import Any

from harness.cluster import TRANSIENT, ClusterNode, ClusterTestCase, wait_settled
from harness.relay import Relay
from harness.security import PLAIN, basic, bearer
from harness.server import BINARY, Http, clean_environment, key_path
from harness.waiting import TIMEOUT_SECONDS, assert_eventually, wait_until

Json = dict[str, Any]
TRIM_SECONDS = 300


class Stream:
    """The server-sent events of a feed or a watch. `position` is that of the last message."""

    def __init__(self, node: ClusterNode, target: str, headers: dict[str, str]) -> None:
        self.connection = Http(node.http_port, TIMEOUT_SECONDS, node.host, node.login).connection
        self.connection.request("GET", target, headers=headers)
        self.response = self.connection.getresponse()
        if self.response.status != 200:
            with contextlib.closing(self):
                raise AssertionError((self.response.status, self.response.read()))
        self.position = ""
        self.ready = next(self.messages())

    def close(self) -> None:
        self.response.close()
        self.connection.close()

    def messages(self) -> Iterator[Json]:
        """A message that never arrives is a wrong result, not a timeout to retry."""
        name = "change"
        try:
            for line in self.response:
                if line.startswith(b"event: "):
                    name = line[7:].decode().strip()
                elif line.startswith(b"data: "):
                    message = {"event": name, **json.loads(line[6:])}
                    self.position, name = message["position"], "change"
                    yield message
        except TimeoutError:
            raise AssertionError("an expected message did not arrive") from None

    def batch(self) -> list[Json]:
        """The events of the next message that has some."""
        for quiet, message in enumerate(self.messages()):
            assert message["event"] != "end" and quiet < 2, message
            if "events" in message:
                return message["events"]
        raise AssertionError("the stream was closed")

    def take(self, count: int) -> list[Json]:
        events: list[Json] = []
        while len(events) < count:
            events += self.batch()
        return events

    def until(self, **wanted: str) -> list[Json]:
        """All events up to the batch that has one with these fields."""
        events: list[Json] = []
        while True:
            events += (batch := self.batch())
            if any(wanted.items() <= event.items() for event in batch):
                return events

    def end(self) -> Json:
        """The message `end`. Requires: no event comes before it."""
        for quiet, message in enumerate(self.messages()):
            assert "events" not in message and quiet < 2, message
            if message["event"] == "end":
                return message
        raise AssertionError("the stream was closed without the message `end`")


def brief(events: list[Json]) -> list[str]:
    """Each event as text, such as `put a=1`, `delete a` or `copied`."""
    return [
        f"{event['type']} {event.get('key', '')}".strip() + (f"={event['value']}" if "value" in event else "")
        for event in events
    ]


class Site:
    """A cluster as its administrator uses it. Requests go to the first node that runs."""

    def __init__(self, *nodes: ClusterNode) -> None:
        self.nodes = nodes
        self.login: dict[str, str] = {}
        self.api_key = self.ca = ""

    @property
    def node(self) -> ClusterNode:
        return next(node for node in self.nodes if node.is_running())

    @property
    def address(self) -> tuple[str, int]:
        return self.nodes[0].host, int(self.nodes[0].http_port or 0)

    @property
    def url(self) -> str:
        return "http://{}:{}".format(*self.address)

    def call(self, method: str, target: str, body: Any = None, status: int = 0, login: Any = None) -> Any:
        """Without `status`, any success is accepted. Returns: the JSON of the response."""
        answer = self.node.http(method, target, body, self.login if login is None else login)
        assert answer.status == status if status else answer.status < 300, (target, answer.status, answer.data[:2000])
        return answer.json() if "json" in answer.type else None

    def cli(self, *words: Any, expect: int = 0) -> str:
        """Returns: its output; and if it is expected to fail, its messages too."""
        variables = {"XDG_CONFIG_HOME": str(self.node.folder)}
        if self.api_key:
            variables |= {"KVSTORE_API_KEY": self.api_key, "KVSTORE_CACERT": str(self.nodes[0].folder / "ca.crt")}
        ended = subprocess.run(
            [BINARY, *map(str, words), "--endpoints", f"{self.node.host}:{self.node.http_port}"],
            env=clean_environment() | variables, capture_output=True, text=True, timeout=150, check=False,
        )  # fmt: skip
        assert ended.returncode == expect, (words, ended.returncode, ended.stdout + ended.stderr)
        return ended.stdout + (ended.stderr if expect else "")

    def settle(self) -> None:
        wait_settled(*(node for node in self.nodes if node.is_running()), headers=self.login or None)

    def secure(self) -> None:
        """Requires logins, and offers TLS with the CA `self.ca`. Requires: the nodes have the flags PLAIN."""
        self.enable_security()
        wait_until(lambda: self.call("POST", "/v1/security/require"), "logins", ignore=(AssertionError,))
        self.settle()

    def enable_security(self) -> None:
        """Later calls log in as an administrator."""
        self.login = basic("admin", self.call("POST", "/v1/security/enable")["password"])
        self.api_key = self.call("POST", "/v1/security/keys", {"name": "tests", "roles": [{"role": "admin"}]})["key"]
        self.login = bearer(self.api_key)
        self.ca = wait_until(lambda: self.call("GET", "/v1/certificates").get("ca"), "the CA", ignore=(AssertionError,))
        (self.nodes[0].folder / "ca.crt").write_text(self.ca)

    def add_key(self, name: str, *grants: Json) -> str:
        """An API key with the role `of-NAME`. Returns: its secret."""
        self.call("PUT", f"/v1/security/roles/of-{name}", {"grants": grants})
        return self.call("POST", "/v1/security/keys", {"name": name, "roles": [{"role": f"of-{name}"}]})["key"]

    def pipeline(self, commands: list[tuple[Any, ...]]) -> list[Any]:
        """Error replies are raised."""
        with self.node.redis(timeout=TIMEOUT_SECONDS) as client:
            if self.api_key:
                client("AUTH", self.api_key)
            replies = client.pipeline(commands)
        for reply in replies:
            if isinstance(reply, Exception):
                raise reply
        return replies

    def redis(self, *words: Any) -> Any:
        return self.pipeline([words])[0]

    def put(self, key: str, value: str = "v", keyspace: str = "default") -> None:
        self.call("PUT", f"{key_path(key)}?keyspace={keyspace}", {"value": value})

    def values(self, prefix: str = "", keyspace: str = "default") -> dict[str, str]:
        found: dict[str, str] = {}
        query = {"prefix": prefix, "keyspace": keyspace, "limit": 10_000}
        while True:
            page = self.call("GET", f"/v1/keys?{urllib.parse.urlencode(query)}")
            found |= {row["key"]: row["value"] for row in page["keys"]}
            if not page.get("cursor"):
                return found
            query["cursor"] = page["cursor"]

    def metric(self, series: str) -> float | None:
        text = self.node.http("GET", "/metrics", None, self.login).data.decode()
        found = re.search(rf"^{re.escape(series)} (\S+)$", text, re.MULTILINE)
        return float(found[1]) if found else None

    def system_leader(self) -> ClusterNode:
        """The node that runs webhooks and links."""
        return self.leader("system")

    def leader(self, keyspace: str) -> ClusterNode:
        self.settle()
        shards, members = (self.call("GET", f"/v1/cluster/{name}")[name] for name in ("shards", "members"))
        number = next(shard["leader"] for shard in shards if shard["keyspace"] == keyspace)
        name = next(member["name"] for member in members if member["id"] == number)
        return next(node for node in self.nodes if node.name == name)

    def await_state(self, target: str, state: str, error: str = "") -> Json:
        """Waits until a feed or link, such as `feeds/orders`, has `state`, and `error` in its last error."""
        seen: Json = {}

        def has_state() -> bool:
            seen.clear()
            seen.update(self.node.http("GET", f"/v1/{target}", None, self.login).json())
            return seen.get("state") == state and error in seen.get("last_error", "")

        try:
            assert_eventually(has_state, f"{target} to be {state}", ignore=TRANSIENT)
        except AssertionError as failure:
            raise AssertionError(f"{failure}: {seen}") from None
        return seen

    def link(self, name: str, to: str, direction: str, prefix: str, status: int = 0, **options: Any) -> Json:
        body = {"to": to, "direction": direction, **({"prefix": prefix} if prefix else {}), **options}
        return self.call("PUT", f"/v1/links/{name}", body, status)

    def sync(self, link: str) -> None:
        """Waits until all writes so far have crossed."""
        self.cli("link", "wait", link, "--timeout", f"{TIMEOUT_SECONDS}s")

    def pages(self, method: str, target: str, field: str) -> list[Json]:
        page = self.call(method, target)
        found = page[field]
        while "cursor" in page:
            page = self.call(method, f"{target}?cursor={page['cursor']}")
            found += page[field]
        return found

    def differences(self, link: str) -> dict[str, str]:
        """Waits until no site deletes the pages of a large trim any more."""
        found: dict[str, str] = {}

        def compare() -> bool:
            items = self.pages("POST", f"/v1/links/{link}/verify", "differences")
            found.clear()
            found.update((each["key"], each["difference"]) for each in items)
            return "trimming" not in found.values()

        wait_until(compare, "the end of large trims", TRIM_SECONDS)
        return found

    def conflicts(self, link: str) -> dict[str, Json]:
        return {each["key"]: each for each in self.pages("GET", f"/v1/links/{link}/conflicts", "conflicts")}


class SitesTestCase(ClusterTestCase):
    """Starts sites for one test, or with shared_site() for all tests of a class."""

    def site(self, name: str, *flags: str, secured: bool = False) -> Site:
        """One node, whose ports stay over a restart."""
        node = self.node(name, *flags, *(PLAIN if secured else ()))
        node.keep_ports()
        site = Site(node.start())
        site.settle()
        if secured:
            site.secure()
        site.call("PUT", f"/v1/site/{name}")
        return site

    @classmethod
    def shared_site(cls: type[unittest.TestCase], name: str, *flags: str, secured: bool = False) -> Site:
        holder = SitesTestCase()
        holder.setUp()
        cls.addClassCleanup(holder.doCleanups)
        return holder.site(name, *flags, secured=secured)

    def stream(self, site: Site, target: str, login: Any = None) -> Stream:
        stream = Stream(site.node, target, site.login if login is None else login)
        self.addCleanup(stream.close)
        return stream

    def relay(self, to: Site) -> Relay:
        relay = Relay(to.address)
        self.addCleanup(relay.close)
        return relay

    def read(self, site: Site, feed: str, query: str = "", login: Any = None) -> Stream:
        return self.stream(site, f"/v1/feeds/{feed}/events{query}", login)

    def assert_converged(self, owner: Site, remote: Site, link: str, prefix: str, expected: dict[str, str]) -> None:
        """`expected` has the keys without the prefix."""
        owner.sync(link)
        wanted = {prefix + key: value for key, value in expected.items()}
        self.assertEqual((owner.values(prefix), remote.values(prefix)), (wanted, wanted))
        self.assertEqual(owner.differences(link), {})


def acknowledge(site: Site, feed: str, stream: Stream, status: int = 0, login: Any = None) -> Json:
    body = {"epoch": stream.ready["epoch"], "position": stream.position}
    return site.call("POST", f"/v1/feeds/{feed}/ack", body, status, login)


class TwoSitesTestCase(SitesTestCase):
    """Each test has two sites of its own, and the link `all` from eu through a relay."""

    def connect(self, direction: str = "both", **options: Any) -> tuple[Site, Site]:
        self.eu, self.us = self.site("eu"), self.site("us")
        self.wire = self.relay(self.us)
        self.eu.link("all", f"http://{self.wire.address}", direction, "", **options)
        self.eu.sync("all")
        return self.eu, self.us

    def expect(self, expected: dict[str, str]) -> None:
        self.assert_converged(self.eu, self.us, "all", "", expected)

    def copy_data(self, site: Site) -> pathlib.Path:
        (node := site.node).kill()
        copy = shutil.copytree(node.data_dir, self.folder / f"copy-of-{node.name}")
        node.start()
        return copy

    def set_back(self, site: Site, copy: pathlib.Path) -> None:
        (node := site.node).kill()
        node.data_dir = copy
        node.start()
