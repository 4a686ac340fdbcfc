"""A link or webhook that cannot work is refused or stops, and its message names the cause."""

import http.server
import threading
import unittest

from harness.feeds import SitesTestCase


class WebServer(http.server.BaseHTTPRequestHandler):
    """Responds with the status that the path begins with."""

    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(int(self.path.split("/")[1]))

    def log_message(self, *_):
        pass


class Refusals(SitesTestCase):
    @classmethod
    def setUpClass(cls):
        cls.eu, cls.us = cls.shared_site("eu", "--feeds-allowed-hosts", "127.0.0.1"), cls.shared_site("us")

    def test_a_link_can_be_created_again_only_with_the_same_definition(self):
        for _ in range(2):
            self.eu.link("a", self.us.url, "push", "a")

        self.assertIn("exists already", self.eu.link("a", self.us.url, "push", "other", 409)["detail"])
        self.eu.put("a1")
        self.assert_converged(self.eu, self.us, "a", "a", {"1": "v"})

    def test_a_cache_cannot_be_linked(self):
        self.eu.cli("keyspace", "create", "cache", "--max-memory", "8MiB", "--eviction", "allkeys-lru")

        self.assertIn("is a cache", self.eu.link("b", self.us.url, "push", "", 400, keyspace="cache")["detail"])

    def test_the_response_of_another_web_server_says_what_to_correct(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), WebServer))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)

        for status, advice in ((404, "must lead to a node's HTTP port"), (413, "let the proxy accept")):
            refusal = self.eu.link("c", f"http://127.0.0.1:{server.server_port}/{status}", "push", "c", 503)
            self.assertIn(advice, refusal["detail"])

    def test_a_webhook_with_element_changes_needs_room_for_an_event(self):
        hook = {"webhook": self.us.url, "prefix": "d", "start": "now", "collections": "changes"}
        self.eu.call("PUT", "/v1/feeds/d", hook | {"secret": "whsec_" + "A" * 32})

        refusal = self.eu.call("POST", "/v1/feeds/d/resume", {"max_body": "1KiB"}, 400)
        self.assertIn("so that an event fits", refusal["detail"])

    def test_a_key_that_is_too_long_for_a_link_stops_it_until_a_rejoin(self):
        key = "e" * 20_000
        self.eu.redis("MSET", key, "long", "e1", "v")
        self.eu.link("e", self.us.url, "both", "e")

        self.eu.await_state("links/e", "retrying", "longer than the 16 KiB")
        self.eu.redis("DEL", key)
        self.eu.cli("link", "rejoin", "e")
        self.assert_converged(self.eu, self.us, "e", "e", {"1": "v"})


if __name__ == "__main__":
    unittest.main()
