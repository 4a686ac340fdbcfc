"""watch, lease, txn, lock and elect of the command line, against real nodes."""

import contextlib
import http.server
import json
import os
import pathlib
import re
import signal
import threading
import time
import unittest

from harness.cli_case import CoordinationTestCase, read_until
from harness.cluster import free_ports, leader_of
from harness.server import START_SECONDS, key_path

NOT_FOUND, UNAVAILABLE, CONFLICT = 3, 4, 6


def is_alive(process_id: int) -> bool:
    with contextlib.suppress(OSError):
        state = pathlib.Path(f"/proc/{process_id}/stat").read_text().rpartition(")")[2].split()[0]
        return state != "Z"
    return False


class Forgetful(http.server.BaseHTTPRequestHandler):
    """Passes requests to the server's `node`, and loses the answers of writes."""

    def do_GET(self) -> None:
        answer = self.server.node.http("GET", self.path, None, dict(self.headers))
        is_old = self.server.is_old and self.path.startswith("/v1/leases")
        body = b'{"title":"unimplemented","effect":"none"}' if is_old else answer.data
        self.send_response(501 if is_old else answer.status)
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.ids.append(self.headers["Idempotency-Key"])
        self.server.node.http(self.command, self.path, body, dict(self.headers))

    do_PUT = do_DELETE = do_POST

    def log_message(self, *_: object) -> None:
        pass


