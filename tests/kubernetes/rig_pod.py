"""One pod as real processes: in its network, within its image's files, as its user, under its probes."""

import contextlib
import http.client
import pathlib
import shlex
import shutil
import subprocess
import threading
import time

from rig_api import WORK, Object, call, in_background, path_of, run, timestamp
from rig_images import Image
from rig_inputs import Missing, expand, files_of, make_volume, variables_of, write_files
from rig_network import Sandbox, resolver_settings


class Pod:
    """Runs the init containers, and then the first container."""

    def __init__(self, pod: Object, images: dict[str, Image], logs: pathlib.Path) -> None:
        self.pod, self.spec, self.images = pod, pod["spec"], images
        self.namespace, self.name, self.uid = (pod["metadata"][key] for key in ("namespace", "name", "uid"))
        self.sandbox = Sandbox()
        self.folder = WORK / self.sandbox.name
        self.log = logs / f"{self.namespace}.{self.name}.{self.sandbox.name}.log"
        self.log.touch()
        self.volumes: dict[str, pathlib.Path] = {}
        self.secret_versions: dict[str, str] = {}  # by volume
        self.process: subprocess.Popen[bytes] | None = None
        self.stopping = threading.Event()
        self.has_machine = True
        self.failed_liveness_probes = 0
        self.phase, self.is_ready, self.ready_changed = "Pending", False, timestamp()
        self.statuses = {
            each["name"]: {"name": each["name"], "image": each["image"], "ready": False, "restartCount": 0,
                           "state": {"waiting": {"reason": "PodInitializing"}}}
            for each in (*self.spec.get("initContainers", []), *self.spec["containers"])
        }
        in_background(self.live)

    def live(self) -> None:
        containers = [*self.spec.get("initContainers", []), self.spec["containers"][0]]
        self.phase = "Succeeded" if all(map(self.keep_running, containers)) else "Failed"
        self.sandbox.close()
        self.report(containers[-1], ready=False)
        self.stopping.wait()
        call("DELETE", path_of("pods", self.pod), {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})
        shutil.rmtree(self.folder, ignore_errors=True)

    def refresh_secrets(self, versions: dict[tuple[str, str], str]) -> None:
        """`versions` has those of all Secrets, by namespace and name."""
        for volume in self.spec.get("volumes", []):
            name, source = volume["name"], volume.get("secret")
            version = source and versions.get((self.namespace, source["secretName"]))
            if version and name in self.volumes and version != self.secret_versions.get(name):
                self.secret_versions[name] = version
                with contextlib.suppress(Missing, FileNotFoundError):  # The Secret or the pod has just ended.
                    write_files(self.volumes[name], files_of(self.pod, "secret", source), source)

    def report(self, container: Object, **changes: object) -> None:
        self.statuses[container["name"]].update(changes)
        *first, main = self.statuses.values()
        if main["ready"] != self.is_ready:
            self.is_ready, self.ready_changed = main["ready"], timestamp()
        ready = {"type": "Ready", "status": str(self.is_ready), "lastTransitionTime": self.ready_changed}
        with contextlib.suppress(OSError):  # Another pod may have the name by now.
            call("PATCH", path_of("pods", self.pod) + "/status", {"metadata": {"uid": self.uid}, "status": {
                "phase": self.phase, "podIP": self.sandbox.address, "conditions": [ready],
                "initContainerStatuses": first, "containerStatuses": [main],
            }})

    def keep_running(self, container: Object) -> bool:
        """Returns: whether it has ended well."""
        policy, pause = self.spec["restartPolicy"], 0.0
        is_service = policy == "Always" and container in self.spec["containers"]
        while not self.stopping.wait(pause):
            try:
                code = self.run_once(container)
            except Missing as missing:
                reason = "ContainerCreating" if container["image"] in self.images else "ErrImagePull"
                self.report(container, state={"waiting": {"reason": reason, "message": str(missing)}})
                pause = 2
                continue
            tail = self.log.read_text(errors="replace")[-400:] if code else ""
            ended = {"terminated": {"exitCode": code, "reason": "Error" if code else "Completed", "message": tail}}
            if self.stopping.is_set() or policy == "Never" or (code == 0 and not is_service):
                self.report(container, state=ended, ready=False)
                return code == 0
            self.report(container, state={"waiting": {"reason": "CrashLoopBackOff"}}, lastState=ended, ready=False,
                        restartCount=self.statuses[container["name"]]["restartCount"] + 1)
            pause = 0.5 if code < 0 else 5
        return False

    def run_once(self, container: Object) -> int:
        with open(self.log, "ab") as log:
            process = subprocess.Popen(self.command(container), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.process = process
        if container in self.spec["containers"]:
            self.phase = "Running"
        self.report(container, state={"running": {"startedAt": timestamp()}}, ready="readinessProbe" not in container)
        self.watch(container, process)
        if self.has_machine:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(self.spec["terminationGracePeriodSeconds"])
        process.kill()
        return process.wait()

    def watch(self, container: Object, process: subprocess.Popen[bytes]) -> None:
        """Returns when the process has ended, or must end."""
        kinds = ["startupProbe", "livenessProbe", "readinessProbe"]
        due = {kind: 0.0 for kind in kinds if kind in container}
        failures = dict.fromkeys(due, 0)
        while not self.stopping.wait(0.2) and process.poll() is None:
            for kind in ["startupProbe"] if "startupProbe" in due else list(due):
                if time.monotonic() < due[kind]:
                    continue
                due[kind] = time.monotonic() + container[kind]["periodSeconds"]
                passed = self.passes(container, container[kind])
                failures[kind] = 0 if passed else failures[kind] + 1
                failed = failures[kind] >= container[kind]["failureThreshold"]
                self.failed_liveness_probes += kind == "livenessProbe" and not passed
                if kind == "readinessProbe":
                    if (passed or failed) and passed != self.is_ready:
                        self.report(container, ready=passed)
                elif failed:
                    return
                elif kind == "startupProbe" and passed:
                    del due[kind]

    def passes(self, container: Object, probe: Object) -> bool:
        ports = {port.get("name"): port["containerPort"] for port in container.get("ports", [])}
        port = ports.get(probe["httpGet"]["port"], probe["httpGet"]["port"])
        connection = http.client.HTTPConnection(self.sandbox.address, port, timeout=probe["timeoutSeconds"])
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status < 400
        return False

    def command(self, container: Object, words: list[str] | None = None) -> list[str]:
        """Returns: a command that runs `words` in the container, or else the container's own program."""
        if not (image := self.images.get(container["image"])):
            raise Missing(f"the rig has only {', '.join(self.images)}")
        variables = variables_of(self.pod, container)
        own = [*container.get("command", image.entrypoint), *container.get("args", image.arguments)]
        root, account = self.folder / container["name"], self.spec["securityContext"]
        steps = [["hostname", self.name], *self.mounts(container, image, root), [
            "exec", "env", "-i", *(f"{name}={value}" for name, value in (image.variables | variables).items()),
            "/usr/sbin/chroot", f"--userspec={account.get('runAsUser', 65532)}:{account.get('runAsGroup', 65532)}",
            str(root), *(words or [expand(word, variables) for word in own]),
        ]]
        script = "\n".join(map(shlex.join, steps))
        return ["nsenter", f"--net=/run/netns/{self.sandbox.name}", "unshare", "--mount", "--uts", "sh", "-ec", script]

    def mounts(self, container: Object, image: Image, root: pathlib.Path) -> list[list[str]]:
        """Lays out the container's files. Returns: the commands that mount them. The root is always read-only."""
        for volume in self.spec.get("volumes", []):
            if volume["name"] not in self.volumes:
                self.volumes[volume["name"]] = make_volume(self.pod, volume, self.folder)
        if not root.exists():
            (root / "etc").mkdir(parents=True)
            run("cp", "-alT", image.files, root)
            (root / "etc/resolv.conf").write_text(resolver_settings(self.namespace))
            (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{self.sandbox.address} {self.name}\n")
        binds = [(str(root), "/", "ro"), ("/proc", "/proc", "ro"), ("/dev", "/dev", "ro")] + [
            (str(self.volumes[mount["name"]]), mount["mountPath"], "ro" if mount.get("readOnly") else "rw")
            for mount in container.get("volumeMounts", [])
        ]
        for _, path, _ in binds:
            (root / path.lstrip("/")).mkdir(parents=True, exist_ok=True)
        return [["mount", "-o", f"bind,{mode}", source, f"{root}{path}"] for source, path, mode in binds]
