"""The course of a soak, and its checks. docs/internals/testing.md describes them."""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import hashlib
import time

import soak_resources
from harness import grpc_client, released
from harness.chaos.case import HEAL_SECONDS
from harness.chaos.clients import History, HttpClient, RespClient, running
from harness.chaos.etcd_client import EtcdClient, EtcdWatcher
from harness.chaos.grpc_client import GrpcClient
from harness.cluster import TRANSIENT, shard_records, status
from harness.feed_replica import FeedReplica, stored_keys
from harness.feeds import Site
from harness.waiting import assert_eventually
from soak_cluster import LINKS, NODES, SoakClusterCase
from soak_faults import SoakFaults
from soak_feeds import Balances, FeedReader
from soak_workloads import (
    DATABASE, KEYSPACE, NOT_SERVED, Collections, GrpcTransfers, HttpTransfers, Jobs, Orders, RedisTransfers, Rows,
    Standby,
)  # fmt: skip

ROWS = 60_000
# Each round has its own histories, so that they stay small enough to check.
ROUND_SECONDS = 300
# A shorter run has not yet filled the periods of history, backups and deletes.
LEVELLED_SECONDS = 3600
CATCH_UP_SECONDS = 180
PAUSE_SECONDS = 0.03


class WithLogin:
    """A node as the clients of another user see it."""

    def __init__(self, node, login):
        self.node = node
        self.login = login

    def __getattr__(self, name):
        return getattr(self.node, name)


