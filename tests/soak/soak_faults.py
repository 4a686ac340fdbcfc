"""The faults of ./dev chaos, for a secured cluster with many shards and a standby."""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import contextlib
import re
import time
import urllib.parse

from harness.chaos.faults import Faults
from harness.cluster import TRANSIENT, shard_records, status
from harness.server import Http
from harness.waiting import assert_eventually
from soak_workloads import KEYSPACE

REPLACE_SECONDS = 180
MERGE_SECONDS = 10
# In seconds. The CA of release 0.3.0 is valid from an hour before the run, so no clock goes back further.
CLOCK_ERRORS = (-1800, -600, -3, -0.2, 0, 0, 0.2, 3, 600, 86400)


class SoakFaults(Faults):
    """After `spare(node)`, that node gets every fault except those that end its process."""

    def __init__(self, site, standby, *arguments):
        super().__init__(site.nodes, *arguments)
        self.site = site
        self.standby = standby
        self.survivor = None
        self.kinds += [(self.kill_standby, 1), (self.merge_shards, 2)]

    def spare(self, node):
        self.survivor = node
        self.kinds = [(kind, weight) for kind, weight in self.kinds if kind != self.kill_all]
        self.left = []

    def victims_of(self, kind):
        victims = super().victims_of(kind)
        if self.survivor and re.match("kill|wipe|rolling_restart", kind.__name__):
            victims.remove(self.survivor)
            # A partition must know all nodes. This fault kills the second.
            victims += [self.survivor] if kind == self.kill_another_while_isolated else []
        return victims

    def jump_clock(self, victim, *_):
        for _ in range(self.random.randint(1, 4)):
            victim.clock.set_ahead(self.random.choice(CLOCK_ERRORS))
            self.some(0.3, 2)

    def jump_all_clocks(self, *victims):
        for victim in victims:
            victim.clock.set_ahead(self.random.uniform(-1800, 7200))
        self.some(0.5, 3)

    def correct_clocks(self):
        for node in self.nodes:
            if node.clock:
                node.clock.set_ahead(0)

    def kill_standby(self, *_):
        self.kill(self.standby.nodes[0])

    def merge_shards(self, *_):
        """The merged shard is large, so it splits again by itself."""
        node = self.nodes[0]
        shards = assert_eventually(lambda: shard_records(node), "shards", ignore=(KeyError, *TRANSIENT))
        bounds = [s["start"] for s in shards if s["keyspace"] == KEYSPACE and s.get("start", "").startswith("row:")]
        if bounds:
            path = f"/v1/keyspaces/{urllib.parse.quote_plus(KEYSPACE)}/merge"
            # A merge can take long, since it first moves replicas.
            with contextlib.closing(Http(node.http_port, MERGE_SECONDS, node.host, node.login)) as client:
                with contextlib.suppress(TimeoutError):
                    self.say(client.request("POST", path, {"key": self.random.choice(bounds)}).data[:200])

    def wipe(self, victim, *others):
        """Replaces a node, as the recovery page describes it for a lost disk."""
        self.correct_clocks()  # A join token is valid for an hour.
        invitation = assert_eventually(
            lambda: self.site.cli("node", "invite", victim.name), "a join token", ignore=(AssertionError,)
        )
        token = victim.folder / "join.token"
        token.touch(mode=0o600)
        token.write_text(re.search(r"kvjoin-\S+", invitation)[0])
        lost = status(victim)["node_number"]
        victim.kill()
        victim.lose_disk()
        victim.start("--join-token", f"@{token}")
        begin = time.monotonic()

        def is_replaced():
            self.check_alive()
            shards = shard_records(others[0])
            if incomplete := [s for s in shards if lost in s["voters"] or len(s["voters"]) < 3]:
                raise KeyError(incomplete)
            return True

        assert_eventually(is_replaced, f"the replacement of node {lost}", REPLACE_SECONDS, (KeyError, *TRANSIENT))
        self.say(f"{victim.name} is replaced after {time.monotonic() - begin:.1f} s")
