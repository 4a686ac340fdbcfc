"""Backups, schedules and certificates under the operator."""

import json
import time

from rig import S3_VARIABLES
from rig_api import WORK, timestamp, wait_for
from rig_case import OperatorCase

REPOSITORY = {"url": "s3://vault/shop", "key": "file:/etc/kvstore/secrets/backup-key/key"}
ACCESS = {"envFromSecrets": ["s3"], "mountSecrets": ["backup-key"]}


class Backups(OperatorCase):
    def status(self, name):
        return self.resource(f"kvstorebackups/{name}")["status"]

    def assert_ends(self, name, phase="Complete"):
        wait_for(name, lambda: self.status(name).get("phase") in ("Complete", "Failed"))
        self.assertEqual(self.status(name)["phase"], phase, self.status(name))

    def test_backs_up_archives_and_restores(self):
        variables = " ".join(f"--from-literal={name}={value}" for name, value in S3_VARIABLES.items())
        self.sh(f"kubectl create secret generic s3 {variables}")
        self.sh("kubectl create secret generic backup-key --from-literal=key=$(openssl rand -hex 32)")
        self.create(**ACCESS)
        self.kvstore("put city Utrecht")

        self.sh("kubectl apply -f k8s/operator/examples/backup.yaml")
        wait_for("the reason", lambda: "spec.backup.url" in self.status("before-sale").get("message", ""))
        self.change(backup=REPOSITORY)
        self.assert_ends("before-sale")
        self.assertTrue(self.status("before-sale")["verified"])

        self.kvstore("put city Delft")
        self.sh("kubectl apply -f k8s/operator/examples/restore.yaml")
        self.apply("KVStoreBackup", "wrong", cluster="shop", restore={"backup": "absent"})
        self.apply("KVStoreBackup", "small", cluster="shop", incremental=True)
        self.assert_ends("look-back")
        self.assert_ends("wrong", "Failed")
        self.assert_ends("small")
        self.assertEqual(self.kvstore("get city --keyspace before-sale"), "Utrecht")

        self.check_schedule()

        self.change(backup={"url": "s3://vault/plain", "key": "none"})
        self.apply("KVStoreBackup", "plain", cluster="shop")
        self.assert_ends("plain")

        self.name = "copy"
        self.create(replicas=1, **ACCESS)
        self.apply("KVStoreBackup", "all", cluster="copy",
                   restore={"backup": "before-sale", "from": REPOSITORY, "replace": True})
        self.assert_ends("all")
        self.assertEqual(self.kvstore("get city"), "Utrecht")

    def check_schedule(self):
        self.sh("kubectl apply -f k8s/operator/examples/schedule.yaml")
        self.wait_until(path="kvstoreschedules/daily")
        moment = timestamp()
        time.sleep(1)  # duration: timestamps have whole seconds, and the next write must be later
        self.kvstore("put city Leiden")
        wait_for("the archive", lambda: self.resource("kvstoreschedules/daily")["status"]["lastSuccess"] > moment)
        self.apply("KVStoreBackup", "then", cluster="shop",
                   restore={"toTime": moment, "keyspace": "default", "as": "then"})
        self.assert_ends("then")
        self.assertEqual(self.kvstore("get city --keyspace then"), "Delft")

        self.sh("kubectl delete kvstoreschedule daily")
        wait_for("its end", lambda: "schedule" not in json.loads(self.kvstore("backup status -o json")))


class Certificates(OperatorCase):
    def put_authority(self, signer, trusted):
        self.sh(f"""cd {WORK}; cat {trusted} >trusted.crt
            kubectl create secret generic shop-ca --dry-run=client -o yaml --from-file=ca.crt=trusted.crt \
                --from-file=tls.crt={signer}/ca.crt --from-file=tls.key={signer}/ca.key | kubectl apply -f -""")

    def test_a_new_authority_reaches_the_pods_without_a_failed_request(self):
        self.sh(f'for name in old new; do "$KVSTORE_BIN" cert create-ca --dir {WORK}/$name; done')
        self.put_authority("old", "old/ca.crt new/ca.crt")
        self.create(tls={"existingSecret": "shop-ca"})

        with self.no_failed_request("change the authority"):
            self.put_authority("new", "old/ca.crt new/ca.crt")
            self.wait_until("Upgrading")
            self.wait_until()

        for pod in self.uids("pods"):
            self.sh(f"openssl s_client -verify_return_error -CAfile {WORK}/new/ca.crt "
                    f"{pod}.shop-nodes.{self.namespace}:8080")
