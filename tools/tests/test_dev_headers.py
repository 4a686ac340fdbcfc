"""Header proofs find a missing include, although they start from precompiled headers."""

import pathlib
import tempfile
import unittest
from unittest import mock

from linting import header_proofs


class HeaderProofs(unittest.TestCase):
    def test_a_header_gets_only_what_it_includes(self) -> None:
        texts = {f"user{at}.h": '#include "shared.h"\nShared make();\n' for at in range(header_proofs.USERS_MIN)}
        texts |= {
            "shared.h": "struct Shared {};\n",
            "indirect.h": '#include "user0.h"\nShared other();\n',
            "forgets.h": "Shared make();\n",
            "forgets_another.h": '#include "shared.h"\nOther make();\n',
            "sometimes.h": '#ifdef NEVER\n#include "shared.h"\n#endif\nShared make();\n',
        }
        sources = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in texts.items():
            (sources / name).write_text("#pragma once\n" + text)

        with mock.patch.object(header_proofs, "say"):
            counts = header_proofs.prove(list(texts), sources)

        self.assertIn("indirect.h", dict(header_proofs.by_start(list(texts), sources))["shared.h"])
        failed = [name.split()[0] for name, _ in counts.failures]
        self.assertCountEqual(failed, ["forgets.h", "forgets_another.h", "sometimes.h"])
        self.assertEqual(counts.passed, len(texts) - len(failed))


if __name__ == "__main__":
    unittest.main()
