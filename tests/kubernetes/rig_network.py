"""The rig's network: a namespace for each pod, and the name service. No route leads out of it."""

import contextlib
import ipaddress
import itertools
import pathlib
import socket
import struct
import time

from rig_api import HOST, Mirror, in_background, run

NUMBERS = itertools.count(1)


def set_up_host() -> None:
    run("ip", "-batch", "-", stdin=f"""link set lo up
        link add host type veth peer name nowhere
        address add {HOST}/32 dev host
        link set host up
        link set nowhere up
        route add 10.0.0.0/8 dev host
        netns add first""")
    pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


def resolver_settings(namespace: str) -> str:
    return f"nameserver {HOST}\nsearch {namespace}.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"


class Sandbox:
    """A pod's network. Every pod gets a new address."""

    def __init__(self) -> None:
        number = next(NUMBERS)
        self.name, self.address = f"pod{number}", str(ipaddress.ip_address(HOST) + number)
        run("ip", "-batch", "-", stdin=f"""netns add {self.name}
            link add {self.name} type veth peer name eth0 netns {self.name}
            link set {self.name} up
            route add {self.address} dev {self.name}""")
        run("ip", "-n", self.name, "-batch", "-", stdin=f"""link set lo up
            address add {self.address}/32 dev eth0
            link set eth0 up
            route add default via {HOST} dev eth0 onlink""")

    def close(self) -> None:
        run("ip", "-batch", "-", stdin=f"link delete {self.name}\nnetns delete {self.name}")


class NameService:
    """Answers for Services and their pods, from what it knew `delay_seconds` ago."""

    def __init__(self) -> None:
        self.delay_seconds = 0.0
        self.services = Mirror("/api/v1/services")
        self.slices = Mirror("/apis/discovery.k8s.io/v1/endpointslices")
        self.history: list[tuple[float, dict[str, list[str]]]] = [(float("-inf"), {})]
        in_background(self.serve)

    def refresh(self) -> None:
        records: dict[str, list[str]] = {}
        for service in self.services.all():
            if (address := service["spec"].get("clusterIP", "None")) != "None":
                records["{name}.{namespace}".format(**service["metadata"])] = [address]
        for piece in self.slices.all():
            labels = piece["metadata"]["labels"]
            domain = f"{labels['kubernetes.io/service-name']}.{piece['metadata']['namespace']}"
            for endpoint in piece["endpoints"] or []:
                if endpoint["conditions"]["ready"] and "service.kubernetes.io/headless" in labels:
                    for name in (domain, f"{endpoint.get('hostname')}.{domain}"):
                        records.setdefault(name, []).extend(endpoint["addresses"])
        if records != self.history[-1][1]:
            self.history.append((time.monotonic(), records))

    def serve(self) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as listener:
            listener.bind((HOST, 53))
            while True:
                query, sender = listener.recvfrom(512)
                listener.sendto(self.answer(query), sender)

    def answer(self, query: bytes) -> bytes:
        at, labels = 12, []
        while size := query[at]:
            labels.append(query[at + 1:at + 1 + size].decode().lower())
            at += 1 + size
        then = time.monotonic() - self.delay_seconds
        records = next(records for since, records in reversed(self.history) if since <= then)
        known = records.get(".".join(labels[:-3]), []) if labels[-3:] == ["svc", "cluster", "local"] else []
        addresses = known if query[at + 1:at + 3] == b"\0\1" else []
        head = query[:2] + struct.pack("!5H", 0x8580 if known else 0x8583, 1, len(addresses), 0, 0)
        rows = (struct.pack("!3HIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(address) for address in addresses)
        return head + query[12:at + 5] + b"".join(rows)


def relay(listener: socket.socket, port: int) -> None:
    """Passes each connection on to a port of the rig's loopback."""

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    def join(near: socket.socket) -> None:
        with near, socket.create_connection(("127.0.0.1", port)) as far:
            back = in_background(copy, far, near)
            copy(near, far)
            back.join()

    while True:
        in_background(join, listener.accept()[0])
