"""Loopback ports for the servers that tests and tools start."""

import contextlib
import random
import socket

# Below those that Linux gives to outgoing connections: a node that restarts finds its port free.
PORTS = range(10000, 29000)


def claim_port(port: int) -> None:
    """Raises OSError if a test has the port already: it looks free while that test's node is down."""
    with socket.socket(socket.AF_UNIX) as claim:
        claim.bind(f"\0kvstore-test-port-{port}")
        claim.detach()  # Linux frees the name when this process ends.


def free_ports(count: int) -> list[int]:
    """Ports that nobody listens on now, and that no test is given again while this process lives."""
    found: list[int] = []
    while len(found) < count:
        port = random.choice(PORTS)
        with contextlib.closing(socket.socket()) as one, contextlib.suppress(OSError):
            one.bind(("127.0.0.1", port))
            claim_port(port)
            found.append(port)
    return found
