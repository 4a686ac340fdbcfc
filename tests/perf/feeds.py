"""./dev bench feeds: what feeds cost writers, how fast feeds and links catch up, link lag, and edge nodes.

The group `collections` measures what collections cost feeds and links, with a source of three nodes.

Servers and load share this machine, so each figure comes with the CPU time of the servers.
"""

# mypy: allow-untyped-calls, no-warn-return-any
import argparse
import concurrent.futures
import contextlib
import functools
import pathlib
import random
import re
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

import counts
from count_nodes import LockStep, prepare
from harness.cluster import ClusterNode
from harness.feeds import Site, SitesTestCase, Stream
from harness.relay import Relay
from harness.server import BINARY, ROOT
from harness.waiting import wait_until
from peers import tree_cpu_seconds

PIPELINE = 1000
TICK_SECONDS = 0.002
LINKS_OF_AN_EDGE = 100
EDGE = ("--config", str(ROOT / "deploy/edge.yaml"))
JOB_BYTES = 200
JOBS_PUSHED = 50
# A shorter one costs less than the noise of starting a reader.
SHORT_BACKLOG = 10_000
PAGED_HASHES = 200
FIELDS_OF_PAGED_HASH = 30
ROUNDS = 3


def pid_of(node: ClusterNode) -> int:
    assert node.process
    return node.process.pid


def cpu_seconds(site: Site) -> float:
    return sum(tree_cpu_seconds(pid_of(node)) for node in site.nodes)


def memory(site: Site) -> str:
    status = pathlib.Path(f"/proc/{pid_of(site.node)}/status").read_text()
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


