"""Samples what the nodes use, and decides whether that has levelled off."""

# mypy: allow-untyped-calls, allow-untyped-defs, no-check-untyped-defs
import contextlib
import itertools
import pathlib
import statistics

MIB = 1 << 20
# The last quarter of a run may use this much more than the quarter before it: a share, plus an amount.
GROWTH_MAX = 0.1
SLACK = {"memory": 16 * MIB, "disk": 64 * MIB, "repository": 64 * MIB, "threads": 2, "files": 20}


def bytes_in(folder):
    """The children of a split share files with their parent."""
    sizes = {}
    with contextlib.suppress(FileNotFoundError):
        for path in folder.rglob("*"):
            with contextlib.suppress(FileNotFoundError):
                found = path.stat()
                sizes[found.st_ino] = found.st_blocks * 512
    return sum(sizes.values())


def sample(survivor, nodes, repository):
    """A restart would hide a leak, so the figures of a process are those of the node that is never restarted."""
    process = pathlib.Path(f"/proc/{survivor.process.pid}")
    return {
        "memory": survivor.memory_bytes(),
        "threads": len(list((process / "task").iterdir())),
        "files": len(list((process / "fd").iterdir())),
        "disk": sum(bytes_in(node.data_dir) for node in nodes),
        "repository": bytes_in(repository),
    }


def medians_by_quarter(samples):
    quarters = [samples[start:end] for start, end in itertools.pairwise(len(samples) * i // 4 for i in range(5))]
    return {name: [statistics.median_low(each[name] for each in quarter) for quarter in quarters] for name in SLACK}


def still_growing(samples):
    """The medians of the resources that have not levelled off."""
    return {
        name: medians
        for name, medians in medians_by_quarter(samples).items()
        if medians[3] > medians[2] * (1 + GROWTH_MAX) + SLACK[name]
    }
