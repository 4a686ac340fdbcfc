"""Plays cert-manager with openssl, and stands in for definitions of other projects."""

import json

from rig_api import WORK, call, run

NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
USAGES = {"server auth": "serverAuth", "client auth": "clientAuth"}


def define(group: str, kind: str) -> None:
    """The definition accepts any fields."""
    plural = kind.lower() + "s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                 "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]},
    })


class Issuer:
    def __init__(self, namespace: str) -> None:
        self.namespace, self.ca, self.key = namespace, WORK / "issuer.crt", WORK / "issuer.key"
        run("openssl", "req", "-x509", *NEW_KEY, "-subj", "/CN=issuer", "-keyout", self.key, "-out", self.ca)

    def sign(self, name: str, *extensions: str) -> dict[str, str]:
        """Returns: the content of a Secret. It is also in WORK, as NAME.crt and NAME.key."""
        certificate, key = WORK / f"{name}.crt", WORK / f"{name}.key"
        run("openssl", "req", "-x509", *NEW_KEY, "-subj", f"/CN={name}", "-CA", self.ca, "-CAkey", self.key,
            "-keyout", key, "-out", certificate,
            *(f"-addext={each}" for each in ("basicConstraints=CA:FALSE", *extensions)))
        return {"tls.crt": certificate.read_text(), "tls.key": key.read_text(), "ca.crt": self.ca.read_text()}

    def issue_all(self) -> int:
        """Issues or renews each Certificate of the namespace. Returns: their number."""
        certificates = call("GET", f"/apis/cert-manager.io/v1/namespaces/{self.namespace}/certificates")["items"]
        for certificate in certificates:
            spec = certificate["spec"]
            kinds = {"DNS": "dnsNames", "IP": "ipAddresses", "URI": "uris"}
            names = ",".join(f"{kind}:{name}" for kind, field in kinds.items() for name in spec[field])
            usages = ",".join(USAGES[usage] for usage in spec["usages"] if usage in USAGES)
            notes = {"cert-manager.io/certificate-name": certificate["metadata"]["name"]}
            run("kubectl", "apply", "--server-side", "-f", "-", stdin=json.dumps({
                "apiVersion": "v1", "kind": "Secret",
                "metadata": {"name": spec["secretName"], "namespace": self.namespace, "annotations": notes},
                "stringData": self.sign(spec["commonName"], f"subjectAltName={names}", f"extendedKeyUsage={usages}"),
            }))
        return len(certificates)