class SoakCase(SoakClusterCase):
    sabotage = None

    def say(self, text):
        super().say(text)
        print(f"soak: {time.monotonic() - self.begin:5.0f} s: {text}", flush=True)

    def storm_or_fail(self, seconds, seed):
        self.seed = seed
        self.say(f"seed {seed}")
        self.prepare()
        self.round(self.upgrade)
        self.follow("collections", Collections.PREFIX, FeedReplica(), "--collections", "changes")
        self.applications += [
            Collections(self.errors, self.user_nodes, 0, seed), Standby(self.errors, self.standby.nodes, 0, seed),
        ]  # fmt: skip
        self.faults = SoakFaults(self.site, self.standby, self.network, None, seed, self.say, self.missing)
        self.samples = []
        rounds = max(1, round(seconds / ROUND_SECONDS))
        for number in range(rounds):
            if number == max(1, rounds // 4):
                self.faults.spare(self.site.nodes[0])
            self.round(lambda history: self.inject_faults(history, seconds / rounds))
        self.say(f"faults and their longest stalls: {self.faults.summary()}")
        if self.sabotage:
            getattr(self, f"sabotage_{self.sabotage}")()
        self.check_old_rounds()
        self.check_copies()
        self.check_resources(seconds)

    def prepare(self):
        grpc_client.load()  # Once, before the threads need it.
        self.start_sites()
        for what, why in sorted(self.missing.items()):
            self.say(f"no {what}: {why}")
        self.create_keyspaces()
        login = self.add_user("application", "default", KEYSPACE, "etcd")
        self.user_nodes = nodes = [WithLogin(node, login) for node in self.site.nodes]
        self.errors = self.new_history("applications")
        self.histories, self.readers = [], []
        self.applications = [
            Rows(self.errors, nodes, 0, self.seed, count=ROWS),
            *(kind(self.errors, nodes, at % NODES, self.seed)
              for at, kind in enumerate((RedisTransfers, HttpTransfers, GrpcTransfers, Jobs, Orders), 1)),
        ]  # fmt: skip
        for application in self.applications:
            self.perform(application, application.fill())
        self.start_copies()
        self.follow("bank", "bank:", Balances(), "--start", "now")
        self.watcher = self.enterContext(EtcdWatcher(nodes))
        self.say("release 0.3.0 has the data")

    def new_history(self, name):
        history = History(self.folder / f"{name}.ndjson")
        history.begin = self.begin  # Keys are named after the time since then, so each round has new ones.
        self.addCleanup(history.close)
        return history

    def follow(self, name, prefix, replica, *flags):
        self.site.cli("feed", "create", name, "--keyspace", KEYSPACE, "--prefix", prefix, *flags)
        self.readers.append(FeedReader(self.site.nodes, name, prefix, replica))
        self.addCleanup(self.readers[-1].stopping.set)

    def perform(self, application, actions):
        for action in actions:
            assert_eventually(lambda action=action: application.attempt(action), "a response", ignore=NOT_SERVED)
        application.disconnect()

    # ---- a round ----

    def round(self, disturb):
        number = len(self.histories) // 2
        keys, etcd = self.new_history(f"round-{number}"), self.new_history(f"round-{number}-etcd")
        self.wait_for_new_keys(keys)
        clients = [RespClient(keys, self.user_nodes, at, self.seed, stays=True) for at in range(NODES)]
        clients += [kind(keys, self.user_nodes, at, self.seed) for kind in (HttpClient, GrpcClient) for at in (0, 3)]
        clients += [EtcdClient(etcd, self.user_nodes, at, self.seed) for at in (1, 2, 4)]
        for client in clients:
            client.pause_seconds = PAUSE_SECONDS
        self.clients = clients + self.applications
        for application in self.applications:
            application.stopping.clear()
            application.steps = 0
        keys.others = [etcd]
        with running(self.clients):
            disturb(keys)
        self.check_clients()
        self.assertFalse([client.id for client in self.clients if client.thread.is_alive()], "clients still wait")
        self.check_round(keys, etcd)
        steps = {type(each).__name__: each.steps for each in self.applications}
        self.say(f"round {number} holds: {dict(keys.outcomes)}, etcd {dict(etcd.outcomes)}, {steps}")

    def wait_for_new_keys(self, history):
        generation = history.generation()
        self.reach(lambda: history.generation() > generation, "keys that no earlier round has used")

    def inject_faults(self, history, seconds):
        self.faults.history = history
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            # Splits, backups and links need calm periods to finish.
            self.faults.some(1, 10)
            self.samples.append(soak_resources.sample(self.site.nodes[0], self.nodes, self.repository))
            self.faults.one()
            self.check_clients()
        with history.fault("correct the clocks"):
            self.faults.correct_clocks()

    def check_clients(self):
        self.assertEqual([c.failure for c in (*self.clients, *self.readers, self.watcher) if c.failure], [])

    def check_round(self, keys, etcd):
        self.wait_until_served(self.site.nodes)
        self.assertEqual([type(each).__name__ for each in self.applications if not each.steps], [], "never served")
        for history, kind in ((keys, RespClient), (etcd, EtcdClient)):
            finals = self.read_and_check(history, kind)
            self.histories.append((history, kind))
            for why, count in history.refusals.most_common(6):
                self.say(f"refused {count} times: {why}")
        self.eventually(lambda: self.watcher.has_seen(finals), HEAL_SECONDS)
        for why, count in self.errors.refusals.most_common(12):
            self.say(f"refused {count} times: {why}")
        self.errors.refusals.clear()
        self.check_applications()
        self.check_replicas()
        for link in LINKS:
            self.site.cli("link", "wait", link, "--timeout", "140s")
        self.wait_archived()
        self.say(soak_resources.sample(self.site.nodes[0], self.nodes, self.repository))

    def read_and_check(self, history, kind):
        """Adds a read of every key to the history, and checks it. Returns: the values."""
        reader = kind(history, self.user_nodes, 0)
        for key in sorted(history.keys):
            self.eventually(lambda key=key: reader.do("read", key), HEAL_SECONDS)
        reader.disconnect()
        history.file.flush()
        self.check_counters(history, reader.last_seen)
        self.check_history(history)
        return reader.last_seen

    def check_applications(self):
        for application in self.applications:
            self.perform(application, application.check_all())
        for reader in self.readers:
            self.eventually(lambda reader=reader: reader.has(self.stored(reader.prefix)), CATCH_UP_SECONDS)

    def stored(self, prefix):
        return stored_keys(lambda target: self.retry(lambda: self.site.call("GET", target), target), prefix, KEYSPACE)

    def check_replicas(self):
        """The voters of each shard reach one position in the log, and have equal data there."""
        agreed = set()

        def all_agree():
            replicas = {(seen["node_number"], replica["shard"]): (replica["applied_index"], replica["digest"])
                        for seen in map(status, self.site.nodes) for replica in seen["shards"]}  # fmt: skip
            shards = [shard for shard in shard_records(self.site.node) if shard["keyspace"] != "system"]
            for shard in shards:
                states = {replicas[voter, shard["id"]] for voter in shard["voters"]}
                self.assertEqual(len(states), len(dict(states)), f"the replicas of {shard} differ: {states}")
                agreed.update([shard["id"]] if len(states) == 1 else [])
            if behind := [shard for shard in shards if shard["id"] not in agreed]:
                raise KeyError(behind)
            return len(shards)

        count = assert_eventually(all_agree, "equal replicas", CATCH_UP_SECONDS, (KeyError, *TRANSIENT))
        self.say(f"the replicas of {count} shards agree")

    def wait_archived(self):
        now_ms = time.time() * 1000

        def is_archived():
            backup = self.site.call("GET", "/v1/admin/backup")
            self.assertTrue(now_ms < backup.get("archived_ms", 0) < time.time() * 1000, backup)

        self.retry(is_archived, "the archive to catch up", CATCH_UP_SECONDS)

    # ---- the end ----

    def sabotage_write(self):
        """Loses one acknowledged write."""
        self.site.pipeline([("SELECT", DATABASE), ("DEL", Rows.key(ROWS // 2))])

    def sabotage_standby(self):
        """Changes the standby's copy of one row."""
        self.site.cli("link", "drop", "applications")
        damage = [("SELECT", DATABASE), ("APPEND", Rows.key(ROWS // 2), "x")]
        self.eventually(lambda: self.standby.pipeline(damage))

    def check_old_rounds(self):
        self.check_applications()
        for history, kind in self.histories[:-2]:
            self.read_and_check(history, kind)
        self.say("the keys of all rounds hold")

    def check_copies(self):
        """Restores the archive into a new cluster, and compares that and the standby with the source."""
        self.eventually(lambda: not self.stored("session:"), CATCH_UP_SECONDS)
        self.wait_archived()
        node = self.new_node("restored", NODES)
        self.addCleanup(node.kill)
        restored = Site(node.start())
        restored.settle()
        self.say(restored.cli("backup", "restore", "--from", self.repository, "--key", self.backup_key))
        for keyspace in (*LINKS.values(), "etcd"):
            source = contents(self.site, keyspace)
            copies = {"restore": restored} | ({"standby": self.standby} if keyspace in LINKS.values() else {})
            for name, copy in copies.items():
                different = sorted({key for key, _ in source ^ contents(copy, keyspace)})
                self.assertFalse(different, f"the {name} differs in {keyspace}")
            self.say(f"{keyspace}: the {len(source)} keys are equal in the {' and the '.join(copies)}")

    def check_resources(self, seconds):
        if len(self.samples) >= 4:
            self.say(f"medians of the four quarters: {soak_resources.medians_by_quarter(self.samples)}")
        if seconds >= LEVELLED_SECONDS:
            self.assertEqual(soak_resources.still_growing(self.samples), {})
        else:
            self.say(f"growth is judged only in runs of {LEVELLED_SECONDS // 60} minutes or more")


def contents(site, keyspace):
    """Pairs of a key and the hash of all that it holds."""
    records = released.records(site.cli("export", "--keyspace", keyspace))
    return {(key, hashlib.sha256(repr(record).encode()).digest()) for key, record in records.items()}