class OneNodeTestCase(CoordinationTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.one = self.started()
        self.use(self.one)


class Watches(OneNodeTestCase):
    def test_a_key_is_watched_alone_and_its_value_stays_text(self) -> None:
        watch = self.watch("k", "--count", "2")
        self.command("put", "k2", "other")
        self.command("put", "k", stdin=b"a\n\x1b[2J\xff")
        self.command("del", "k")
        self.assertEqual(watch.end(), (0, ""))
        changes = [line for line in watch.stdout.read().splitlines() if not line.startswith(b"POSITION")]
        self.assertEqual(changes, [b'PUT\tk\t"a\\n\\x1b[2J\\xff"', b"DELETE\tk"])

    def test_it_goes_on_from_a_position_or_a_revision(self) -> None:
        watch = self.watch("--prefix", "a/", "-o", "json")
        self.command("txn", stdin=b"put a/1 x\nput b y\nput a/2 z\n")
        first = json.loads(watch.line())
        self.assertEqual([event["key"] for event in first["events"]], ["a/1", "a/2"])
        self.command("put", "a/3", "later")
        revision = str(first["events"][0]["mod_revision"])
        for start in (("--position", first["position"]), ("--after-revision", revision)):
            self.assertEqual(self.command("watch", "--prefix", "--count", "1", *start), "PUT\ta/3\tlater\n")

    def test_a_position_that_is_gone_ends_it_with_advice(self) -> None:
        self.command("keyspace", "create", "gone")
        position = self.command("watch", "k", "--keyspace", "gone", "--count", "0", "--show-positions").split()[1]
        said = self.command("watch", "k", "--position", position, expect=1)
        self.assertIn("compacted", said)
        self.assertIn("read the keys again", said)

    def test_a_closed_pipe_ends_it_quietly_without_another_change(self) -> None:
        watch = self.watch("k")
        watch.stdout.close()
        self.assertEqual(watch.end(), (0, ""))

    def test_wrong_command_lines_and_addresses_are_told(self) -> None:
        for words in (
            ("watch",), ("watch", "k", "--position", "p", "--after-revision", "1"), ("watch", "k", "--count", "x"),
            ("lease", "grant", "soon"), ("lease", "show", "../x"), ("lease", "grant"), ("lease", "list", "--once"),
            ("put", "k", "v", "--ttl", "1s", "--lease", "2"), ("lock", "--", "echo", "x"), ("lock", "l", "echo"),
            ("lock", "l", "--"), ("lock", "l", "--ttl", "10ms"), ("lock", "l", "--wait", "x"), ("elect", "e"),
        ):  # fmt: skip
            self.assertIn(f"kvstore {words[0]}: ", self.command(*words, expect=2))
        self.endpoints = f"127.0.0.1:{free_ports(1)[0]}"
        for words in (("watch", "k"), ("lease", "list"), ("lock", "l"), ("txn",)):
            self.assertIn("--endpoints", self.command(*words, expect=UNAVAILABLE, stdin=b"get k"))


class Leases(OneNodeTestCase):
    def test_keys_end_with_their_lease(self) -> None:
        lease = self.command("lease", "grant", "1h").strip()
        self.command("put", "k", "v", "--lease", lease)
        self.assertRegex(self.command("lease", "show", lease, "--keys"), f"^{lease}\tttl 1h\tleft .*\nk\n$")
        self.assertEqual(json.loads(self.command("lease", "list", "-o", "json"))["lease"], lease)
        self.assertEqual(self.command("lease", "keep-alive", lease, "--once"), f"{lease}\tttl 1h\n")
        self.command("lease", "revoke", lease)
        self.command("get", "-e", "k", expect=NOT_FOUND)
        for words in (("lease", "revoke"), ("lease", "show"), ("lease", "keep-alive"), ("put", "k", "v", "--lease")):
            self.assertIn("no lease", self.command(*words, lease, expect=NOT_FOUND))

    def test_all_pages_of_its_keys_are_shown(self) -> None:
        lease = self.command("lease", "grant", "1h").strip()
        keys = [f"k{i:04}" for i in range(1500)]
        for part in (keys[:750], keys[750:]):
            self.command("txn", stdin="".join(f"put {key} v --lease {lease}\n" for key in part).encode())
        self.assertEqual(self.command("lease", "show", lease, "--keys").splitlines()[1:], keys)

    def test_keep_alive_holds_a_lease_until_it_is_revoked(self) -> None:
        lease = self.command("lease", "grant", "2").strip()
        keeper = self.background("lease", "keep-alive", lease)
        time.sleep(3.5)  # duration: longer than the TTL of the lease
        self.command("lease", "revoke", lease)
        self.assertEqual(keeper.end()[0], NOT_FOUND)


class Transactions(OneNodeTestCase):
    SCRIPT = '!exists("k")\n\nput k "v w"\nincr n 5\nappend s ab\ndel x\nget x\n\nget k\n'

    def test_the_conditions_choose_the_operations_and_the_exit_code(self) -> None:
        (self.folder / "t.txt").write_bytes(self.SCRIPT.replace("\n", "\r\n").encode("utf-16"))
        done = "SUCCESS\nPUT\tk\nINCREMENT\tn\t5\nAPPEND\ts\t2\nDELETE\tx\t0\nGET\tx\n"
        self.assertEqual(self.command("txn", "t.txt"), done)
        self.assertEqual(self.command("txn", "t.txt", expect=CONFLICT), "FAILURE\nGET\tk\tv w\n")
        self.assertIn("ERROR\tk\t", self.command("txn", stdin=b'version("k") = 1\n\nincr k', expect=1))

    def test_json_is_the_body_and_a_wrong_script_sends_nothing(self) -> None:
        said = self.command("txn", stdin=b"put k v\nputt a b\n", expect=1)
        self.assertIn("stdin: line 2: unknown operation 'putt'; did you mean put?", said)
        body = self.command("txn", "--dry-run", stdin=self.SCRIPT.encode())
        self.assertTrue(json.loads(self.command("txn", "-o", "json", stdin=body.encode()))["conditions_held"])

    def test_a_prompt_asks_for_each_part_and_leaves_out_a_wrong_line(self) -> None:
        txn, terminal = self.at_terminal("txn")
        for line, answer in (("", "Conditions"), ("exists(k)\n", "\n"), ("\n", "they hold"), ("\n", "otherwise"),
                             ("put k\n", "value is missing"), ("put k typed\n", "\n")):  # fmt: skip
            os.write(terminal, line.encode())
            read_until(terminal, answer.encode())
            read_until(terminal, b"kvstore> ")
        os.write(terminal, b"\n")
        self.assertEqual(txn.wait(START_SECONDS), CONFLICT)
        self.assertEqual(self.command("get", "k"), "typed\n")

    def forgetful_first(self, is_old: bool) -> list[str]:
        """Puts an endpoint that loses answers before the node. Returns: the request ids that it sees."""
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Forgetful))
        proxy.node, proxy.ids, proxy.is_old = self.one, [], is_old
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(proxy.shutdown)
        self.endpoints = f"127.0.0.1:{proxy.server_port},{self.endpoints}"
        return proxy.ids

    def test_a_write_whose_answer_is_lost_is_done_once(self) -> None:
        ids = self.forgetful_first(is_old=False)
        self.assertEqual(self.command("txn", stdin=b"incr n"), "SUCCESS\nINCREMENT\tn\t1\n")
        lease = self.command("lease", "grant", "1h").strip()
        self.assertEqual(len(self.command("lease", "list").splitlines()), 1)
        self.command("put", "k", "v", "--if-absent", "--lease", lease)
        self.command("lease", "revoke", lease)
        self.assertEqual(len(set(ids)), 4)
        for one in ids:
            self.assertRegex(one, "^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$")

    def test_a_plain_write_whose_response_is_lost_is_applied_once(self) -> None:
        ids = self.forgetful_first(is_old=False)
        self.assertEqual(self.command("incr", "n"), "1\n")
        self.assertEqual(self.command("put", "k", "v", "--if-absent"), "OK\n")
        self.assertEqual(self.command("delete", "k", "n"), "2\n")
        self.assertEqual(len(set(ids) - {None}), 3)

    def test_it_is_not_repeated_where_request_ids_are_ignored(self) -> None:
        self.forgetful_first(is_old=True)
        self.assertIn("may still take effect", self.command("txn", stdin=b"incr n", expect=UNAVAILABLE))
        self.assertEqual(self.command("get", "n"), "1\n")
        self.assertIn("may still take effect", self.command("incr", "n", expect=UNAVAILABLE))
        self.assertEqual(self.command("get", "n"), "2\n")


