"""Links between nodes on loopback that can be cut. What is sent meanwhile arrives after the healing."""

import contextlib
import dataclasses
import os
import pathlib
import socket
import threading
from typing import Any


@dataclasses.dataclass
class Ration:
    """A connection brings a node `size` bytes, and loses all that follow."""

    size: int
    sender: Any = None  # the last node that sent as much


class Links:
    """Every node advertises the address of a relay in this process."""

    def __init__(self) -> None:
        self.listeners: dict[Any, socket.socket] = {}
        self.alone: tuple[Any, ...] = ()
        self.rations: dict[Any, Ration] = {}
        self.changed = threading.Condition()

    def add(self, node: Any) -> str:
        """Returns: the address to advertise."""
        self.listeners[node] = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.accept, args=(node,), daemon=True).start()
        return f"127.0.0.1:{self.listeners[node].getsockname()[1]}"

    def isolate(self, *nodes: Any) -> None:
        """Cuts each of them off from every other node, and heals the rest."""
        with self.changed:
            self.alone = nodes
            self.changed.notify_all()

    def close(self) -> None:
        self.isolate()
        for listener in self.listeners.values():
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def accept(self, node: Any) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listeners[node].accept()
                threading.Thread(target=self.relay, args=(near, node), daemon=True).start()

    def caller_of(self, near: socket.socket) -> Any:
        """The node whose process has the other end. Raises OSError if that is gone."""
        ports = [f"{address[1]:04X}" for address in (near.getpeername(), near.getsockname())]
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines())
        names = {f"socket:[{row[9]}]" for row in rows if [row[1][-4:], row[2][-4:]] == ports}
        for node in filter(lambda node: node.is_running(), self.listeners):
            for path in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):
                    if os.readlink(path) in names:
                        return node
        raise ConnectionResetError

    def relay(self, near: socket.socket, node: Any) -> None:
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", node.peer_port)) as far:
            caller = self.caller_of(near)
            back = threading.Thread(target=self.copy, args=(far, near, node, caller), daemon=True)
            back.start()
            self.copy(near, far, caller, node)
            back.join()

    def copy(self, source: socket.socket, sink: socket.socket, sender: Any, receiver: Any) -> None:
        ends, passed = {sender, receiver}, 0
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                with self.changed:
                    self.changed.wait_for(lambda: ends.isdisjoint(self.alone))
                sink.sendall(data)
                passed += len(data)
                if (ration := self.rations.get(receiver)) and passed >= ration.size:
                    ration.sender = sender
                    while source.recv(1 << 16):
                        pass
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
