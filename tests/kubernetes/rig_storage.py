"""The rig's storage class: a file system in memory for each claim, of its size, and tied to one machine."""

import pathlib

from rig_api import WORK, Mirror, Object, call, path_of, run


def folder_of(claim: Object) -> pathlib.Path:
    return WORK / f"volume-{claim['metadata']['uid']}"


class Storage:
    def __init__(self) -> None:
        self.claims = Mirror("/api/v1/persistentvolumeclaims")
        self.sizes: dict[pathlib.Path, str] = {}
        call("POST", "/apis/storage.k8s.io/v1/storageclasses", {
            "metadata": {"name": "rig", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kvstore.io/rig", "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True,
        })

    def refresh(self) -> None:
        claims = {folder_of(claim): claim for claim in self.claims.all()}
        for folder, claim in claims.items():
            size = claim["spec"]["resources"]["requests"]["storage"]
            machine = claim["metadata"].get("annotations", {}).get("volume.kubernetes.io/selected-node")
            if not machine or self.sizes.get(folder) == size:
                continue
            if folder in self.sizes:
                run("mount", "-o", f"remount,size={size.rstrip('i')}", folder)
                grown = {"status": {"capacity": {"storage": size}}}
                call("PATCH", path_of("persistentvolumeclaims", claim) + "/status", grown)
            else:
                provision(claim, machine, size)
            self.sizes[folder] = size
        for folder in self.sizes.keys() - claims.keys():
            del self.sizes[folder]
            run("umount", "--lazy", folder)
            call("DELETE", f"/api/v1/persistentvolumes/{folder.name}")


def provision(claim: Object, machine: str, size: str) -> None:
    folder = folder_of(claim)
    run("mount", "--mkdir", "-t", "tmpfs", "-o", f"mode=755,size={size.rstrip('i')}", "tmpfs", folder)
    there = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
    call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": folder.name}, "spec": {
        "capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(folder)},
        "storageClassName": claim["spec"]["storageClassName"],
        "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [there]}]}},
    }})
