"""Plays the kubelets of six machines in three zones. Deleting a Node kills its pods."""

import asyncio
import http
import json
import pathlib
import ssl
import subprocess
import urllib.parse

from websockets.asyncio.server import ServerConnection, serve
from websockets.http11 import Request, Response
from websockets.typing import Subprotocol

from rig_api import CERTIFICATE, HOST, KEY, Mirror, call, in_background
from rig_images import make_images
from rig_pod import Pod

MACHINES = 6
PORT = 10250


def add_machines() -> None:
    """Also brings back those that were deleted."""
    for number in range(MACHINES):
        name = f"machine-{number}"
        labels = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": f"zone-{'abc'[number % 3]}"}
        call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": {
            "capacity": {"cpu": "16", "memory": "64Gi", "pods": "50"},
            "conditions": [{"type": "Ready", "status": "True"}],
            "addresses": [{"type": "InternalIP", "address": HOST}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": PORT}},
        }})


class Kubelet:
    def __init__(self, logs: pathlib.Path) -> None:
        add_machines()
        self.logs, self.images = logs, make_images()
        self.machines, self.wanted = Mirror("/api/v1/nodes"), Mirror("/api/v1/pods")
        self.secrets = Mirror("/api/v1/secrets")
        self.pods: dict[str, Pod] = {}  # all that ever ran, by uid
        in_background(asyncio.run, self.serve())

    def refresh(self) -> None:
        machines = {machine["metadata"]["name"] for machine in self.machines.all()}
        wanted = dict(self.wanted.by_uid)
        for uid, spec in wanted.items():
            if uid not in self.pods and spec["spec"].get("nodeName") in machines:
                self.pods[uid] = Pod(spec, self.images, self.logs)
        secrets = [secret["metadata"] for secret in self.secrets.all()]
        versions = {(secret["namespace"], secret["name"]): secret["resourceVersion"] for secret in secrets}
        for uid, pod in self.pods.items():
            pod.has_machine = pod.spec["nodeName"] in machines
            if not pod.has_machine or uid not in wanted or "deletionTimestamp" in wanted[uid]["metadata"]:
                pod.stopping.set()
            else:
                pod.refresh_secrets(versions)

    def pods_in(self, namespace: str) -> list[Pod]:
        return [pod for pod in list(self.pods.values()) if pod.namespace == namespace]

    def newest(self, namespace: str, name: str) -> Pod:
        return [pod for pod in self.pods_in(namespace) if pod.name == name][-1]

    async def serve(self) -> None:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(CERTIFICATE, KEY)
        protocols = [Subprotocol("v5.channel.k8s.io")]
        async with serve(self.execute, HOST, PORT, ssl=tls, subprotocols=protocols, process_request=self.show_log):
            await asyncio.Future()

    def show_log(self, channel: ServerConnection, request: Request) -> Response | None:
        verb, *pod = request.path.split("/")[1:4]
        if verb == "containerLogs":
            return channel.respond(http.HTTPStatus.OK, self.newest(*pod).log.read_text(errors="replace"))
        if verb != "exec":
            return channel.respond(http.HTTPStatus.NOT_IMPLEMENTED, "the rig has only logs and exec")
        return None

    async def execute(self, channel: ServerConnection) -> None:
        """`kubectl exec`, without input. The first byte of a message names its stream."""
        assert channel.request is not None
        url = urllib.parse.urlsplit(channel.request.path)
        pod = self.newest(*url.path.split("/")[2:4])
        command = pod.command(pod.spec["containers"][0], urllib.parse.parse_qs(url.query)["command"])
        done = await asyncio.to_thread(lambda: subprocess.run(command, input=b"", capture_output=True, check=False))
        causes = [{"reason": "ExitCode", "message": str(done.returncode)}]
        failure = {"status": "Failure", "reason": "NonZeroExitCode", "details": {"causes": causes}}
        outcome = json.dumps(failure if done.returncode else {"status": "Success"}).encode()
        for stream, data in enumerate((done.stdout, done.stderr, outcome), start=1):
            await channel.send(bytes([stream]) + data)
