"""./dev bench feeds: what feeds cost writers, how fast feeds and links catch up, link lag, and edge nodes.

Servers and load share this machine, so each figure comes with the CPU time of the servers.
"""

# mypy: allow-untyped-calls, no-warn-return-any
import argparse
import concurrent.futures
import contextlib
import pathlib
import random
import re
import statistics
import subprocess
import time
from collections.abc import Iterator

from harness.feeds import Site, SitesTestCase, Stream
from harness.relay import Relay
from harness.server import ROOT
from harness.waiting import wait_until

PIPELINE = 1000
TICK_SECONDS = 0.002
LINKS_OF_AN_EDGE = 100
EDGE = ("--config", str(ROOT / "deploy/edge.yaml"))


def proc_folder(site: Site) -> pathlib.Path:
    assert site.node.process
    return pathlib.Path(f"/proc/{site.node.process.pid}")


def cpu_seconds(site: Site) -> float:
    tasks = proc_folder(site).glob("task/*/schedstat")
    return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9


def memory(site: Site) -> str:
    status = (proc_folder(site) / "status").read_text()
    now, peak = (int(re.findall(rf"{name}:\s+(\d+)", status)[0]) * 1024 / 1e6 for name in ("VmRSS", "VmHWM"))
    return f"{now:.0f} MB, at most {peak:.0f} MB"


class Meter:
    """The wall time and the servers' CPU time of a `with` block."""

    def __init__(self, *sites: Site) -> None:
        self.sites = sites

    def __enter__(self) -> "Meter":
        self.cpu, self.wall = [cpu_seconds(site) for site in self.sites], time.monotonic()
        return self

    def __exit__(self, *_: object) -> None:
        self.wall = time.monotonic() - self.wall
        self.cpu = [cpu_seconds(site) - before for site, before in zip(self.sites, self.cpu)]

    def __str__(self) -> str:
        used = ", ".join(f"{site.node.name} {seconds:.2f} s" for site, seconds in zip(self.sites, self.cpu))
        return f"wall {self.wall:.2f} s; CPU {used}"


