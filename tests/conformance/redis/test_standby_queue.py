"""BullMQ fails over to the copy of a one-way link, after its site is killed under load. `./dev ci redis` runs it.

BullMQ numbers a job in the script that adds it. So the jobs that have arrived are those up to the copy's counter.
"""

import unittest

from harness.feeds import Site, SitesTestCase
from harness.redis_frameworks import INSTALLED, Programs
from harness.waiting import assert_eventually, wait_until

PROGRAM = f"node {INSTALLED}/js/standby_jobs.mjs"
PREFIX = "bull:mail:"
LISTS = ("wait", "active")
SORTED_SETS = ("prioritized", "delayed", "failed", "completed")
COMPLETED_BEFORE_KILL = 1000
AUTO = ("--default-split", "auto")


def url_of(site):
    return f"redis://127.0.0.1:{site.node.resp_port}"


class StandbyQueue(SitesTestCase):
    def test_one_shard_over_a_push_link(self):
        self.check("push", source_bounds=(), standby_bounds=())

    def test_several_shards_with_other_bounds_over_a_pull_link(self):
        self.check("pull", source_bounds=("5", "b", "j"), standby_bounds=("2", "d", "w"))

    def check(self, direction, source_bounds, standby_bounds):
        source, standby = Site(*self.cluster(3, *AUTO)), self.site("standby", *AUTO)
        source.call("PUT", "/v1/site/source")
        for site, bounds in ((source, source_bounds), (standby, standby_bounds)):
            for bound in bounds:
                site.cli("shard", "split", PREFIX + bound)
        owner, remote = (source, standby) if direction == "push" else (standby, source)
        owner.link("jobs", remote.url, direction, PREFIX)
        owner.sync("jobs")

        with Programs() as load:
            load.start(f"{PROGRAM} load", url_of(source))
            wait_until(lambda: len(self.read_jobs(standby)["completed"]) >= COMPLETED_BEFORE_KILL, "jobs to cross", 240)
            for node in source.nodes:
                node.kill()
        standby.cli("link", "drop", "jobs" if owner is standby else "jobs@source")

        arrived = self.read_jobs(standby)
        unfinished = sorted(job for state, jobs in arrived.items() if state != "completed" for job in jobs)
        self.assertTrue(unfinished)
        workers = self.enterContext(Programs())
        for _ in range(2):
            workers.start(f"{PROGRAM} finish", url_of(standby))
        workers.read_until(lambda: len(workers.reports["sent"]) >= len(unfinished), "the jobs that had arrived")
        everything = sorted(arrived["completed"] + unfinished)
        assert_eventually(lambda: sorted(self.read_jobs(standby)["completed"]) == everything, "all jobs to complete")
        self.assertEqual(sorted(map(int, workers.reports["sent"])), unfinished)
        self.assertEqual(workers.other_lines, [])
        data = standby.pipeline([("HGET", f"{PREFIX}{job}", "data") for job in everything])
        self.assertEqual(set(data), {b'{"text":"%b"}' % (b"x" * 200)})

    def read_jobs(self, site):
        """Checks in one atomic read that each job has exactly one state. Returns: the jobs by state."""
        reads = [("LRANGE" if state in LISTS else "ZRANGE", PREFIX + state, 0, -1) for state in LISTS + SORTED_SETS]
        count, *replies = site.pipeline([("MULTI",), ("GET", f"{PREFIX}id"), *reads, ("EXEC",)])[-1]
        found = [int(job) for reply in replies for job in reply]
        self.assertEqual(len(found), len(set(found)), "a job is doubled")
        self.assertEqual(set(found), set(range(1, int(count or 0) + 1)), "jobs are missing, or ahead of the counter")
        return {state: list(map(int, reply)) for state, reply in zip(LISTS + SORTED_SETS, replies, strict=True)}


if __name__ == "__main__":
    unittest.main()
