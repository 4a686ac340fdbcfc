"""Backups in S3 and keys in KMS, against moto and against a server that misbehaves."""

import contextlib
import itertools
import os
import re
import ssl
import subprocess
import unittest
from unittest import mock

from harness.cluster import ClusterTestCase, metric
from harness.s3_mock import BUCKET, KEY_ID, KMS_KEYS, REGION, SECRET, ConnectProxy, Fault, S3Mock, old_tls_server
from harness.server import BINARY, CONFIG_INVALID, ERROR, Http, Server, clean_environment
from installing import moto
from role_mock import ROLE_ARN, RoleMock

URL = f"s3://{BUCKET}/shop"


class AwsCase(ClusterTestCase):
    def setUp(self) -> None:
        """Servers see neither the credentials nor the proxy of the person who runs the tests."""
        super().setUp()
        kept = {name: value for name, value in os.environ.items() if not re.search("(?i)^aws_|_proxy$", name)}
        self.enterContext(mock.patch.dict(os.environ, kept, clear=True))
        os.environ.update(
            HOME=str(self.folder), AWS_REGION=REGION, AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET,
            AWS_EC2_METADATA_DISABLED="true",
        )  # fmt: skip
        self.start_mock()

    def start_mock(self, tls: ssl.SSLContext | None = None) -> None:
        self.s3 = S3Mock(tls)
        self.addCleanup(self.s3.close)
        os.environ["AWS_ENDPOINT_URL"] = self.s3.url

    def refusal(self, node: Server, *words: str) -> str:
        ended = subprocess.run(
            [BINARY, *words, "--endpoints", f"127.0.0.1:{node.http_port}"], env=clean_environment(),
            capture_output=True, text=True, timeout=150, check=False,
        )  # fmt: skip
        self.assertNotEqual(ended.returncode, 0, ended.stdout)
        return ended.stderr

    def drill(self, node: Server, *init_flags: str, url: str = URL) -> None:
        """Backs up a base and a change, and restores both."""
        values = {"base": os.urandom(1_500_000).hex(), "change": "telltale"}
        with node.redis() as client:
            client("SET", "base", values["base"])
            self.cli(node, "backup", "init", url, *init_flags)
            self.cli(node, "backup", "start")
            self.cli(node, "backup", "create", "first")
            client("SET", "change", values["change"])
            self.cli(node, "backup", "create", "second", "--incremental")
        self.cli(node, "backup", "verify")
        self.cli(node, "backup", "restore", "--keyspace", "default", "--as", "copy")
        for key, value in values.items():
            self.assertTrue(self.cli(node, "get", key, "--keyspace", "copy").strip() == value, key)

    def drop_keys(self) -> None:
        """Leaves servers with a token file and without keys."""
        del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        self.token_file = self.folder / "token"
        self.token_file.write_text("hidden-wrong")