def fill(site: Site, prefix: str, count: int, value_bytes: int) -> None:
    """One write for each key. Hex digits compress to about half."""
    for first in range(0, count, PIPELINE):
        numbers = range(first, min(first + PIPELINE, count))
        site.pipeline([("SET", f"{prefix}{n:08}", random.randbytes(value_bytes // 2).hex()) for n in numbers])


@contextlib.contextmanager
def feed_being_read(site: Site, count: int) -> Iterator[None]:
    """The reader does not parse, since it shares the cores. At the end, it waits until `count` events were sent."""
    site.call("PUT", "/v1/feeds/read", {"start": "now"})
    epoch = site.call("GET", "/v1/feeds/read")["epoch"]
    command = ["curl", "--silent", "--noproxy", "*", f"{site.url}/v1/feeds/read/events"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as reader:
        try:
            wait_until(lambda: site.call("GET", "/v1/feeds/read")["epoch"] > epoch, "the reader")
            yield
            wait_until(lambda: (site.metric('kvstore_feed_events_total{feed="read"}') or 0) >= count, "all events", 600)
        finally:
            reader.kill()


def write_once(has_feed: bool, pipeline: int, writes: int, value_bytes: int) -> tuple[float, float]:
    """On a new server. Returns: the writers' wall time, and the server's CPU time until the feed has caught up."""
    with sites() as test, contextlib.ExitStack() as stack:
        site = test.site("writers")
        if has_feed:
            stack.enter_context(feed_being_read(site, writes))
        load = f"-p {site.node.resp_port} -t set -n {writes} -r 100000 -d {value_bytes} -c 50 -P {pipeline} -q"
        with Meter(site) as whole:
            with Meter() as writing:
                subprocess.run(["redis-benchmark", *load.split()], capture_output=True, check=True)
            stack.close()
    return writing.wall, whole.cpu[0]


def writers(options: argparse.Namespace) -> Iterator[str]:
    """Runs with and without a feed take turns, and the medians count."""
    for pipeline, writes in ((1, options.writes // 8), (16, options.writes)):
        runs = [write_once(turn % 2 == 1, pipeline, writes, options.value_bytes) for turn in range(2 * options.rounds)]
        base_wall, wall = (statistics.median(run[0] for run in runs[first::2]) for first in (0, 1))
        base_cpu, cpu = (statistics.median(run[1] for run in runs[first::2]) for first in (0, 1))
        yield (f"pipeline {pipeline}: {writes / base_wall:,.0f} writes/s without a feed; with one that is read, "
               f"throughput x{base_wall / wall:.2f} (target 0.9), CPU x{cpu / base_cpu:.2f}")  # fmt: skip


def drain(site: Site, feed: str, last: bytes) -> None:
    """Reads without parsing, so that the server sets the pace."""
    with contextlib.closing(Stream(site.node, f"/v1/feeds/{feed}/events", {})) as stream:
        text = b""
        while last not in text:
            piece = stream.response.read1(1 << 20)
            assert piece, text
            text = text[-len(last):] + piece


def feed_catch_up(options: argparse.Namespace) -> Iterator[str]:
    with sites() as test:
        site = test.site("source")
        site.call("PUT", "/v1/feeds/changes", {"start": "now"})
        fill(site, "key", options.changes, options.value_bytes)
        site.call("PUT", "/v1/feeds/copy", {})
        for feed in ("changes", "copy"):
            with Meter(site) as meter:
                drain(site, feed, b"key%08d" % (options.changes - 1))
            yield f"{feed}: {options.changes / meter.wall:,.0f} events/s (target 100,000); {meter}"


def link_catch_up(options: argparse.Namespace) -> Iterator[str]:
    """Without a delay. The time ends when the target has the last key."""
    for direction in ("pull", "push", "both"):
        with sites() as test:
            source, target = test.site("source"), test.site("target")
            owner, remote = (target, source) if direction == "pull" else (source, target)
            for phase in ("copy", "changes"):
                fill(source, phase, options.changes, options.value_bytes)
                last = f"{phase}{options.changes - 1:08}"
                with Meter(source, target) as meter:
                    if phase == "copy":
                        owner.link("all", remote.url, direction, "")
                    else:
                        owner.call("POST", "/v1/links/all/resume")
                    wait_until(lambda: target.redis("EXISTS", last), "the last key", 600)
                owner.sync("all")
                owner.call("POST", "/v1/links/all/pause")
                yield f"{direction}, {phase}: {options.changes / meter.wall:,.0f} keys/s (target 50,000); {meter}"


def write_steadily(site: Site, prefix: str, options: argparse.Namespace) -> None:
    """Each value starts with the time at which its write was due, so a stall counts as lag."""
    begin, sent, total = time.monotonic(), 0, options.rate * options.seconds
    with site.node.redis() as client:
        while sent < total:
            time.sleep(TICK_SECONDS)
            due = range(sent, min(total, int((time.monotonic() - begin) * options.rate)))
            client.pipeline([("SET", f"{prefix}{n}", str(begin + n / options.rate).ljust(options.value_bytes))
                             for n in due])  # fmt: skip
            sent += len(due)


def link_lag(options: argparse.Namespace) -> Iterator[str]:
    """From a write to its event in a watch on the other site, over one two-way link."""
    with sites() as test, concurrent.futures.ThreadPoolExecutor() as pool:
        owner, remote = test.site("owner"), test.site("remote")
        relay = Relay(remote.address, delay_seconds=options.delay_ms / 1000)
        test.addCleanup(relay.close)
        owner.link("all", f"http://{relay.address}", "both", "")
        for source, target in ((owner, remote), (remote, owner)):
            owner.sync("all")
            watch, lags = test.stream(target, f"/v1/watch/{source.node.name}"), list[float]()
            with Meter(source, target) as meter:
                writing = pool.submit(write_steadily, source, source.node.name, options)
                while len(lags) < options.rate * options.seconds:
                    events, now = watch.batch(), time.monotonic()
                    lags += [(now - float(event["value"])) * 1000 for event in events]
                writing.result()
            cuts = statistics.quantiles(lags, n=100)
            yield (f"{source.node.name} to {target.node.name}: p50 {cuts[49]:.0f} ms, p99 {cuts[98]:.0f} ms "
                   f"(target {options.delay_ms + 50}); {meter}")  # fmt: skip


def edge_memory(options: argparse.Namespace) -> Iterator[str]:
    """With deploy/edge.yaml."""
    for direction in ("pull", "push"):
        with sites() as test:
            hub, edge = test.site("hub"), test.site("edge", *EDGE)
            with Meter(edge) as meter:
                fill(hub if direction == "pull" else edge, "key", options.edge_keys, options.value_bytes)
                edge.link("all", hub.url, direction, "")
                edge.sync("all")
            yield f"{direction} of {options.edge_keys:,} keys: {memory(edge)} (target 128 MB); {meter}"


def quiet_links(options: argparse.Namespace) -> Iterator[str]:
    """Half of the links pull and half push. An owner calls once a minute, so a shorter time may miss those calls."""
    with sites() as test:
        hub = test.site("hub")
        with Meter(hub) as creating:
            for first in range(0, options.links, LINKS_OF_AN_EDGE):
                edge = test.site(f"edge{first}", *EDGE)
                for number in range(first, min(first + LINKS_OF_AN_EDGE, options.links)):
                    edge.link(f"link{number}", hub.url, ("pull", "push")[number % 2], f"{number}/")
                wait_until(lambda: {link["state"] for link in edge.call("GET", "/v1/links")["links"]} == {"active"},
                           "active links", 600)  # fmt: skip
        yield f"creating {options.links:,} links: {creating}"
        wait_until(lambda: all(link["last_contact_seconds"] > 2 for link in hub.call("GET", "/v1/links")["links"]),
                   "the new links to have stored their positions", 600)  # fmt: skip
        with Meter(hub) as meter:
            time.sleep(options.quiet_seconds)
        yield f"{meter.cpu[0] / meter.wall:.1%} of a core (target 5% for 1,000); {meter}; memory {memory(hub)}"


@contextlib.contextmanager
def sites() -> Iterator[SitesTestCase]:
    test = SitesTestCase()
    test.setUp()
    try:
        yield test
    finally:
        test.doCleanups()


def main() -> None:
    in_order = (writers, feed_catch_up, link_catch_up, link_lag, edge_memory, quiet_links)
    parts = {part.__name__: part for part in in_order}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help=f"some of {', '.join(parts)} [all]")
    for name, default, text in (
        ("value-bytes", 100, "size of a value"), ("writes", 800_000, "pipelined writes in a run of `writers`"),
        ("rounds", 9, "rounds of `writers`"), ("changes", 200_000, "keys to catch up on"),
        ("rate", 1000, "writes a second for `link_lag`"), ("seconds", 10, "length of each direction of `link_lag`"),
        ("delay-ms", 40, "one-way delay for `link_lag`"), ("edge-keys", 100_000, "keys for `edge_memory`"),
        ("links", 1000, "links for `quiet_links`"), ("quiet-seconds", 60, "length of `quiet_links`"),
    ):  # fmt: skip
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} [{default}]")
    options = parser.parse_args()
    if unknown := set(options.parts) - set(parts):
        parser.error(f"no part is called '{min(unknown)}'; there are {', '.join(parts)}")
    for name in options.parts or parts:
        for line in parts[name](options):
            print(f"{name}: {line}", flush=True)


if __name__ == "__main__":
    main()
