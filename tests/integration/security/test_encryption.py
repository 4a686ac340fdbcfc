"""Encryption at rest: nothing readable on the disk, every change noticed, keys from three places."""

import base64
import concurrent.futures
import http.server
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import threading
import time
import unittest
from typing import Any
from unittest import mock

from harness.cluster import voters
from harness.encryption import EncryptionCase, files_that_tell, value_of, write_round
from harness.s3_mock import ConnectProxy, old_tls_server
from harness.security import PLAIN, basic
from harness.server import CONFIG_INVALID, CORRUPTION, ERROR, Server

SOFT_HSM = "/usr/lib/softhsm/libsofthsm2.so"
FIRST_PAGE = 8192
# Without compression a search would find plain values. Small segments are soon used again.
FLAGS = ("--lsm-compression", "none", "--wal-segment-bytes", "1MiB")


class Files(EncryptionCase):
    def test_a_search_finds_nothing_and_a_kill_loses_nothing(self) -> None:
        node = self.started(*FLAGS, "--encryption-key", self.key, "--cores", "2")
        self.fill_with_history(node)

        node.restart_after_kill()

        self.expect_filled(node)
        self.assertEqual(node.terminate(), 0)
        self.assertIn("compacted", self.run_offline("compact", node.data_dir, "--encryption-key", self.key))
        self.assertIn("no damage", self.run_offline("verify-data", node.data_dir, "--encryption-key", self.key))
        self.assertEqual(files_that_tell(node.data_dir), [])

    def test_enable_encrypts_what_is_there(self) -> None:
        node = self.started(*FLAGS)
        self.fill_with_history(node)
        enable = ("encryption", "enable", node.data_dir, "--encryption-key", self.key)
        self.assertIn("stop the node first", self.run_offline(*enable, expect=ERROR))
        node.kill()
        telling = " ".join(files_that_tell(node.data_dir))
        for kind in ("wal-", ".sst", "MANIFEST", "changes-"):
            self.assertIn(kind, telling)
        node.flags += ["--encryption-key", self.key]
        self.assert_refuses_to_start(node, ERROR, "kvstore encryption enable")

        self.run_offline(*enable)
        self.run_offline(*enable)

        self.assertEqual(files_that_tell(node.data_dir), [])
        self.expect_filled(node.start())

    def test_flipped_swapped_plain_and_older_files_are_noticed(self) -> None:
        node = self.started(*FLAGS, "--encryption-key", self.key)
        self.fill_with_history(node)
        node.terminate()
        engine = next(node.data_dir.glob("shards/*/engine/history/changes-*")).parents[1]
        shard = engine.parent.relative_to(node.data_dir)
        tables = sorted(engine.glob("*.sst"))
        (manifest,) = engine.glob("MANIFEST-*")
        (history,) = engine.glob("history/changes-*")
        segment = max((node.data_dir / "wal").glob("wal-0*"), key=lambda path: any(path.read_bytes()[4096:4200]))

        def expect_noticed(path: pathlib.Path, content: bytes, words: str) -> None:
            copy = self.folder / "copy"
            shutil.rmtree(copy, ignore_errors=True)
            shutil.copytree(node.data_dir, copy, ignore=shutil.ignore_patterns("start-reserve", "*.sock"))
            (copy / path.relative_to(node.data_dir)).write_bytes(content)
            told = self.run_offline("verify-data", copy, "--encryption-key", self.key, expect=CORRUPTION)
            self.assertIn(words, told)

        def flipped(path: pathlib.Path, offset: int) -> bytes:
            content = bytearray(path.read_bytes())
            content[offset] ^= 1
            return bytes(content)

        for path in (tables[0], manifest, history):
            expect_noticed(path, flipped(path, FIRST_PAGE + 100), path.name)
        expect_noticed(segment, flipped(segment, 4096 + 40), segment.name)
        expect_noticed(segment, flipped(segment, 300), "no key of this node")
        expect_noticed(manifest, tables[0].read_bytes(), f"written as {shard}/engine/table")
        expect_noticed(tables[0], b"plain" * 10_000, "not encrypted")
        expect_noticed(manifest, manifest.read_bytes()[:-4096], "was truncated")

    def test_tables_of_one_size_cannot_be_exchanged(self) -> None:
        node = self.started(*FLAGS, "--encryption-key", self.key, "--default-history", "0")
        for number in (1, 2, 3):
            write_round(node, number)
            with node.redis() as client:
                client("SAVE")
        node.terminate()
        *_, older, newest = sorted(node.data_dir.glob("shards/16/engine/*.sst"))
        shutil.copyfile(older, newest)
        self.assert_refuses_to_start(node, CORRUPTION, "unique ID")

    def test_states_travel_between_encrypted_and_plain_nodes(self) -> None:
        first = self.node("n1", *FLAGS, "--encryption-key", self.key).start()
        self.fill_with_history(first)
        second = self.node("n2", *FLAGS, "--join", first.peer_address).start()
        self.eventually(lambda: len(voters(first)) == 2)
        self.expect_filled(second, "&consistency=eventual")
        self.cli(second, "move-leader", "n2")

        third = self.node("n3", *FLAGS, "--join", second.peer_address, "--encryption-key", self.key).start()
        self.eventually(lambda: len(voters(third)) == 3)
        self.rotate(third)
        for node in (first, second, third):
            node.kill()

        self.assertEqual(files_that_tell(third.data_dir), [])
        self.expect_filled(third.start(), "&consistency=eventual")
        third.kill()
        self.assertIn("is encrypted", self.recover(third, "--yes", expect=ERROR))
        self.recover(third, "--yes", "--encryption-key", self.key)
        self.assertEqual(third.start().http("GET", "/v1/keys/telltale7").json()["value"], value_of(4).decode())

    def test_rotations_under_writes_lose_nothing_and_destroy_the_old_key(self) -> None:
        node = self.started(*FLAGS, "--encryption-key", self.key)
        self.fill_with_history(node)
        old_keys = (node.data_dir / "keys").read_bytes()
        done = threading.Event()
        written = [4]

        def write_on() -> None:
            while not done.wait(0.01):
                write_round(node, written[0] + 1)
                written[0] += 1
                with node.redis() as client:
                    client("SAVE")

        writer = threading.Thread(target=write_on)
        writer.start()
        try:
            for _ in range(3):
                self.rotate(node)
        finally:
            done.set()
            writer.join()
        self.assertIn("epoch 4", self.cli(node, "encryption", "status"))

        node.restart_after_kill()

        self.expect_filled(node)
        with node.redis() as client:
            self.assertEqual(client("GET", "telltale7"), value_of(written[0]))
        node.kill()
        self.run_offline("verify-data", node.data_dir, "--encryption-key", self.key)
        for name in ("keys", "keys-copy"):
            (node.data_dir / name).write_bytes(old_keys)
        self.assert_refuses_to_start(node, CORRUPTION, "no key of this node")


