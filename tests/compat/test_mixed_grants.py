"""Release 0.3.0 never meets a grant on a single key, which it could only take for a prefix."""

import unittest

from harness.mixed_cluster import UPGRADE, MixedClusterTestCase
from harness.released import V0_3_0
from harness.security import basic, grant
from harness.server import BINARY

ONE_KEY = ("PUT", "/v1/security/roles/r", {"grants": [grant("read", "one") | {"exact": True}]})
COMMON_NAME = ("POST", "/v1/security/users", {"name": "system:apiserver", "password": False})


class MixedGrants(MixedClusterTestCase):
    release = V0_3_0

    def test_single_keys_and_common_names_wait_for_the_upgrade(self):
        old, ours = self.mixed_cluster(self.released, BINARY)
        admin = basic("admin", ours.http("POST", "/v1/security/enable").json()["password"])
        for request in (ONE_KEY, COMMON_NAME):
            self.assertIn(b"cluster version 4", ours.http(*request, admin).data)
            self.assertEqual(old.http(*request, admin).status, 400)

        self.restart_with(old, BINARY)
        self.eventually(lambda: ours.http("POST", UPGRADE).status == 200)

        for request in (ONE_KEY, COMMON_NAME):
            self.eventually(lambda request=request: ours.http(*request, admin).status == 200)


if __name__ == "__main__":
    unittest.main()
