"""What a pod's spec gives its containers: variables and volumes."""

import base64
import os
import pathlib
import re

from rig_api import API_SERVICE, Object, call
from rig_storage import folder_of


class Missing(Exception):
    """The pod must wait for something that its spec names."""


def load(pod: Object, plural: str, name: str) -> Object:
    if found := call("GET", f"/api/v1/namespaces/{pod['metadata']['namespace']}/{plural}/{name}"):
        return found
    raise Missing(f'{plural} "{name}" not found')


def load_data(pod: Object, kind: str, name: str) -> dict[str, str]:
    data = load(pod, kind.lower() + "s", name).get("data", {})
    return {key: base64.b64decode(value).decode() if kind == "secret" else value for key, value in data.items()}


def field_of(pod: Object, reference: Object) -> str:
    part, field, key = re.findall(r"(\w+)\.(\w+)(?:\['(.+)'\])?", reference["fieldPath"])[0]
    return str(pod[part].get(field, {}).get(key, "") if key else pod[part][field])


def expand(text: str, variables: dict[str, str]) -> str:
    return re.sub(r"\$\((\w+)\)", lambda match: variables.get(match[1], match[0]), text)


def variables_of(pod: Object, container: Object) -> dict[str, str]:
    variables = {"KUBERNETES_SERVICE_HOST": API_SERVICE, "KUBERNETES_SERVICE_PORT": "443"}
    for source in container.get("envFrom", []):
        variables |= load_data(pod, "secret", source["secretRef"]["name"])
    for entry in container.get("env", []):
        if "valueFrom" not in entry:
            variables[entry["name"]] = expand(entry.get("value", ""), variables)
            continue
        [(kind, source)] = entry["valueFrom"].items()
        if kind == "fieldRef":
            variables[entry["name"]] = field_of(pod, source)
        elif source["key"] in (data := load_data(pod, kind.removesuffix("KeyRef"), source["name"])):
            variables[entry["name"]] = data[source["key"]]
        elif not source.get("optional"):
            raise Missing(f"{source['name']} has no key {source['key']}")
    return variables


def files_of(pod: Object, kind: str, source: Object) -> dict[str, str]:
    if kind == "emptyDir":
        return {}
    if kind == "projected":
        parts = (files_of(pod, *item) for part in source["sources"] for item in part.items())
        return {path: text for files in parts for path, text in files.items()}
    if kind == "downwardAPI":
        return {item["path"]: field_of(pod, item["fieldRef"]) for item in source["items"]}
    if kind == "serviceAccountToken":
        path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/serviceaccounts/{pod['spec']['serviceAccountName']}"
        granted = call("POST", path + "/token", {"spec": {"expirationSeconds": 86400}})
        return {source["path"]: granted["status"]["token"]}
    if kind not in ("secret", "configMap"):
        raise Missing(f"the rig has no volumes of the kind {kind}")
    data = load_data(pod, kind, source.get("name") or source["secretName"])
    try:
        return {item["path"]: data[item["key"]] for item in source["items"]} if "items" in source else data
    except KeyError as key:
        raise Missing(f"a {kind} has no key {key}") from key


def make_volume(pod: Object, volume: Object, parent: pathlib.Path) -> pathlib.Path:
    """Owners, modes and links are those that a kubelet makes."""
    [kind] = volume.keys() - {"name"}
    group = pod["spec"]["securityContext"].get("fsGroup", 0)
    if kind == "persistentVolumeClaim":
        folder, files = folder_of(load(pod, "persistentvolumeclaims", volume[kind]["claimName"])), {}
    else:
        folder, files = parent / f"volume-{volume['name']}", files_of(pod, kind, volume[kind])
    folder.mkdir(parents=True, exist_ok=True)
    os.chown(folder, 0, group)
    folder.chmod(0o2777 if kind == "emptyDir" else 0o2775)
    write_files(folder, files, volume[kind])
    return folder


def write_files(folder: pathlib.Path, files: dict[str, str], source: Object) -> None:
    """Also replaces the files of a running pod."""
    for name, text in files.items():
        (folder / "..new").write_text(text)
        (folder / "..new").chmod(source["defaultMode"])
        (folder / "..new").replace(folder / f"..{name}")
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..{name}")