class OlderCopies(EncryptionCase):
    def test_a_member_that_was_put_back_from_an_older_copy_is_noticed(self) -> None:
        self.put_back_a_member()

    def test_so_is_one_whose_last_writes_were_synced_later(self) -> None:
        self.put_back_a_member("--durability", "interval")

    def put_back_a_member(self, *flags: str) -> None:
        nodes = self.cluster(3, "--encryption-key", self.key, *flags)
        last = nodes[2]
        last.terminate()
        shutil.copytree(last.data_dir, self.folder / "older")
        last.start()
        for _ in range(100):
            self.eventually(lambda: last.http("PUT", "/v1/keys/a", {"value": "1"}).status < 300)
        # The node records the end of its log every 20 ticks of 0.1 s and does not report it.
        # A request in each tick makes this wait stall whenever the node does.
        for _ in range(50):
            time.sleep(0.1)  # duration: one tick of the node's timer
            last.http("GET", "/livez")
        last.kill()
        self.assertNotIn("older copy", last.start().log())
        self.wait_healthy(*nodes)

        last.kill()
        shutil.rmtree(last.data_dir)
        (self.folder / "older").rename(last.data_dir)
        last.spawn()
        # The file comes first. A node that is killed before it has told the cluster finds the copy again.
        self.eventually(lambda: "older copy" in last.log())
        self.assertEqual(nodes[0].http("GET", "/v1/keys/a").status, 200)
        last.kill()
        (last.data_dir / "hold").unlink()
        last.start()
        self.wait_healthy(*nodes)


class Transit(http.server.BaseHTTPRequestHandler):
    """The two calls of Vault's transit engine, for the key `kv`."""

    protocol_version = "HTTP/1.1"
    server: Any

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.server.is_sealed:
            self.answer(503, {"errors": ["Vault is sealed"]})
        elif self.headers["X-Vault-Token"] != "hvs.right":
            self.answer(403, {"errors": ["permission denied"]})
        elif self.server.refusal:
            self.answer(400, {"errors": [self.server.refusal]})
        elif self.path == "/v1/transit/encrypt/kv":
            ciphertext = "vault:v1:" + base64.b64encode(os.urandom(60)).decode()
            self.server.kept[ciphertext] = body["plaintext"]
            self.answer(200, {"data": {"ciphertext": ciphertext, "key_version": 1}, "warnings": None})
        elif self.path == "/v1/transit/decrypt/kv" and body["ciphertext"] in self.server.kept:
            self.answer(200, {"data": {"plaintext": self.server.kept[body["ciphertext"]]}})
        else:
            self.answer(400, {"errors": ["cipher: message authentication failed"]})

    def answer(self, status: int, document: object) -> None:
        data = json.dumps(document, separators=(",", ":")).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_: Any) -> None:
        pass


