"""Nodes that faults can be done to: each with a host, a disk and a clock of its own where they are to be had."""

import os
import shutil

from harness.chaos.clock import Clock, build as build_clock
from harness.chaos.disks import DISK_BYTES, Disk, LittleCpu, NotHere, SlowDisk
from harness.cluster import ClusterNode
from harness.server import clean_environment


class ChaosNode(ClusterNode):
    """A node whose addresses stay.

    `disk`, `slow_disk`, `cpu` and `clock` are None where this machine gives us none.
    """

    disk = slow_disk = cpu = clock = None

    def __init__(self, folder, name, host, ports, prefix, *flags):
        super().__init__(folder, name, ports[0], *flags)
        self.host = host
        self.ports = ports
        self.prefix = prefix

    @property
    def peer_address(self):
        return f"{self.host}:{self.peer_port}"

    def command(self, *more):
        words = super().command(*more)
        for flag, port in zip(("peer", "http", "resp", "grpc"), self.ports, strict=True):
            words[words.index(f"--{flag}-addr") + 1] = f"{self.host}:{port}"
        return [*self.prefix, *words]

    def environment(self):
        return {**clean_environment(), **(self.clock.environment() if self.clock else {})}

    def use_disk(self, disk):
        self.disk = disk
        self.data_dir = disk.place / "data"

    def lose_disk(self):
        """What it had on its disk is gone; it must not run."""
        shutil.rmtree(self.data_dir)


class Equipment:
    """Gives nodes what faults need, and tells what cannot be had here, and why."""

    def __init__(self, folder, cleanup, disk_bytes=DISK_BYTES):
        self.disk_bytes = disk_bytes
        self.folder = folder
        self.cleanup = cleanup
        self.missing = {}

    def equip(self, node):
        """Before its first start."""
        self.attempt("full disks", lambda: self.give_disk(node))
        if node.disk is not None:
            self.attempt("slow disks", lambda: self.give(node, "slow_disk", SlowDisk(node.disk, node.name)))
        self.attempt("little CPU", lambda: self.give(node, "cpu", LittleCpu(node.name)))
        self.attempt("clock jumps", lambda: self.give_clock(node))

    def attempt(self, what, give):
        try:
            give()
        except NotHere as why:
            self.missing.setdefault(what, str(why))

    def give_disk(self, node):
        disk = Disk(self.folder, node.name, self.disk_bytes)
        self.cleanup(disk.close)
        node.use_disk(disk)

    def give(self, node, name, tool):
        self.cleanup(tool.close)
        setattr(node, name, tool)

    def give_clock(self, node):
        library = self.folder / "clock.so"
        if not os.path.exists(library):
            build_clock(self.folder)
        node.clock = Clock(library, self.folder, node.name)
