"""The parts of Kubernetes that are real: etcd, API server, controllers, scheduler and proxy."""

import base64
import json
import os
import pathlib
import subprocess

from rig_api import API_PORT, API_SERVICE, CERTIFICATE, HOST, KEY, TOKEN, WORK, exchange, run, wait_for

CONTROLLERS = (
    "deployment,replicaset,statefulset,job,disruption,endpointslice,garbagecollector,podgc,namespace,serviceaccount,"
    "root-ca-cert-publisher,persistentvolume-binder,pvc-protection,pv-protection"
)
# Pods get their machine's zone, as by default from Kubernetes 1.35; `kubectl exec` reaches the rig as a WebSocket.
GATES = "PodTopologyLabelsAdmission=true,TranslateStreamCloseWebsocketRequests=false"


def write_kubeconfig(path: pathlib.Path, port: int) -> None:
    authority = base64.b64encode(CERTIFICATE.read_bytes()).decode()
    cluster = {"server": f"https://127.0.0.1:{port}", "certificate-authority-data": authority}
    path.touch(0o600)
    path.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "rig",
        "clusters": [{"name": "rig", "cluster": cluster}],
        "users": [{"name": "rig", "user": {"token": TOKEN}}],
        "contexts": [{"name": "rig", "context": {"cluster": "rig", "user": "rig"}}],
    }))


def is_ready() -> bool:
    try:
        with exchange("GET", "/readyz") as response:
            return response.status == 200
    except OSError:
        return False


def start_control_plane(logs: pathlib.Path) -> list[subprocess.Popen[bytes]]:
    """Also points kubectl and helm at it. The processes end with the rig's namespace."""
    processes = []

    def start(program: str, flags: str) -> None:
        with open(logs / f"{program}.log", "wb") as log:
            processes.append(subprocess.Popen([program, *flags.split()], stdout=log, stderr=log))

    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=rig",
        "-addext", f"subjectAltName=IP:127.0.0.1,IP:{HOST},IP:{API_SERVICE}", "-keyout", KEY, "-out", CERTIFICATE)
    (WORK / "tokens").write_text(f"{TOKEN},rig,rig,system:masters\n")
    config = WORK / "kubeconfig"
    write_kubeconfig(config, API_PORT)
    os.environ.update(KUBECONFIG=str(config), HOME=str(WORK))

    start("etcd", f"--data-dir={WORK}/etcd")
    start("kube-apiserver", f"""
        --etcd-servers=http://127.0.0.1:2379 --advertise-address={HOST} --service-cluster-ip-range=10.96.0.0/16
        --tls-cert-file={CERTIFICATE} --tls-private-key-file={KEY} --token-auth-file={WORK}/tokens
        --authorization-mode=RBAC --service-account-issuer=https://{HOST} --service-account-key-file={CERTIFICATE}
        --service-account-signing-key-file={KEY} --disable-admission-plugins=TaintNodesByCondition
        --enable-priority-and-fairness=false --feature-gates={GATES}""")
    wait_for(f"the API server; see {logs}", is_ready, 120)
    alone = f"--kubeconfig={config} --leader-elect=false --secure-port=0"
    start("kube-controller-manager", f"""
        {alone} --controllers={CONTROLLERS} --root-ca-file={CERTIFICATE} --pvclaimbinder-sync-period=2s""")
    start("kube-scheduler", alone)
    # The zeros keep it from changing settings of the machine's kernel.
    start("kube-proxy", f"""
        --kubeconfig={config} --proxy-mode=nftables --hostname-override=machine-0 --oom-score-adj=0
        --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0""")
    return processes
