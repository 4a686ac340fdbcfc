"""A source and its copy over a one-way link, for tests of ordered links."""

# mypy: allow-untyped-calls
import random
from typing import Any

from harness.feeds import Site, SitesTestCase

NOISE = random.Random(1)


def noise(size: int) -> bytes:
    """Bytes that the link cannot compress."""
    return NOISE.randbytes(size)


class StandbyTestCase(SitesTestCase):
    """The link is named `l`. Its bytes pass `self.wire`."""

    def connect(self, source: Site, copy: Site, direction: str = "push", prefix: str = "", **options: Any) -> None:
        self.source, self.copy = source, copy
        self.owner, remote = (source, copy) if direction == "push" else (copy, source)
        self.wire = self.relay(remote)
        self.owner.link("l", f"http://{self.wire.address}", direction, prefix, **options)
        self.name_on_copy = "l" if direction == "pull" else f"l@{source.call('GET', '/v1/site')['name']}"

    def pair(self, direction: str = "push", prefix: str = "", **options: Any) -> tuple[Site, Site]:
        self.connect(self.site("source"), self.site("copy"), direction, prefix, **options)
        self.owner.sync("l")
        return self.source, self.copy

    def link_on_copy(self) -> Any:
        return self.copy.call("GET", f"/v1/links/{self.name_on_copy}")

    def assert_equal_without_rejoin(self) -> None:
        self.owner.sync("l")
        self.assertEqual(self.owner.differences("l"), {})
        for node in (*self.source.nodes, *self.copy.nodes):
            self.assertNotIn("does not fit the copy", node.log())
