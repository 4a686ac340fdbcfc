"""Two secured clusters of three nodes, 80 ms apart, take writes through a partition.

Each node has a network namespace. The sites reach each other only through a relay, which adds the delay.
KVSTORE_PARTITION_SECONDS sets the length of the partition, and KVSTORE_SEED chooses the writes.
"""

import dataclasses
import itertools
import os
import random
import sys
import time
import unittest

from harness.chaos.network import Network, NoNetwork, run
from harness.chaos.nodes import ChaosNode
from harness.feeds import Site, SitesTestCase
from harness.relay import Relay
from harness.security import PLAIN, grant

PARTITION_SECONDS = int(os.environ.get("KVSTORE_PARTITION_SECONDS", "20"))
ONE_WAY_SECONDS = 0.04
WRITE_PAUSE_SECONDS = 0.05
SHARED_KEYS = min(2 * PARTITION_SECONDS, 400)
PORTS = (7070, 8080, 6379, 9090)
PLACES = {"eu": range(3), "us": range(3, 6)}
RELAY_PLACE = 100
# The partition is longer than the second link remembers deletes, so that one rejoins.
LINKS = {"carts": {}, "visits": {"keep_deletes": "10s"}}


@dataclasses.dataclass
class Writes:
    """What the clients of both sites were told. A value of None is a delete."""

    history: dict[str, list[tuple[str, str | None]]] = dataclasses.field(default_factory=dict)  # site and value
    replaced: set[str] = dataclasses.field(default_factory=set)  # values that a later write has seen
    count: int = 0

    def write(self, name: str, site: Site, key: str, deletes: bool = False) -> None:
        self.count += 1
        value = None if deletes else f"{name}-{self.count}"
        old = site.redis("GETDEL", key) if deletes else site.redis("SET", key, value, "GET")
        if old is not None:
            self.replaced.add(old.decode())
        if old is not None or not deletes:
            self.history.setdefault(key, []).append((name, value))

    def right_values(self, key: str) -> list[str | None]:
        """All nodes have the same clock, so the last write wins."""
        writes = self.history[key]
        name, value = writes[-1]
        # A site that does not own the link forgets its deletes after `keep_deletes`. An older write then survives.
        if key.startswith("visits:") and (name, value) == ("us", None):
            unseen = dict(writes).get("eu")
            return [None, None if unseen in self.replaced else unseen]
        return [value]

    def is_lost(self, name: str, key: str) -> bool:
        """Whether the other site has overwritten the last write of this one without having seen it."""
        writes = self.history[key]
        own = [at for at, (writer, _) in enumerate(writes) if writer == name]
        if not own or own[-1] == len(writes) - 1:
            return False
        value, later = writes[own[-1]][1], [value for _, value in writes[own[-1] + 1:]]
        # A delete that the other site has repeated is not lost.
        return value not in self.replaced and value not in later