class BackupsInS3(AwsCase):
    def start_moto(self) -> str:
        """Makes the bucket and a key in KMS. Returns: the key's ARN."""
        log = self.folder / "moto.log"
        with log.open("wb") as output:
            server = subprocess.Popen([self.moto, "-H", "127.0.0.1", "-p", "0"], stdout=output, stderr=output)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        address = self.eventually(lambda: re.search(r"(http://127.0.0.1:(\d+))\D", log.read_text()), 120)
        os.environ.update(AWS_ENDPOINT_URL=address[1], AWS_REGION="us-east-1")
        with contextlib.closing(Http(int(address[2]), timeout=120)) as client:
            self.assertEqual(client.request("PUT", f"/{BUCKET}").status, 200)
            headers = {
                "X-Amz-Target": "TrentService.CreateKey",
                "Authorization": f"AWS4-HMAC-SHA256 Credential={KEY_ID}/20260101/us-east-1/kms/aws4_request, x",
            }
            return client.request("POST", "/", {"Description": "backups"}, headers).json()["KeyMetadata"]["Arn"]

    @classmethod
    def setUpClass(cls) -> None:
        cls.moto = moto.server_program()

    def test_moto_holds_a_backup_and_its_key_for_a_web_identity(self) -> None:
        key = self.start_moto()
        self.drop_keys()
        os.environ.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(self.token_file), AWS_ROLE_ARN=ROLE_ARN)
        self.drill(self.started(), "--key", f"awskms:{key}")

    def test_a_backup_survives_every_passing_fault_and_a_wrong_clock(self) -> None:
        faults = [fault for fault in Fault if fault is not Fault.FULL]
        turns = itertools.cycle(faults)
        tries: dict[tuple[str, str], int] = {}

        def spoil_every_fourth_try(method: str, target: str) -> Fault | None:
            tries[method, target] = tries.get((method, target), 0) + 1
            return next(turns) if tries[method, target] % 4 == 1 else None

        self.s3.choose_fault = spoil_every_fourth_try
        self.s3.clock_ahead_seconds = 7200

        self.drill(self.started(), "--key", "awskms:alias/one")

        self.assertEqual(set(self.s3.faults), set(faults))
        self.assertFalse(any(b"telltale" in content for content in list(self.s3.objects.values())))

    def test_a_job_that_cannot_reach_its_bucket_can_be_cancelled(self) -> None:
        node = self.node("n1").start()
        self.cli(node, "put", "a", "1")
        self.cli(node, "backup", "init", URL)
        self.s3.choose_fault = lambda method, target: Fault.BUSY
        first, again = (node.http("POST", "/v1/admin/backup/create", {"name": "stuck"}).json() for _ in range(2))
        self.eventually(lambda: self.s3.faults[Fault.BUSY])

        self.assertEqual(first["id"], again["id"])
        self.assertIn("is running", self.refusal(node, "backup", "create", "other"))
        self.assertEqual(node.http("POST", "/v1/admin/backup/cancel", {"id": "99"}).status, 404)
        self.assertIn(f"job {first['id']} is cancelled", self.cli(node, "backup", "cancel"))
        self.s3.choose_fault = lambda method, target: None
        self.cli(node, "backup", "create", "later")
        self.assertIn("verify later: done", self.cli(node, "backup", "verify", "later"))
        self.assertNotIn("stuck", self.cli(node, "backup", "list"))

    def test_a_locked_bucket_with_old_listings_holds_a_backup(self) -> None:
        self.s3.has_object_lock = True
        self.s3.old_listing = []
        self.drill(self.started())

    def test_tls_goes_through_a_proxy_to_a_trusted_virtual_host(self) -> None:
        certificate, private = self.folder / "s3.crt", self.folder / "s3.key"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
             "/CN=s3", "-addext", "subjectAltName=DNS:*.s3.localhost", "-keyout", private, "-out", certificate],
            capture_output=True, check=True,
        )  # fmt: skip
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, private)
        self.start_mock(tls)
        proxy = ConnectProxy(self.s3.port)
        self.addCleanup(proxy.close)
        os.environ["HTTPS_PROXY"] = f"http://127.0.0.1:{proxy.port}"
        host = f"s3.localhost:{self.s3.port}"
        node = self.started("--backup-s3-endpoint", f"https://{host}", "--backup-s3-addressing", "virtual")
        self.assertIn("backup.s3.ca_file", self.refusal(node, "backup", "init", URL))
        node.kill()

        self.drill(node.start("--backup-s3-ca-file", str(certificate)))

        self.assertEqual(proxy.asked, {f"{BUCKET}.{host}"})

    def test_refusals_say_what_to_do_and_credentials_rotate(self) -> None:
        file = self.folder / "credentials"
        node = self.started("--backup-s3-credentials-file", str(file))

        def log_in(secret: str, token: str) -> None:
            lines = f"aws_access_key_id={KEY_ID}\naws_secret_access_key={secret}\naws_session_token={token}"
            file.with_suffix(".new").write_text(f"[default]\n{lines}")
            file.with_suffix(".new").replace(file)

        def expect(words: str, *arguments: str) -> None:
            said = self.refusal(node, "backup", "init", *arguments)
            self.assertIn(words, said)
            self.assertNotIn("hidden", said + node.log())

        self.s3.logins[KEY_ID] = ("hidden-secret", "hidden-token")
        expect("no credentials", URL)
        log_in("hidden-secret", "hidden-old")
        expect("renew", URL)
        log_in("hidden-wrong", "hidden-token")
        expect("secret key", URL)
        log_in("hidden-secret", "hidden-token")
        expect("create the bucket", "s3://other")
        expect("NotFoundException", URL, "--key", "awskms:alias/none")
        self.s3.choose_fault = lambda method, _: Fault.FULL if method == "PUT" else None
        expect("the store is full", URL)
        self.s3.choose_fault = lambda *_: None
        self.cli(node, "backup", "init", URL)
        self.cli(node, "backup", "create", "first")

        self.s3.logins[KEY_ID] = ("hidden-next", "")
        log_in("hidden-next", "")

        self.cli(node, "backup", "create", "second")