class Locks(OneNodeTestCase):
    def assert_released(self) -> None:
        self.command("get", "-e", "l", expect=NOT_FOUND)
        self.assertEqual(self.command("lease", "list"), "")

    def test_holders_take_turns_with_rising_tokens(self) -> None:
        work = "echo in $KVSTORE_LOCK_TOKEN >> turns; sleep 0.05; echo out $KVSTORE_LOCK_TOKEN >> turns"
        holders = [self.background("lock", "l", "--", "sh", "-c", work) for _ in range(8)]
        self.assertEqual([holder.end() for holder in holders], [(0, "")] * 8)
        turns = (self.folder / "turns").read_text()
        tokens = sorted({int(token) for token in re.findall(r"\d+", turns)})
        self.assertEqual(len(tokens), 8)
        self.assertEqual(turns, "".join(f"in {token}\nout {token}\n" for token in tokens))
        self.assert_released()

    def test_the_command_gets_its_words_and_streams_and_gives_the_exit_code(self) -> None:
        self.assertEqual(self.command("lock", "l", "--", "echo", "$HOME;", "--ttl"), "$HOME; --ttl\n")
        self.assertEqual(self.command("lock", "l", "--", "sh", "-c", "cat; exit 42", stdin=b"in", expect=42), "in")
        self.assertIn("cannot run 'no-such-program'", self.command("lock", "l", "--", "no-such-program", expect=127))
        self.command("lock", "l", "--", str(self.folder), expect=126)
        self.assert_released()

    def test_a_lock_is_held_beyond_its_ttl_until_it_is_interrupted(self) -> None:
        holder = self.background("lock", "l", "--ttl", "3s")
        self.assertEqual(int(holder.line()), self.one.http("GET", key_path("l")).json()["mod_revision"])
        waiter = self.background("lock", "l", "--", "true")
        for wait in ("0", "4500ms"):
            said = self.command("lock", "l", "--wait", wait, "--", "true", expect=CONFLICT)
            self.assertIn(f"l is held by process {holder.pid}", said)
        for process, code in ((waiter, 128 + signal.SIGTERM), (holder, 0)):
            process.terminate()
            self.assertEqual(process.end(), (code, ""))
        self.assert_released()

    def test_signals_are_passed_on(self) -> None:
        work = "trap 'echo usr1' USR1; trap 'exit 9' TERM; sleep 600 & echo $!; wait; wait"
        holder = self.background("lock", "l", "--", "sh", "-c", work)
        sleeper = int(holder.line())
        holder.send_signal(signal.SIGUSR1)
        self.assertEqual(holder.line(), "usr1")
        holder.terminate()
        self.assertEqual(holder.end(), (9, ""))
        self.assertFalse(is_alive(sleeper))
        self.assert_released()

    def test_the_command_reads_the_terminal_and_ctrl_c_ends_it(self) -> None:
        holder, terminal = self.at_terminal("lock", "l", "--", "sed", "-u", "s/ping/pong/")
        os.write(terminal, b"ping\n")
        read_until(terminal, b"pong")
        os.write(terminal, b"\x03")
        self.assertEqual(holder.wait(START_SECONDS), 128 + signal.SIGINT)
        self.assert_released()

    def test_a_killed_or_suspended_holder_has_no_command_when_the_next_begins(self) -> None:
        # The command of a suspended holder is killed only a tenth of the TTL before the lease expires.
        for how, ttl in ((signal.SIGKILL, "2s"), (signal.SIGSTOP, "6s")):
            holder, token, processes = self.stubborn_holder("--ttl", ttl)
            holder.send_signal(how)
            successor = self.background("lock", "l")
            self.assertGreater(int(successor.line()), token)
            self.assertEqual(list(filter(is_alive, processes)), [])
            holder.send_signal(signal.SIGCONT)
            self.assertIn(holder.end()[0], (-signal.SIGKILL, UNAVAILABLE, CONFLICT))
            successor.terminate()
            self.assertEqual(successor.end(), (0, ""))

    def test_the_command_dies_with_its_holder_however_long_the_lease(self) -> None:
        holder, _, processes = self.stubborn_holder("--ttl", "1h")
        holder.kill()
        self.eventually(lambda: not any(map(is_alive, processes)))

    def test_the_command_is_stopped_before_the_lease_can_end_when_no_node_answers(self) -> None:
        holder, _, processes = self.stubborn_holder("--ttl", "8s")
        self.one.process.send_signal(signal.SIGSTOP)
        self.eventually(lambda: not any(map(is_alive, processes)), seconds=8)
        code, said = holder.end()
        self.assertEqual(code, UNAVAILABLE)
        self.assertIn("could not be renewed in time", said)

    def test_the_command_is_stopped_when_the_key_is_deleted_or_overwritten(self) -> None:
        for change, told in ((("del", "l"), "deleted"), (("put", "l", "mine"), "overwritten")):
            holder, _, processes = self.stubborn_holder("--ttl", "1h")
            self.command(*change)
            self.assertEqual(holder.end(), (CONFLICT, f"kvstore lock: lost l: the key was {told}; sh was stopped\n"))
            self.assertEqual(list(filter(is_alive, processes)), [])
        self.assertEqual(self.command("get", "l"), "mine\n")

    def test_leadership_passes_on_and_listeners_follow(self) -> None:
        early = self.background("elect", "--listen", "e")
        self.assertEqual(early.line(), "NONE")
        first = self.background("elect", "e", "one")
        elected = first.line()
        self.assertRegex(elected, r"^LEADER\tone\t\d+$")
        second = self.background("elect", "e", "two")
        self.assertEqual(self.background("elect", "--listen", "e").line(), elected)
        first.terminate()
        self.assertEqual(first.end(), (0, ""))
        self.assertEqual([early.line() for _ in range(3)], [elected, "NONE", second.line()])