class Partition(SitesTestCase):
    maxDiff = None

    def setUp(self) -> None:
        super().setUp()
        try:
            self.network = Network(6)
        except NoNetwork as why:
            self.skipTest(f"no network namespaces: {why}")
        self.addCleanup(self.network.close)
        host = Network.host(RELAY_PLACE)
        run("ip", "addr", "add", f"{host}/24", "dev", "hub")
        for here, there in itertools.product(*PLACES.values()):
            self.network.cut(here, there)
            self.network.cut(there, here)
        self.sites = {name: self.start_site(name, "--http-allowed-hosts", host) for name in PLACES}
        eu, us = self.sites.values()
        relay = Relay(*((node.host, node.http_port) for node in us.nodes), host=host, delay_seconds=ONE_WAY_SECONDS)
        self.addCleanup(relay.close)
        key = us.add_key("eu", *(grant("read link", f"{link}:") for link in LINKS))
        us.settle()
        for link, options in LINKS.items():
            eu.link(link, f"https://{relay.address}", "both", f"{link}:", remote_api_key=key, remote_cacert=us.ca,
                    **options)  # fmt: skip
        self.sync()

    def start_site(self, name: str, *flags: str) -> Site:
        hosts = {f"{name}{place}": place for place in PLACES[name]}
        members = ",".join(f"{node}={Network.host(place)}:{PORTS[0]}" for node, place in hosts.items())
        flags = (*flags, *PLAIN, "--insecure", "--cores", "1", "--initial-cluster", members)
        nodes = [ChaosNode(self.folder, node, Network.host(place), PORTS, self.network.words(place), *flags)
                 for node, place in hosts.items()]  # fmt: skip
        for node in nodes:
            self.addCleanup(node.kill)
            node.spawn()
        site = Site(*(node.wait_ready() for node in nodes))
        site.settle()
        site.secure()
        for node in nodes:
            node.flags.remove("--insecure")
        site.call("PUT", f"/v1/site/{name}")
        return site

    def sync(self) -> None:
        for link in LINKS:
            self.sites["eu"].sync(link)

    def write_everywhere(self, writes: Writes, key: str) -> None:
        for link, (name, site) in itertools.product(LINKS, self.sites.items()):
            writes.write(name, site, f"{link}:{key}")
            time.sleep(0.002)  # duration: stamps count milliseconds

    def write_apart(self, writes: Writes, dice: random.Random, seconds: float) -> None:
        """Both sites write and delete shared keys, and add keys of their own."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for name, site in dice.sample(sorted(self.sites.items()), 2):
                link = dice.choice(sorted(LINKS))
                if dice.random() < 0.3:
                    writes.write(name, site, f"{link}:{name}:{writes.count}")
                else:
                    shared = dice.randrange(SHARED_KEYS)
                    writes.write(name, site, f"{link}:shared:{shared}", deletes=dice.random() < 0.25)
                time.sleep(WRITE_PAUSE_SECONDS)  # duration: it sets the rate of writes

    def test_sites_converge_and_each_lists_its_lost_writes(self) -> None:
        seed = int(os.environ.get("KVSTORE_SEED", time.time_ns() % 1_000_000))
        print(f"KVSTORE_SEED={seed}", file=sys.stderr)
        dice, writes = random.Random(seed), Writes()
        eu, us = self.sites.values()
        for link, number in itertools.product(LINKS, range(SHARED_KEYS // 2)):
            writes.write("eu", eu, f"{link}:shared:{number}")
        # The delay alone makes most of these writes concurrent.
        for number in range(20):
            self.write_everywhere(writes, f"before:{number}")
        self.sync()

        for place in itertools.chain(*PLACES.values()):
            self.network.cut(place, RELAY_PLACE)
        self.write_apart(writes, dice, PARTITION_SECONDS / 2)
        for site in (eu, us):
            site.system_leader().restart_after_kill()
            site.settle()
        self.write_apart(writes, dice, PARTITION_SECONDS / 2)
        self.assertEqual((eu.values("carts:us:"), us.values("carts:eu:")), ({}, {}))
        cut_off = eu.await_state("links/carts", "retrying")
        self.assertGreater(cut_off["lag_seconds"], PARTITION_SECONDS / 2)
        for place in itertools.chain(*PLACES.values()):
            self.network.join(place, RELAY_PLACE)
        healed = time.monotonic()
        for number in range(20):
            self.write_everywhere(writes, f"after:{number}")
        self.sync()
        seconds = time.monotonic() - healed

        final = eu.values()
        self.assertEqual(us.values(), final)
        for link in LINKS:
            self.assertEqual(eu.differences(link), {})
        self.assertLessEqual(final.keys(), writes.history.keys())
        wrong = [key for key in writes.history if final.get(key) not in writes.right_values(key)]
        self.assertEqual([(key, final.get(key), writes.history[key]) for key in wrong], [])
        carts = {key: history for key, history in writes.history.items() if key.startswith("carts:")}
        lost = {name: {key for key in carts if writes.is_lost(name, key)} for name in self.sites}
        for name, link in (("eu", "carts"), ("us", "carts@eu")):
            conflicts = self.sites[name].conflicts(link)
            listed = {key for key, each in conflicts.items() if each["winner"] == "remote"}
            self.assertTrue(lost[name])
            self.assertEqual({key: carts[key] for key in lost[name] - listed}, {}, f"not listed in {name}")
            self.assertEqual([key for key in conflicts if len(dict(carts[key])) < 2], [])
        print(f"{writes.count} writes, {len(final)} keys, equal {seconds:.1f} s after a partition of "
              f"{PARTITION_SECONDS} s; lost and listed: {len(lost['eu'])} in eu, {len(lost['us'])} in us",
              file=sys.stderr)  # fmt: skip


if __name__ == "__main__":
    unittest.main()
