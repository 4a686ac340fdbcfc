"""Random sessions, to redis-server and to `kvstore server`: replies and data must be the same.

    KVSTORE_SEED=7        another run; it is printed where replies differ
    KVSTORE_COMMANDS=N    how many commands each test sends (1500 by default)

What differs on purpose is listed in UNLIKE of tests/harness/redis_differential.py, with the reason.
tests/conformance/redis/test_long_runs.py sends 200,000 commands.
"""

import random
import unittest

from harness.redis_differential import COMMANDS, DifferentialCase, same_rows
from harness.redis_sessions.basic import SHARDS, Sessions
from harness.redis_sessions.fields import FieldSessions
from harness.redis_sessions.interleaved import InterleavedSessions
from harness.redis_sessions.lists import ListSessions
from harness.redis_sessions.programs import ProgramSessions
from harness.redis_sessions.search import SearchSessions
from harness.redis_sessions.streams import StreamSessions
from harness.redis_sessions.strings import LIBRARIES, StringSessions


# What no session asks.
NOT_ASKED = {
    "exec": "asked with MULTI",
    "acl": "test_security.py has it",
    **dict.fromkeys(
        ("monitor", "role", "replicaof", "slaveof", "module", "lolwut"), "the unit tests of frontend.resp have it"
    ),
    "swapdb": "refused: databases are keyspaces with settings of their own",
    "quit": "test_redis_oracle.py has it, with other ends of connections",
    "select between MULTI and EXEC": "refused where it is another database: a transaction is of one database",
    "keys, scan, dbsize between MULTI and EXEC": "test_redis_results.py has it",
    **dict.fromkeys(
        ("subscribe", "psubscribe", "unsubscribe", "punsubscribe", "pubsub"), "test_redis_notifications.py has it"
    ),
    **dict.fromkeys(("publish", "spublish", "ssubscribe", "sunsubscribe"), "test_redis_pubsub.py has it"),
    "delifeq": "only Valkey has it; test_redis_programs.py tests it",
    "waitaof": "the reply depends on durability and replicas; the unit tests of frontend.resp have it",
}


class RedisDifferential(DifferentialCase):
    def test_one_node(self):
        node = self.started("--default-engine", "memory")
        self.compare([node], 1, COMMANDS)
        # Each command that there is stands in sessions, or in a table here.
        names = {words[1][0][1].decode() for words in self.connect(node.resp_port).ask("COMMAND")[1]}
        kinds = [Sessions(random.Random(1)), ProgramSessions(random.Random(1)), ListSessions(random.Random(1))]
        kinds += [StringSessions(random.Random(1)), StreamSessions(random.Random(1))]
        kinds += [SearchSessions(random.Random(1)), FieldSessions(random.Random(1))]
        turns = (turn for sessions in kinds for _ in range(500) for turn in sessions.session())
        asked = {words[0].decode().lower() for turn in turns for words in turn.commands}
        self.assertEqual(names - asked - set(NOT_ASKED), set())

    def test_one_node_with_several_shards(self):
        self.compare([self.started()], len(SHARDS), COMMANDS)

    def test_three_nodes(self):
        self.compare(self.cluster(3), 1, COMMANDS)

    def test_three_nodes_with_several_shards(self):
        self.compare(self.cluster(3, "--default-engine", "memory"), len(SHARDS), COMMANDS)


class ProgramsDifferential(DifferentialCase):
    def test_one_node(self):
        self.compare([self.started()], 1, COMMANDS, ProgramSessions)

    def test_three_nodes_with_several_shards(self):
        self.compare(self.cluster(3, "--default-engine", "memory"), len(SHARDS), COMMANDS, ProgramSessions)

    def test_lists_and_sorted_sets_in_several_shards(self):
        self.compare([self.started("--default-engine", "memory")], len(SHARDS), COMMANDS, ListSessions)

    def test_geo_sort_and_move_in_several_shards(self):
        self.compare([self.started("--default-engine", "memory")], len(SHARDS), COMMANDS, SearchSessions)

    def test_streams_in_several_shards(self):
        self.compare([self.started("--default-engine", "memory")], len(SHARDS), COMMANDS, StreamSessions)

    def test_field_deadlines(self):
        self.compare([self.started()], 1, COMMANDS // 2, FieldSessions)


class InterleavedDifferential(DifferentialCase):
    def test_one_node(self):
        self.compare([self.started()], 1, COMMANDS, InterleavedSessions)

    def test_followers_with_several_shards(self):
        self.compare(self.cluster(3, "--default-engine", "memory"), len(SHARDS), COMMANDS, InterleavedSessions)


class StringsDifferential(DifferentialCase):
    def test_one_node_with_several_shards(self):
        self.compare([self.started()], len(SHARDS), COMMANDS, StringSessions)

    def test_each_server_restores_the_libraries_of_the_other(self):
        pair = self.connect_all(self.started())[0]
        for client, code in zip(pair, (LIBRARIES[0], LIBRARIES[2]), strict=True):
            client.ask("FUNCTION", "LOAD", code)
        dumps = [client.ask("FUNCTION", "DUMP")[1] for client in pair]

        for client, dump in zip(pair, reversed(dumps), strict=True):
            self.assertEqual(client.ask("FUNCTION", "RESTORE", dump), ("+", b"OK"))

        self.assertTrue(same_rows(*(client.ask("FUNCTION", "LIST", "WITHCODE") for client in pair)))


if __name__ == "__main__":
    unittest.main()
