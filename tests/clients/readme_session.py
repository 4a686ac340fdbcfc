"""`readme_session.py server|demo|none COMMANDS REPORT` runs commands beside a server on the default ports.

It must be the first process of new network and process namespaces, so that everything ends with it.
"""

import json
import os
import pathlib
import subprocess
import sys
import tempfile

from harness.waiting import wait_until


# The demo is ready once its last sample key is there.
READY = {"server": "/readyz", "demo": "/v1/keys/visits"}


def start(server: str, env: dict[str, str]) -> None:
    process = subprocess.Popen([os.environ["KVSTORE_BIN"], server], env=env, stdout=subprocess.DEVNULL)

    def is_ready() -> bool:
        assert process.poll() is None, f"kvstore {server} exited"
        return subprocess.call(["curl", "-sfo", os.devnull, f"localhost:8080{READY[server]}"], env=env) == 0

    wait_until(is_ready, f"kvstore {server} to become ready")


def main(server: str, commands: str, report: str) -> None:
    assert os.getpid() == 1, "start it by ./dev test readme or ./dev test examples"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    env = {k: v for k, v in os.environ.items() if not k.startswith("KVSTORE_") and not k.lower().endswith("_proxy")}
    env.pop("PYTHONPATH", None)  # The commands see only what a user has installed.
    env |= {"TMPDIR": tempfile.mkdtemp(dir=os.getcwd()), "XDG_CONFIG_HOME": os.getcwd()}
    if server != "none":
        start(server, env)
    outputs = []
    for command in json.loads(commands):
        # Not a pipe, which processes in the background would keep open.
        with tempfile.TemporaryFile("w+") as output:
            code = subprocess.call(command, env=env, stdout=output)
            output.seek(0)
            outputs.append(output.read())
        if code != 0:
            sys.exit(f"{command[0]} ended with exit code {code} after printing:\n{outputs[-1][-1000:]}")
    pathlib.Path(report).write_text(json.dumps(outputs))


if __name__ == "__main__":
    main(*sys.argv[1:])