class Keys(EncryptionCase):
    def stopped_with_a_key(self, key: str) -> None:
        node = self.started("--encryption-key", key)
        write_round(node, 1)
        node.terminate()

    def started_with_the_key(self, *flags: str) -> Server:
        node: Server = self.started(*flags)
        with node.redis() as client:
            self.assertEqual(client("GET", "telltale7"), value_of(1))
        return node

    def expect_refused(self, key: str, code: int, words: str) -> str:
        told: str = self.assert_refuses_to_start(self.server("--encryption-key", key), code, words)
        return told

    def test_wrong_missing_and_open_keys_are_explained(self) -> None:
        self.stopped_with_a_key(self.key)
        other = self.secret("other", "ab" * 32)
        self.expect_refused("", ERROR, "pass its key with --encryption-key")
        self.expect_refused(f"file:{other}", ERROR, "not encrypted with this key")
        self.expect_refused(f"file:{other}-gone", ERROR, "No such file")
        self.expect_refused("file:" + self.secret("short", "password"), ERROR, "openssl rand -hex 32")
        self.assertNotIn("abab", self.expect_refused("ab" * 32, CONFIG_INVALID, "write file:PATH"))
        os.chmod(other, 0o644)
        self.expect_refused(f"file:{other}", ERROR, f"chmod 600 {other}")
        self.started_with_the_key("--encryption-key", self.key).terminate()
        for name in ("keys", "keys-copy"):
            (self.folder / "data" / name).unlink()
        self.expect_refused(self.key, CORRUPTION, "lost the file 'keys'")

    def test_a_node_without_encryption_says_so(self) -> None:
        node = self.started()
        self.assertIn("not encrypted", self.cli(node, "encryption", "status"))
        self.assertIn("kvstore encryption enable", self.cli(node, "encryption", "rotate", expect=ERROR))

    def test_the_access_rules_are_encrypted_and_the_owner_rotates(self) -> None:
        node = self.started("--encryption-key", self.key, *PLAIN)
        admin = basic("admin", node.http("POST", "/v1/security/enable").json()["password"])
        for path, body in (("users", {"name": "telltale"}), ("require", {})):
            self.assertEqual(node.http("POST", f"/v1/security/{path}", body, admin).status, 200)
        self.assertIn("old key is destroyed", self.run_offline("encryption", "rotate", "--data-dir", node.data_dir))

        node.restart_after_kill()

        self.assertEqual(node.http("POST", "/v1/encryption/rotate").status, 401)
        self.assertEqual([name for name in files_that_tell(node.data_dir) if not name.startswith("audit/")], [])
        self.assertTrue((node.data_dir / "policy").exists())

    def test_a_token_takes_over_from_a_key_file(self) -> None:
        self.make_token()
        token = f"pkcs11:token=prod;object=kv?module-path={SOFT_HSM}&pin-source={self.secret('pin', '4711')}"
        self.stopped_with_a_key(self.key)
        self.expect_refused(token, ERROR, "not encrypted with this key")

        self.started_with_the_key("--encryption-key", token, "--encryption-previous-key", self.key).terminate()

        node = self.started_with_the_key("--encryption-key", token)
        self.rotate(node)
        node.terminate()
        self.expect_refused(self.key, ERROR, "not encrypted with this key")
        self.expect_refused(token.replace("object=kv", "object=none"), ERROR, "no secret key with the label")
        self.secret("pin", "0815")
        self.expect_refused(token, ERROR, "refuses the PIN")

    def vault(self, tls: ssl.SSLContext | None = None) -> Any:
        vault: Any = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Transit)
        vault.is_sealed, vault.kept, vault.refusal = False, {}, ""
        if tls:
            vault.socket = tls.wrap_socket(vault.socket, server_side=True)
        threading.Thread(target=vault.serve_forever, args=(0.05,)).start()
        self.addCleanup(vault.server_close)
        self.addCleanup(vault.shutdown)
        return vault

    def test_vault_behind_https_must_be_trusted(self) -> None:
        certificate, private = self.folder / "vault.crt", self.folder / "vault.key"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
             "/CN=vault", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", private, "-out", certificate],
            capture_output=True, check=True,
        )  # fmt: skip
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, private)
        vault = self.vault(tls)
        key = f"vault:transit/kv?addr=https://127.0.0.1:{vault.server_port}&token-file={self.secret('t', 'hvs.right')}"
        node = self.server("--encryption-key", key)
        node.spawn()
        self.eventually(lambda: "certificate" in node.log())
        node.kill()
        self.assertEqual(vault.kept, {})
        with mock.patch.dict(os.environ, SSL_CERT_FILE=str(certificate)):
            self.stopped_with_a_key(key)
            self.started_with_the_key("--encryption-key", key)

    def test_vault_is_reached_with_tls_1_2_and_through_a_proxy_unless_it_is_local(self) -> None:
        tls, certificate = old_tls_server(self.folder)
        vault = self.vault(tls)
        proxy = ConnectProxy(vault.server_port)
        self.addCleanup(proxy.close)
        self.enterContext(mock.patch.dict(os.environ, proxy.variables, SSL_CERT_FILE=certificate))
        key = f"vault:transit/kv?token-file={self.secret('t', 'hvs.right')}&addr=https://"

        self.stopped_with_a_key(f"{key}127.0.0.1:{vault.server_port}")
        self.started_with_the_key("--encryption-key", f"{key}service.localhost:{vault.server_port}")

        self.assertEqual(proxy.asked, {f"service.localhost:{vault.server_port}"})

    def test_the_reasons_of_vault_are_explained(self) -> None:
        old, new = self.vault(), self.vault()
        key = f"vault:transit/kv?token-file={self.secret('t', 'hvs.right')}&addr=http://127.0.0.1:"
        self.stopped_with_a_key(f"{key}{old.server_port}")
        for reason, advice in (
            ("missing 'context' for key derivation; the key was created using a derived key", "derived keys"),
            ("ciphertext or signature version is disallowed by policy (too old)", "min_decryption_version"),
        ):
            old.refusal = reason
            self.assertNotIn("previous-key", self.expect_refused(f"{key}{old.server_port}", ERROR, advice))
        for present, previous in ((old, new), (new, old)):
            node = self.server("--encryption-key", f"{key}{present.server_port}",
                               "--encryption-previous-key", f"{key}{previous.server_port}")  # fmt: skip
            self.assert_refuses_to_start(node, ERROR, "min_decryption_version")

    def test_a_start_waits_for_vault_and_a_running_node_does_without(self) -> None:
        vault = self.vault()
        token = self.secret("token", "hvs.right\n")
        key = f"vault:transit/kv?addr=http://127.0.0.1:{vault.server_port}&token-file={token}"
        self.stopped_with_a_key(key)

        vault.is_sealed = True
        node = self.server("--encryption-key", key)
        node.spawn()
        self.eventually(lambda: "waiting for the key service" in node.log())
        vault.is_sealed = False
        node.wait_ready()

        vault.is_sealed = True
        write_round(node, 1)
        answer = node.http("POST", "/v1/encryption/rotate")
        self.assertEqual((answer.status, b"sealed" in answer.data), (503, True), answer.data)
        self.assertNotIn(b"replaced", answer.data)
        vault.is_sealed = False
        self.rotate(node)
        node.terminate()
        self.started_with_the_key("--encryption-key", key).terminate()
        self.expect_refused(key.replace("/kv?", "/other?"), ERROR, "not encrypted with this key")
        self.secret("token", "hvs.wrong")
        self.assertNotIn("hvs.", self.expect_refused(key, ERROR, "returned 403"))


