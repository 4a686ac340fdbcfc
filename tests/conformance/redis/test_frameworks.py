"""The recipes of examples/redis-frameworks while leaders are killed. `./dev ci redis` installs and runs them.

    KVSTORE_KILLS=N    leaders that each test kills (2 by default)
    KVSTORE_LONG=1     also on redis-server, which shows whether a failure is the fault of a recipe

Producers use the first node and workers the second. Only the third is killed: no client can know what became of a
command on a connection that broke.
"""

import contextlib
import http.client
import os
import unittest

from harness.cluster import free_ports, shard_records, wait_settled
from harness.redis_frameworks import PAGE, QUEUES, SPRING_SESSION, WAIT_SECONDS, Programs, RunningQueue
from harness.redis_peer import RedisServer
from harness.redis_scripts import ProgramTestCase
from harness.server import Redis

KILLS = int(os.environ.get("KVSTORE_KILLS", "2"))
JOBS_PER_KILL = 60
UNFINISHED_JOBS_MAX = 16
VISITS_PER_KILL = 20
KEYSPACE = "redis/1"


def url(port):
    return f"redis://127.0.0.1:{port}/1"


class Recipes:
    """The tests. Their split keys put the keys that a framework uses together into different shards."""

    def test_celery(self):
        self.check_queue("Celery", ["celery\x06", "unacked", "unacked_"], "KEYS celery-task-meta-*")

    def test_rq(self):
        self.check_queue("RQ", ["rq:j", "rq:queue:mail:", "rq:w"], "ZCARD rq:finished:mail")

    def test_bullmq(self):
        self.check_queue("BullMQ", ["bull:mail:a", "bull:mail:i", "bull:mail:n"], "ZCARD bull:mail:completed")

    def test_sidekiq(self):
        self.check_queue("Sidekiq", ["q", "queues", "s"], "GET stat:processed")

    def test_redisson(self):
        self.check_queue("Redisson", ["m", "r", "t"], "HGET totals sent")

    def check_queue(self, name, split_keys, count_finished):
        """`count_finished` is the command that reads the framework's own record of finished jobs."""
        producer_port, worker_port = self.start_store(split_keys)
        queue = self.enterContext(RunningQueue(QUEUES[name], url(worker_port), [url(producer_port)]))
        for kill in range(KILLS):
            self.prepare_kill(kill)
            for index in queue.submit(JOBS_PER_KILL, UNFINISHED_JOBS_MAX):
                if index == JOBS_PER_KILL // 2:
                    self.kill_leader()

        redis = self.connect(producer_port)

        def finished():
            reply = redis(*count_finished.split())
            return len(reply) if isinstance(reply, list) else int(reply or 0)

        self.assertEqual(sorted(map(int, queue.reports["sent"])), list(range(queue.count)))
        self.eventually(lambda: finished() >= queue.count)

    def test_spring_session(self):
        other_port, port = self.start_store(["spring:session:s", "spring:session:sessions:8"])
        [http_port] = free_ports(1)
        programs = self.enterContext(Programs())
        programs.start(SPRING_SESSION, url(port), PORT=str(http_port))
        programs.read_until(lambda: any("Started Visits" in line for line in programs.other_lines), "the start")
        browser = self.enterContext(contextlib.closing(Browser(http_port)))
        self.assertEqual(browser.post("/visit"), "1")

        visits, uncertain = 1, 0
        for kill in range(KILLS):
            self.prepare_kill(kill)
            session = browser.post("/login")
            replies = [browser.post("/visit") for _ in range(VISITS_PER_KILL // 2)]
            self.assertNotIn(None, replies)
            replies.append(browser.post("/visit", meanwhile=self.kill_leader))
            replies += [browser.post("/visit") for _ in range(VISITS_PER_KILL // 2)]
            # EXPIRE and APPEND are not retried after a leader change. The visit that fails may or may not count.
            self.assertLessEqual(replies.count(None), 1, replies)
            for reply in replies:
                if reply is None:
                    uncertain = 1
                else:
                    self.assertIn(int(reply) - visits, (1, 1 + uncertain), replies)
                    visits, uncertain = int(reply), 0

        self.assertEqual(self.connect(other_port)("PEXPIRE", f"spring:session:sessions:expires:{session}", 1), 1)
        programs.read_until(lambda: session in programs.reports["ended"], "the event of the expired session")

    def connect(self, port):
        redis = self.enterContext(Redis(port))
        redis("SELECT", 1)
        return redis


class Browser(http.client.HTTPConnection):
    def __init__(self, port):
        super().__init__("127.0.0.1", port, timeout=WAIT_SECONDS)
        self.cookie = ""

    def post(self, path, meanwhile=None):
        """Returns: the body, or None after an error."""
        self.request("POST", path, headers={"Cookie": self.cookie})
        if meanwhile:
            meanwhile()
        response = self.getresponse()
        body = response.read().decode()
        self.cookie = response.getheader("Set-Cookie", self.cookie).partition(";")[0]
        return body if response.status == 200 else None


class OneShard(Recipes, ProgramTestCase):
    def start_store(self, split_keys):
        """Returns: the ports of the two nodes that are never killed."""
        return self.start_cluster({})

    def start_cluster(self, settings):
        self.nodes = self.cluster(3)
        created = self.nodes[0].http("POST", "/v1/keyspaces", {"name": KEYSPACE, **settings})
        self.assertEqual(created.status, 201, created.data)
        return [node.resp_port for node in self.nodes[:2]]

    def prepare_kill(self, kill):
        """With several shards, the third node leads half of them, and the other half next time."""
        first, _, third = self.nodes
        if not third.is_running():
            third.start()
        wait_settled(*self.nodes)
        shards = [shard["id"] for shard in shard_records(first) if shard["keyspace"] == KEYSPACE]
        for index, shard in enumerate(shards):
            self.move_leader(shard, third if len(shards) == 1 or index % 2 == kill % 2 else first)
        wait_settled(*self.nodes)

    def kill_leader(self):
        self.nodes[2].kill()


class SeveralShards(OneShard):
    def start_store(self, split_keys):
        return self.start_cluster({"split_at": split_keys})


class ThePage(unittest.TestCase):
    def test_it_shows_the_commands_that_the_tests_run(self):
        lines = PAGE.read_text().splitlines()
        for queue in QUEUES.values():
            self.assertIn(queue.worker, lines)
            self.assertIn(f"seq 10 | {queue.producer}", lines)
        self.assertIn(SPRING_SESSION, lines)


if os.environ.get("KVSTORE_LONG"):

    class OnRedis(Recipes, ProgramTestCase):
        def start_store(self, split_keys):
            server = RedisServer(self, self.folder)
            server.start()
            self.reach(lambda: self.connect(server.port), "redis-server")
            return server.port, server.port

        def prepare_kill(self, kill):
            pass

        def kill_leader(self):
            pass


if __name__ == "__main__":
    unittest.main()
