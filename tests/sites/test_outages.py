"""Webhooks and links through faults that end only by a timeout."""

import unittest

from harness.feeds import Site, SitesTestCase
from harness.server import ROOT
from harness.webhooks import HANG, SECRET, WebhookTestCase, in_turn


class WebhookOutages(WebhookTestCase):
    def test_a_request_that_hangs_times_out_and_is_repeated(self) -> None:
        receiver = self.receiver()
        receiver.answer = in_turn(HANG)
        self.create("a", receiver.url)

        self.eu.put("a")

        self.expect(receiver, "put a=v")
        self.assertEqual([request.status for request in receiver.requests], [HANG, 200])

    def test_another_node_sends_once_the_leader_is_killed(self) -> None:
        receiver = self.receiver()
        site = Site(*self.cluster(3, "--cores", "1", "--feeds-allowed-hosts", "127.0.0.1"))
        site.call("PUT", "/v1/feeds/a", {"start": "now", "webhook": receiver.url, "secret": SECRET})
        site.pipeline([("INCR", "a")] * 50)
        self.eventually(receiver.accepted)

        site.system_leader().kill()
        site.settle()
        site.pipeline([("INCR", "a")] * 50)

        self.eventually(lambda: "put a=100" in receiver.accepted())
        self.assertEqual(list(dict.fromkeys(receiver.accepted())), [f"put a={number}" for number in range(1, 101)])


class LinkOutages(SitesTestCase):
    def outlast_deletes(self, site: Site, link: str) -> None:
        self.eventually(lambda: site.call("GET", f"/v1/links/{link}")["lag_seconds"] > 15)

    def test_an_edge_that_was_away_for_long_rejoins_and_loses_no_write(self) -> None:
        hub, edge = self.site("hub"), self.site("edge", "--config", str(ROOT / "deploy/edge.yaml"))
        relay = self.relay(hub)
        links = {"config": ("pull", hub), "sales": ("push", edge)}
        for name, (direction, source) in links.items():
            source.redis("MSET", f"{name}/kept", "v", f"{name}/deleted", "v")
            edge.link(name, f"http://{relay.address}", direction, f"{name}/", keep_deletes="10s")
            edge.sync(name)
        relay.cut()
        for name, (_, source) in links.items():
            source.pipeline([("DEL", f"{name}/deleted"), ("SET", f"{name}/new", "v")])
        edge.node.restart_after_kill()
        self.outlast_deletes(edge, "sales")

        relay.heal()

        for name in links:
            self.assert_converged(edge, hub, name, f"{name}/", {"kept": "v", "new": "v"})

    def test_the_middle_of_a_chain_passes_changes_on_and_rejoins_only_on_command(self) -> None:
        eu, us, asia = (self.site(name) for name in ("eu", "us", "asia"))
        relay = self.relay(us)
        eu.link("us", f"http://{relay.address}", "both", "", keep_deletes="10s")
        eu.link("asia", asia.url, "both", "")
        asia.redis("MSET", "kept", "v", "deleted", "v")
        eu.sync("asia")
        self.assert_converged(eu, us, "us", "", {"kept": "v", "deleted": "v"})
        relay.cut()
        asia.put("of-asia")
        us.pipeline([("DEL", "deleted"), ("SET", "of-us", "v")])
        self.outlast_deletes(us, "us@eu")

        relay.heal()

        eu.await_state("links/us", "needs-rejoin")
        eu.cli("link", "rejoin", "us")
        for name, site in (("us", us), ("asia", asia)):
            self.assert_converged(eu, site, name, "", {"kept": "v", "of-asia": "v", "of-us": "v"})


if __name__ == "__main__":
    unittest.main()