class BucketRules(AwsCase):
    def objects_in(self, folder: str) -> list[str]:
        return sorted(key for key in list(self.s3.objects) if key.startswith(f"shop/{folder}/"))

    def test_refused_deletes_are_reported_until_the_bucket_allows_them(self) -> None:
        def trouble() -> str:
            return node.http("GET", "/v1/admin/backup").json()["trouble"]

        self.s3.denies_deletes = True
        node = self.started("--backup-interval", "500ms")
        self.cli(node, "put", "a", "1")
        self.cli(node, "backup", "init", URL)
        self.cli(node, "backup", "start", "--every", "1s", "--keep", "1s")

        self.eventually(lambda: "s3:DeleteObject" in trouble())
        self.assertIn("expired backups are not being removed", node.log())
        self.eventually(lambda: metric(node, "kvstore_backup_unremoved_objects") > 0)

        # From here on nothing else expires, so only a retry can remove the objects.
        self.cli(node, "backup", "start", "--every", "1h", "--keep", "1h")
        self.assertNotIn("cannot be removed", self.cli(node, "backup", "create", "--incremental"))
        self.eventually(lambda: "s3:DeleteObject" in trouble())
        expired = self.objects_in("base")[0]
        self.s3.denies_deletes = False

        self.eventually(lambda: not trouble() and metric(node, "kvstore_backup_unremoved_objects") == 0)
        self.assertNotIn(expired, self.s3.objects)

    def test_an_erasure_names_the_old_versions_that_a_bucket_keeps(self) -> None:
        def erase() -> str:
            self.cli(node, "put", "user:42", "telltale")
            self.cli(node, "backup", "create")
            return self.cli(node, "erase", "--prefix", "user:42", "--backups")

        node = self.started()
        self.cli(node, "backup", "init", URL)
        self.assertNotIn("versions", erase())

        self.s3.old_versions = {}

        self.assertRegex(erase(), "(?s)rewrite: done.* remains .*SLOWLOG RESET.*old versions")
        self.assertTrue(any(b"telltale" in content for content in self.s3.old_versions.values()))

    def test_uploads_carry_the_encryption_headers_that_a_policy_requires(self) -> None:
        header = "x-amz-server-side-encryption"
        self.s3.required_sse = {header: "aws:kms", f"{header}-aws-kms-key-id": "alias/bucket"}
        node = self.started()
        self.assertIn("backup.s3.sse", self.refusal(node, "backup", "init", URL))
        node.kill()
        key = ("--backup-s3-sse-kms-key", "alias/bucket")
        self.assert_refuses_to_start(self.server(*key), CONFIG_INVALID, "needs backup.s3.sse")
        self.assert_refuses_to_start(self.server("--backup-s3-sse", "kms"), CONFIG_INVALID, "expected AES256")

        self.drill(node.start("--backup-s3-sse", "aws:kms", *key))

    def test_listings_of_many_pages_lose_no_object(self) -> None:
        """Each page has one key, and foreign keys come before those of the repository."""
        self.s3.page_size = 1
        node = self.started()
        self.cli(node, "backup", "init", URL)
        foreign = {f"shop/{folder}/.{number}": b"" for folder in ("base", "index") for number in range(3)}
        self.s3.objects.update(foreign)
        self.s3.denies_deletes = True
        for name in ("first", "second"):
            self.cli(node, "put", "a", name)
            self.cli(node, "backup", "create", name)
        other = self.node("other").start()
        self.cli(other, "backup", "restore", "--from", URL)
        self.assertEqual(self.cli(other, "get", "a"), "second\n")
        self.s3.denies_deletes = False

        self.cli(node, "backup", "delete", "first")

        self.assertLessEqual(len(set(self.objects_in("index")) - set(foreign)), 2)
        self.assertLessEqual(set(foreign), set(self.s3.objects))
        self.cli(node, "backup", "verify")

    def test_another_writer_is_noticed_on_a_later_page(self) -> None:
        self.s3.page_size = 1
        node = self.started()
        self.cli(node, "backup", "init", URL, "--key", "awskms:alias/one")
        self.cli(node, "backup", "create")
        term, number, digest = self.objects_in("index")[-1].split("-")
        # One index beyond the last known one can be this cluster's own; two cannot.
        self.s3.objects.update({f"{term}-{int(number, 16) + step:016x}-{digest}": b"" for step in (100, 101)})

        self.assertIn("ahead of this cluster", self.refusal(node, "backup", "rotate-key"))


