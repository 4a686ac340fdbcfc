"""./dev bench imports: `kvstore import` of a CSV file with --key, beside the same keys and values as JSON Lines.

It fails if the CSV file takes more than twice as long, or if its memory grows with the number of rows.
"""

# mypy: allow-untyped-calls
import argparse
import csv
import dataclasses
import json
import pathlib
import random
import subprocess
import sys
import tempfile

from feeds import Meter, sites
from harness.server import BINARY, clean_environment

RATIO_MIN = 0.5
# Between a quarter of the rows and all. The queue of records that wait for the server varies by this much.
GROWTH_MB_MAX = 20
# A child's peak memory starts at that of its parent, so a small process starts the command and reports on it.
LAUNCHER = """import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)"""


@dataclasses.dataclass
class Cost:
    wall: float
    client_cpu: float
    server_cpu: float
    peak_mb: float


def write_files(folder: pathlib.Path, count: int) -> None:
    chance = random.Random(1)
    with (folder / "rows.csv").open("w", newline="") as table, (folder / "records.ndjson").open("w") as records:
        writer = csv.writer(table)
        for number in range(count):
            row = {
                "id": number, "name": f"customer {chance.randbytes(4).hex()}", "zip": f"{chance.randrange(10**5):05}",
                "total": chance.randrange(10**6) / 100, "status": chance.choice(("open", "paid", "sent, late")),
                "day": f"2026-{chance.randint(1, 12):02}-{chance.randint(1, 28):02}", "items": chance.randrange(20),
            }  # fmt: skip
            writer.writerows([row.keys(), row.values()] if number == 0 else [row.values()])
            records.write(json.dumps({"key": f"row:{number}", "value": json.dumps(row, separators=(",", ":"))}) + "\n")


def measure(label: str, count: int, *command: str | pathlib.Path) -> Cost:
    """Imports into a new server."""
    with sites() as test:
        site = test.site("import")
        with Meter(site) as meter:
            done = subprocess.run(
                [sys.executable, "-c", LAUNCHER, *command, "--url", site.url],
                env=clean_environment(), capture_output=True, text=True, check=False,
            )  # fmt: skip
    if done.returncode != 0 or f"imported {count:,} keys" not in done.stderr:
        sys.exit(done.stderr)
    client_cpu, peak_mb = map(float, done.stdout.split())
    print(f"{label}: {count / meter.wall:,.0f} rows/s; CPU of the server {meter.cpu[0]:.2f} s, "
          f"of the client {client_cpu:.2f} s; the client's peak memory {peak_mb:.0f} MB")  # fmt: skip
    return Cost(meter.wall, client_cpu, meter.cpu[0], peak_mb)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=1_000_000, help="rows in the file [1000000]")
    parser.add_argument("--baseline", default=BINARY, help="the program that imports the JSON Lines [this one]")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        command: list[str | pathlib.Path] = [BINARY, "import", folder / "rows.csv", "--key", "id", "--prefix", "row:"]
        write_files(folder, options.rows // 4)
        quarter = measure("CSV, a quarter", options.rows // 4, *command)
        write_files(folder, options.rows)
        table = measure("CSV", options.rows, *command)
        lines = measure("JSON Lines", options.rows, options.baseline, "import", folder / "records.ndjson")
    by_time = lines.wall / table.wall
    by_cpu = (lines.client_cpu + lines.server_cpu) / (table.client_cpu + table.server_cpu)
    growth = table.peak_mb - quarter.peak_mb
    print(f"rate of CSV to JSON Lines: {by_time:.2f} by time, {by_cpu:.2f} by CPU time (target {RATIO_MIN})")
    print(f"memory for four times the rows: {growth:+.0f} MB (at most {GROWTH_MB_MAX})")
    sys.exit(0 if by_time >= RATIO_MIN and growth <= GROWTH_MB_MAX else 1)


if __name__ == "__main__":
    main()