def random_text(size: int) -> str:
    """Hex digits compress to about half."""
    return random.randbytes(size // 2).hex()


def fill(site: Site, prefix: str, count: int, value_bytes: int, as_hashes: bool = False) -> None:
    """One write for each key. A hash has one field."""
    command, *field = ("HSET", "field") if as_hashes else ("SET",)
    for first in range(0, count, PIPELINE):
        numbers = range(first, min(first + PIPELINE, count))
        site.pipeline([(command, f"{prefix}{n:08}", *field, random_text(value_bytes)) for n in numbers])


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


def source_of_three(test: SitesTestCase) -> Site:
    source = Site(*test.cluster(3))
    source.call("PUT", "/v1/site/source")
    return source


def await_reply(site: Site, wanted: int, *command: str) -> None:
    with site.node.redis() as client:
        wait_until(lambda: client(*command) == wanted, f"{command} on the copy", 600, poll_seconds=TICK_SECONDS)


def job_bytes(options: argparse.Namespace) -> Iterator[str]:
    """Each job has arrived before the next is pushed, so none share a request. The bytes of both directions count."""
    for direction in ("push", "pull"):
        with sites() as test:
            source, target = source_of_three(test), test.site("target")
            owner, remote = (target, source) if direction == "pull" else (source, target)
            relay = test.relay(remote)
            owner.link("all", f"http://{relay.address}", direction, "")
            length = 0
            for wanted in (10, options.jobs // 100, options.jobs):
                while length < wanted:
                    jobs = [random_text(JOB_BYTES) for _ in range(min(PIPELINE, wanted - length))]
                    length = source.redis("RPUSH", "jobs", *jobs)
                owner.sync("all")
                before = relay.bytes_sent
                for _ in range(JOBS_PUSHED):
                    length = source.redis("RPUSH", "jobs", random_text(JOB_BYTES))
                    await_reply(target, length, "LLEN", "jobs")
                each = (relay.bytes_sent - before) / JOBS_PUSHED
                yield f"{direction}, list of {wanted:,}: {each:,.0f} bytes for a job (target under 4,000)"


def cross_backlog(owner: Site, source: Site, target: Site, write: Callable[[], None]) -> tuple[float, float]:
    """Pauses the link `all` during `write`. Returns: the new keys a second, and the CPU time of both sites.

    The rate counts from the arrival of the first keys, which leaves out the time that the link takes to resume.
    """
    owner.sync("all")
    owner.call("POST", "/v1/links/all/pause")
    old_count = target.redis("DBSIZE")
    write()
    source.redis("SET", last := f"last{random_text(16)}", "")
    with Meter(source, target) as meter, target.node.redis() as client:
        owner.call("POST", "/v1/links/all/resume")
        early: int = wait_until(lambda: client("DBSIZE") - old_count, "the first keys", 600, poll_seconds=TICK_SECONDS)
        with Meter() as rest:
            await_reply(target, 1, "EXISTS", last)
    return (target.redis("DBSIZE") - old_count - early) / rest.wall, sum(meter.cpu)


def small_hashes(options: argparse.Namespace) -> Iterator[str]:
    """Strings and hashes take turns, and the medians count."""
    for direction in ("push", "pull"):
        with sites() as test:
            source, target = source_of_three(test), test.site("target")
            owner, remote = (target, source) if direction == "pull" else (source, target)
            owner.link("all", remote.url, direction, "")
            runs = []
            for turn in range(2 * ROUNDS):
                write = functools.partial(fill, source, f"{turn}:", options.hashes, options.value_bytes, turn % 2 == 1)
                runs.append(cross_backlog(owner, source, target, write))
            strings, hashes = (statistics.median(run[0] for run in runs[first::2]) for first in (0, 1))
            base_cpu, cpu = (statistics.median(run[1] for run in runs[first::2]) for first in (0, 1))
            if not strings or not hashes:
                raise SystemExit("all keys arrived at once; raise --hashes")
            yield (f"{direction}: {strings:,.0f} strings/s, {hashes:,.0f} hashes/s: "
                   f"x{hashes / strings:.2f} (target 0.7); CPU x{cpu / base_cpu:.2f}")  # fmt: skip


def change_hashes(site: Site, count: int) -> None:
    """A pipeline changes each hash once, so no writes merge."""
    for first in range(0, count, PAGED_HASHES):
        keys = range(min(PAGED_HASHES, count - first))
        field = first // PAGED_HASHES % FIELDS_OF_PAGED_HASH
        site.pipeline([("HSET", f"hash{key}", field, random_text(100)) for key in keys])


def backlog_cpu(mode: str, source: Site, target: Site, count: int) -> float:
    """Returns: the servers' CPU time to deliver `count` changes that have waited."""
    if mode == "link":
        return cross_backlog(source, source, target, lambda: change_hashes(source, count))[1]
    source.call("PUT", "/v1/feeds/behind", {"start": "now", "collections": mode})
    change_hashes(source, count)
    source.redis("SET", "the-last-key", "")
    with Meter(source) as meter:
        drain(source, "behind", b"the-last-key")
    source.call("DELETE", "/v1/feeds/behind")
    return meter.cpu[0]


def backlog(options: argparse.Namespace) -> Iterator[str]:
    """Changes of hashes of 3 KB. The cost of starting a reader is measured without changes, and subtracted."""
    for mode in options.modes.split(","):
        with sites() as test:
            source, target = source_of_three(test), test.site("target")
            change_hashes(source, PAGED_HASHES * FIELDS_OF_PAGED_HASH)
            if mode == "link":
                source.link("all", target.url, "push", "")
            start, short = (statistics.median(backlog_cpu(mode, source, target, count) for _ in range(ROUNDS))
                            for count in (0, SHORT_BACKLOG))  # fmt: skip
            near = (short - start) / SHORT_BACKLOG
            far = (backlog_cpu(mode, source, target, options.backlog) - start) / options.backlog
            yield (f"{mode}: an event takes {near * 1e6:.0f} µs of CPU in a backlog of {SHORT_BACKLOG:,}, and "
                   f"{far * 1e6:.0f} µs in one of {options.backlog:,}: x{far / near:.2f} (target 1.5)")  # fmt: skip


def count_writes(program: str, has_feed: bool) -> dict[str, float]:
    """Returns: the instructions that the leader of three nodes executes for each command."""

    def set_up(servers: LockStep) -> bytes:
        node = servers.nodes[0]
        node.call("POST", "/v1/keyspaces", {"name": "other"})
        if has_feed:
            node.call("PUT", "/v1/feeds/other", {"keyspace": "other", "collections": "changes"})
        counts.add_hashes_and_script(servers)
        return counts.add_lists_and_sorted_sets(servers)

    # For some time after a program, a SET also updates the leader's table of pending writes. So the SETs come last,
    # when that table is always in use.
    cases = [counts.Case("HSET", counts.hset), counts.Case("LPUSH and RPOP", counts.lpush_and_rpop)]
    cases.append(counts.Case("SET", counts.put))
    scenario = counts.Scenario(cases, nodes=3, set_up=set_up)
    with tempfile.TemporaryDirectory(prefix="kvstore-counts-") as folder:
        prepare(program, pathlib.Path(folder))
        return dict(counts.run_scenario(scenario, [case.name for case in cases], pathlib.Path(folder), None))


def other_keyspaces(options: argparse.Namespace) -> Iterator[str]:
    """A keyspace beside one with a feed of element changes, against a cluster without feeds."""
    before, now = count_writes(options.before, has_feed=False), count_writes(str(BINARY), has_feed=True)
    for name, count in now.items():
        yield f"{name}: {count:,.0f} instructions, {count / before[name] - 1:+.2%} (target under 1%)"


@contextlib.contextmanager
def sites() -> Iterator[SitesTestCase]:
    test = SitesTestCase()
    test.setUp()
    try:
        yield test
    finally:
        test.doCleanups()


def main() -> None:
    of_collections = (job_bytes, small_hashes, backlog, other_keyspaces)
    in_order = (writers, feed_catch_up, link_catch_up, link_lag, edge_memory, quiet_links, *of_collections)
    parts = {part.__name__: part for part in in_order}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help=f"some of {', '.join(parts)}, or collections for the last four [all]")
    parser.add_argument("--before", default=str(BINARY), metavar="PROGRAM", help="the baseline of `other_keyspaces`")
    parser.add_argument("--modes", default="changes,whole,link", help="readers for `backlog` [changes,whole,link]")
    for name, default, text in (
        ("value-bytes", 100, "size of a value"), ("writes", 800_000, "pipelined writes in a run of `writers`"),
        ("rounds", 9, "rounds of `writers`"), ("changes", 200_000, "keys to catch up on"),
        ("rate", 1000, "writes a second for `link_lag`"), ("seconds", 10, "length of each direction of `link_lag`"),
        ("delay-ms", 40, "one-way delay for `link_lag`"), ("edge-keys", 100_000, "keys for `edge_memory`"),
        ("links", 1000, "links for `quiet_links`"), ("quiet-seconds", 60, "length of `quiet_links`"),
        ("jobs", 100_000, "longest list for `job_bytes`"), ("hashes", 50_000, "keys in a run of `small_hashes`"),
        ("backlog", 100_000, "changes in the long run of `backlog`"),
    ):  # fmt: skip
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{text} [{default}]")
    options = parser.parse_args()
    if "collections" in options.parts:
        options.parts = [name for name in options.parts if name != "collections"]
        options.parts += [part.__name__ for part in of_collections]
    if unknown := set(options.parts) - set(parts):
        parser.error(f"no part is called '{min(unknown)}'; there are {', '.join(parts)}")
    for name in options.parts or parts:
        for line in parts[name](options):
            print(f"{name}: {line}", flush=True)


if __name__ == "__main__":
    main()
