"""Each Terraform folder against the real providers' schemas, and its tests with mocks. Nothing here has a network."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from common.core import ROOT
from terraform_support import link_providers
from testing.client_readmes import ISOLATED, missing_namespaces


@unittest.skipIf(missing_namespaces("terraform"), "this machine gives no network namespaces")
class Terraform(unittest.TestCase):
    def setUp(self):
        self.copy = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        own_files = shutil.ignore_patterns(".terraform*", "*.tfstate*", "*.tfvars")
        shutil.copytree(ROOT / "terraform", self.copy / "terraform", ignore=own_files)
        (self.copy / "k8s").symlink_to(ROOT / "k8s")
        link_providers(self.copy / "plugins")

    def tofu(self, folder, *words):
        done = subprocess.run(
            [*ISOLATED, "tofu", *words, "-no-color"], cwd=self.copy / "terraform" / folder,
            env={"PATH": os.environ["PATH"], "HOME": str(self.copy)}, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def check(self, folder):
        self.tofu(folder, "fmt", "-check", "-diff", "-recursive")
        self.tofu(folder, "init", "-backend=false", f"-plugin-dir={self.copy}/plugins")
        self.assertNotIn("Warning", self.tofu(folder, "validate"))
        self.assertRegex(self.tofu(folder, "test"), r"[1-9]\d* passed, 0 failed")

    def test_the_module_kvstore(self):
        self.check("modules/kvstore")

    def test_the_module_aws(self):
        self.check("modules/aws")

    def test_the_production_cluster(self):
        self.check("environments/production/cluster")

    def test_the_production_store(self):
        self.check("environments/production/store")