class ThreeNodes(CoordinationTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.nodes = self.cluster(3)
        self.leader = self.reach(lambda: leader_of(self.nodes), "a leader")
        self.others = [node for node in self.nodes if node is not self.leader]
        self.use(self.leader, *self.others)

    def test_a_watch_has_every_change_once_when_its_node_is_killed(self) -> None:
        watch = self.watch("n", "--count", "60")
        trigger = self.watch("n", "--count", "31")

        def kill_at_the_next_change() -> None:
            trigger.wait()
            self.leader.process.kill()

        for count in range(60):
            if count == 30:
                watch.send_signal(signal.SIGSTOP)  # so that there are changes to catch up on
                threading.Thread(target=kill_at_the_next_change, daemon=True).start()
            if count == 45:
                self.leader.process.wait(START_SECONDS)
                watch.send_signal(signal.SIGCONT)
            self.command("txn", "--command-timeout", "30s", stdin=b"incr n")
        self.assertEqual(watch.end()[0], 0)
        values = re.findall(r"^PUT\tn\t(.*)", watch.stdout.read().decode(), re.MULTILINE)
        self.assertEqual(values, [str(count + 1) for count in range(60)])

    def test_a_lock_and_a_watch_leave_a_node_that_falls_silent(self) -> None:
        silent, other = self.others
        self.use(silent, other, self.leader)
        watch = self.watch("k", "--count", "1")
        holder, _, processes = self.stubborn_holder("--ttl", "6s")
        silent.pause()
        self.use(other)
        self.command("put", "k", "v")
        time.sleep(7)  # duration: longer than the TTL of the lock
        self.assertEqual(list(filter(is_alive, processes)), processes)
        self.command("del", "l")
        self.assertEqual(holder.end(), (CONFLICT, "kvstore lock: lost l: the key was deleted; sh was stopped\n"))
        self.assertEqual(watch.end()[0], 0)
        self.assertIn(b"PUT\tk\tv", watch.stdout.read().splitlines())


if __name__ == "__main__":
    unittest.main()