class Roles(AwsCase):
    def setUp(self) -> None:
        super().setUp()
        self.drop_keys()
        self.source = RoleMock(self.s3)
        self.addCleanup(self.source.close)

    def back_up_across_an_expiry(self, node: Server) -> None:
        self.cli(node, "backup", "init", URL, "--key", "awskms:alias/one")

        def expire_at_one_upload(method: str, _: str) -> None:
            if method == "PUT":
                self.s3.choose_fault = lambda *_: None
                self.s3.logins = dict.fromkeys(self.s3.logins, ("", "expired"))

        self.s3.choose_fault = expire_at_one_upload
        self.cli(node, "backup", "create", "first")
        self.assertNotRegex(node.log(), "hidden|ExpiredToken")

    def back_up_with_a_new_token(self, advice: str) -> None:
        node = self.started()
        said = self.refusal(node, "backup", "init", URL)
        self.assertIn(advice, said)
        self.assertNotIn("hidden", said)
        self.token_file.write_text(f"{self.source.token}\n")
        self.back_up_across_an_expiry(node)

    def test_a_web_identity_reaches_s3_and_kms(self) -> None:
        os.environ.update(AWS_WEB_IDENTITY_TOKEN_FILE=str(self.token_file), AWS_ROLE_ARN=ROLE_ARN)
        os.environ["AWS_ENDPOINT_URL_STS"] = self.source.url
        self.back_up_with_a_new_token("403 AccessDenied; check AWS_ROLE_ARN")

    def test_a_container_role_reaches_s3_and_kms(self) -> None:
        os.environ["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = f"{self.source.url}/task?id=1"
        os.environ["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"] = str(self.token_file)
        self.back_up_with_a_new_token("the role of the task or pod")

    def test_an_instance_role_reaches_s3_and_kms(self) -> None:
        os.environ.update(AWS_EC2_METADATA_SERVICE_ENDPOINT=self.source.url, AWS_EC2_METADATA_DISABLED="false")
        self.back_up_across_an_expiry(self.started())


class EncryptedNodes(AwsCase):
    def test_kms_holds_the_key_of_a_data_directory(self) -> None:
        node = self.started("--encryption-key", "awskms:alias/one")
        self.cli(node, "put", "a", "telltale")
        node.kill()
        other = self.server("--encryption-key", "awskms:two")
        self.assert_refuses_to_start(other, ERROR, "not encrypted with this key")

        other.start("--encryption-previous-key", "awskms:alias/one").restart_after_kill()

        self.assertIn("telltale", self.cli(other, "get", "a"))

    def test_a_node_follows_its_alias_to_a_new_key_of_the_same_account(self) -> None:
        node = self.started("--encryption-key", "awskms:alias/one")
        self.cli(node, "put", "a", "telltale")
        node.kill()
        self.s3.aliases["alias/one"] = "foreign"
        self.assert_refuses_to_start(node, ERROR, f"wrapped by awskms:{KMS_KEYS['one']}")
        self.s3.aliases["alias/one"] = "two"
        self.s3.disabled_keys = {"one"}
        self.assert_refuses_to_start(node, ERROR, "former key must still be enabled")

        self.s3.disabled_keys = set()
        node.start().kill()

        self.s3.disabled_keys = {"one"}
        self.assertIn("telltale", self.cli(node.start(), "get", "a"))

    def test_rotations_move_a_running_node_and_its_backups_to_the_new_key_of_an_alias(self) -> None:
        node = self.started("--encryption-key", "awskms:alias/one")
        self.cli(node, "backup", "init", URL, "--key", "awskms:alias/one")
        self.cli(node, "backup", "create")
        self.s3.aliases["alias/one"] = "two"

        self.cli(node, "encryption", "rotate")
        self.cli(node, "backup", "rotate-key")

        self.s3.disabled_keys = {"one"}
        node.restart_after_kill()
        self.cli(node, "backup", "verify")

    def test_a_key_is_reached_in_the_region_of_its_arn_and_with_tls_1_2(self) -> None:
        tls, certificate = old_tls_server(self.folder)
        self.start_mock(tls)
        os.environ.update(AWS_REGION="us-west-2", AWS_CA_BUNDLE=certificate)
        self.started("--encryption-key", f"awskms:{KMS_KEYS['one']}")

    def test_no_saved_file_stays_plain_in_an_encrypted_directory(self) -> None:
        node = self.started()
        self.cli(node, "save-to-file", "all.kvs")
        node.terminate()
        key = ("--encryption-key", "awskms:alias/one")
        enable = [BINARY, "encryption", "enable", str(node.data_dir), *key]

        self.assertIn(b"move it out", subprocess.run(enable, capture_output=True, check=False).stderr)
        (node.data_dir / "files").rename(self.folder / "files")
        subprocess.run(enable, capture_output=True, check=True)

        self.assertIn("would hold unencrypted values", self.refusal(node.start(*key), "save-to-file", "all.kvs"))


if __name__ == "__main__":
    unittest.main()
