"""Readers that follow a feed through one node after another, and keep a copy of its keys."""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import contextlib
import itertools
import threading
import time
import urllib.parse

from harness.chaos.clients import REST_SECONDS
from harness.feed_replica import bytes_of
from harness.feeds import Stream
from harness.server import BROKEN_CONNECTION
from soak_workloads import expect

ACK_SECONDS = 1


class Balances:
    """Like FeedReplica, for the accounts. A message has whole transactions, so they add up to 0 after each."""

    def __init__(self):
        self.keys = {}

    def apply_all(self, events):
        self.keys |= {bytes_of(event, "key"): ("string", bytes_of(event, "value")) for event in events}
        expect(sum(int(value) for _, value in self.keys.values()) == 0, f"the feed has half a transfer: {events}")


class FeedReader:
    """Resumes at its last position, so that it gets each event exactly once."""

    def __init__(self, nodes, name, prefix, replica):
        self.nodes = nodes
        self.name = name
        self.prefix = prefix
        self.replica = replica
        self.position = None
        self.events = 0
        self.lock = threading.Lock()
        self.failure = None
        self.stopping = threading.Event()
        threading.Thread(target=self.run, daemon=True).start()

    def has(self, keys):
        if self.failure:
            raise self.failure
        with self.lock:
            return self.replica.keys == keys

    def run(self):
        try:
            for node in itertools.cycle(self.nodes):
                if self.stopping.wait(REST_SECONDS):
                    return
                with contextlib.suppress(*BROKEN_CONNECTION):
                    self.follow(node)
        except Exception as error:  # The test's own thread reports it.
            self.failure = error

    def follow(self, node):
        query = "?" + urllib.parse.urlencode({"position": self.position}) if self.position else ""
        try:
            stream = Stream(node, f"/v1/feeds/{self.name}/events{query}", node.login.header)
        except StopIteration:
            return
        except AssertionError as refusal:
            expect(refusal.args[0][0] >= 500, f"the feed {self.name} refuses its reader: {refusal}")
            return
        acknowledged = time.monotonic()
        with contextlib.closing(stream):
            for message in stream.messages():
                if message["event"] == "end" or self.stopping.is_set():
                    return
                with self.lock:
                    self.replica.apply_all(message.get("events", ()))
                self.events += len(message.get("events", ()))
                self.position = stream.position
                if time.monotonic() > acknowledged + ACK_SECONDS:
                    acknowledged = time.monotonic()
                    body = {"epoch": stream.ready["epoch"], "position": self.position}
                    node.http("POST", f"/v1/feeds/{self.name}/ack", body)
