"""A Kubernetes cluster on one machine, without containers. README.md says what is real in it.

./dev starts this as the first process of new namespaces, so that everything ends with it.
"""

import os
import pathlib
import socket
import sys
import threading
import time

from harness import s3_mock
from rig_api import API_PORT, HOST, WORK, call, in_background, run, wait_for
from rig_control import start_control_plane, write_kubeconfig
from rig_kubelet import Kubelet
from rig_network import NameService, relay, resolver_settings, set_up_host
from rig_storage import Storage

S3_PORT = 9000
S3_VARIABLES = {
    "AWS_ENDPOINT_URL_S3": f"http://{HOST}:{S3_PORT}", "AWS_REGION": s3_mock.REGION,
    "AWS_ACCESS_KEY_ID": s3_mock.KEY_ID, "AWS_SECRET_ACCESS_KEY": s3_mock.SECRET,
}


class Rig:
    def __init__(self) -> None:
        if os.getpid() != 1:
            raise SystemExit("the rig changes mounts and routes; start it by `./dev kubernetes test` or `rig`")
        self.folder = pathlib.Path(os.environ["KVSTORE_RIG_FOLDER"])
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            del os.environ[name]
        os.umask(0o022)
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        WORK.mkdir()
        use_own_name_service()
        set_up_host()
        self.processes = start_control_plane(self.folder)
        self.kubelet, self.storage, self.names = Kubelet(self.folder), Storage(), NameService()
        self.s3 = s3_mock.S3Mock()
        self.s3.page_size = 1000
        in_background(relay, socket.create_server((HOST, S3_PORT)), self.s3.port)
        in_background(self.keep_current)
        wait_for("the controllers", lambda: call("GET", "/api/v1/namespaces/default/serviceaccounts/default"), 120)

    def keep_current(self) -> None:
        while True:
            self.storage.refresh()
            self.kubelet.refresh()
            self.names.refresh()
            time.sleep(0.2)  # duration: the period of the control loop


def use_own_name_service() -> None:
    (WORK / "resolv.conf").write_text(resolver_settings("default"))
    settings = pathlib.Path("/etc/resolv.conf").resolve()
    if settings.is_relative_to("/run"):
        run("install", "-D", WORK / "resolv.conf", settings)
    else:
        run("mount", "--bind", WORK / "resolv.conf", settings)


def serve_by_hand(listener: socket.socket) -> None:
    """`listener` was bound outside, and is the only way in."""
    rig = Rig()
    write_kubeconfig(rig.folder / "kubeconfig", listener.getsockname()[1])
    (rig.folder / "s3.env").write_text("".join(f"{name}={value}\n" for name, value in S3_VARIABLES.items()))
    in_background(relay, listener, API_PORT)
    print(f"""The rig runs until Ctrl-C. In another shell:

  export KUBECONFIG={rig.folder}/kubeconfig PATH={os.environ['PATH'].split(':')[0]}:$PATH

Images: {', '.join(rig.kubelet.images)}
Bucket: s3://{s3_mock.BUCKET}, with the variables in {rig.folder}/s3.env""", flush=True)
    threading.Event().wait()


if __name__ == "__main__":
    serve_by_hand(socket.socket(fileno=int(sys.argv[1])))