class BackupKeyInAToken(EncryptionCase):
    def setUp(self) -> None:
        super().setUp()
        self.make_token()
        pin, key = self.secret("pin", "4711"), "pkcs11:token=prod;object=kv"
        self.store = self.started("--backup-pkcs11-module", SOFT_HSM, "--backup-pkcs11-pin-file", pin)
        self.cli(self.store, "backup", "init", str(self.folder / "backups"), "--key", key)

    def list_backups(self) -> int:
        return self.store.http("POST", "/v1/admin/backup/list").status

    def test_concurrent_calls_all_succeed(self) -> None:
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            calls = [pool.submit(self.list_backups) for _ in range(60)]

        self.assertEqual({call.result() for call in calls}, {200})

    def test_a_refused_pin_is_not_sent_again(self) -> None:
        def token_state() -> bytes:
            """SoftHSM raises a counter in this file at each login, also at a failed one."""
            return next(self.folder.glob("tokens/*/token.object")).read_bytes()

        self.secret("pin", "0815")
        before = token_state()
        self.assertEqual(self.list_backups(), 403)
        after_one_login = token_state()
        self.assertNotEqual(after_one_login, before)

        self.cli(self.store, "backup", "start")
        self.eventually(lambda: "refuses the PIN" in self.cli(self.store, "backup", "status"))
        self.assertEqual(self.list_backups(), 403)

        self.assertEqual(token_state(), after_one_login)
        self.secret("pin", "4711")
        self.assertEqual(self.list_backups(), 200)


if __name__ == "__main__":
    unittest.main()
