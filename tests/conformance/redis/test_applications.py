"""Unmodified Redis libraries on three nodes while leaders are killed. `./dev ci redis` installs and runs them.

An application gets the name of its workload and the Redis ports of the nodes. Each line of its input starts a round
of ROUND_CALLS calls, and holds the process id of the leader. The application kills that process in the middle of the
round, when it has calls in flight, and prints its totals as one line of JSON at the end of the round.

The leader is always the last node, and the calls go to the others: no client can know what became of a call on a
connection that broke.
"""

import json
import pathlib
import select
import subprocess
import unittest

from harness.redis_scripts import ProgramTestCase

HERE = pathlib.Path(__file__).resolve().parent
INSTALLED = HERE.parents[2] / "build" / "redis-applications"
PYTHON = (INSTALLED / "bin/python", HERE / "applications.py")
NODE = ("node", INSTALLED / "js/applications.mjs")
ROUNDS = 4
ROUND_CALLS = 250
CALLS = ROUNDS * ROUND_CALLS
ROUND_SECONDS = 120


class Applications(ProgramTestCase):
    def run_rounds(self, program, workload):
        """Returns: the last totals."""
        nodes = self.cluster(3, keeps_ports=True)
        command = [*program, workload, str(ROUND_CALLS), *(str(node.resp_port) for node in nodes)]
        errors = self.folder / "application-errors"
        with errors.open("w") as log:
            pipe = subprocess.PIPE
            application = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log, text=True)
        self.enterContext(application)
        self.addCleanup(application.kill)
        for _ in range(ROUNDS):
            self.make_leader(nodes, nodes[2])
            print(nodes[2].process.pid, file=application.stdin, flush=True)
            has_ended = select.select([application.stdout], [], [], ROUND_SECONDS)[0]
            totals = application.stdout.readline() if has_ended else ""
            self.assertTrue(totals, "the round did not finish:\n" + errors.read_text()[-4000:])
            self.reach(lambda: not nodes[2].is_running(), "the leader to be killed")
            nodes[2].start()
        return json.loads(totals)

    def test_django_redis_counts_every_increment(self):
        totals = self.run_rounds(PYTHON, "django")
        self.assertEqual(totals, {"counter": CALLS, "distinct_replies": CALLS, "members": CALLS})

    def test_a_lock_of_redis_py_has_one_holder_at_a_time(self):
        self.assertEqual(self.run_rounds(PYTHON, "lock"), {"counter": CALLS})

    def test_a_redlock_has_one_holder_at_a_time(self):
        self.assertEqual(self.run_rounds(NODE, "redlock"), {"counter": CALLS, "errors": []})

    def test_socket_io_delivers_every_broadcast_once_and_in_order(self):
        totals = self.run_rounds(NODE, "socketio")
        self.assertEqual(totals, {"received": [list(range(CALLS))] * 2, "sockets": 2})


if __name__ == "__main__":
    unittest.main()
