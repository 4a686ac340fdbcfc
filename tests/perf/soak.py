"""./dev bench soak: one node stays within its memory budget under loads that strain it.

Each round adds data, changes the size of values, and then either expires many keys at once or
ends a large lease. At the end the node is killed and started, and every value is read back.
It fails if the peak of resident memory exceeds the budget by more than 100 MiB.
"""

# mypy: allow-untyped-calls
import argparse
import base64
import contextlib
import dataclasses
import os
import pathlib
import random
import re
import shlex
import sys
import tempfile
import time
import zlib
from collections.abc import Iterator
from typing import Any

from harness.server import Http, Redis
from harness.waiting import assert_eventually
from servers import Installed

MIB = 1 << 20
ALLOWANCE_MIB = 100
TIMEOUT_SECONDS = 300
BATCH_BYTES = MIB
BATCH_KEYS = 1_000
BULK_SIZES = (16_000, 4_000, 64_000, 8_000, 500_000)
CHURN_SIZES = (500, 3_000, 800, 6_000, 1_200, 2_000, 4_500)
CHURN_KEPT_EVERY = 20
EXPIRING_KEYS = 200_000
EXPIRING_KEYS_A_SECOND = 10_000  # written, at least
LEASED_KEYS = 800
LEASED_BYTES = 500_000
LEASE_SECONDS = 10

# Values are slices of this text, which LZ4 cannot compress.
TEXT = base64.b64encode(random.Random(1).randbytes(6 * MIB))


def connect(node: Any) -> Any:
    return Redis(node.port, timeout=TIMEOUT_SECONDS)


def value_of(key: bytes, size: int) -> bytes:
    start = zlib.crc32(key) % (len(TEXT) - size)
    return TEXT[start:start + size]


@dataclasses.dataclass(frozen=True)
class Series:
    """Numbered keys with values of one size."""

    prefix: str
    numbers: range
    size: int

    def batches(self) -> Iterator[list[bytes]]:
        step = max(1, min(BATCH_KEYS, BATCH_BYTES // self.size))
        prefix = self.prefix.encode()
        for first in range(0, len(self.numbers), step):
            yield [b"%b:%07d" % (prefix, number) for number in self.numbers[first:first + step]]

    def write(self, client: Any, *options: str | int) -> None:
        for keys in self.batches():
            if options:
                replies = client.pipeline([("SET", key, value_of(key, self.size), *options) for key in keys])
            else:
                replies = [client("MSET", *(word for key in keys for word in (key, value_of(key, self.size))))]
            assert set(replies) == {"OK"}, set(replies)

    def verify(self, client: Any) -> None:
        for keys in self.batches():
            for key, value in zip(keys, client("MGET", *keys), strict=True):
                assert value == value_of(key, self.size), f"{key!r} is missing or has a wrong value"


class Soak:
    """The node, and the series that it must hold."""

    def __init__(self, node: Any, budget_mib: int, limit_mib: int, cores: float) -> None:
        self.node = node
        self.cores = cores
        self.budget_mib = budget_mib
        self.limit_mib = limit_mib
        self.kept: list[Series] = []
        self.peak_mib = 0
        self.began = time.monotonic()
        self.client: Any = None

    def start(self) -> None:
        self.node.start()
        self.client = connect(self.node)
        self.finish_step("started")

    def finish_step(self, step: str) -> None:
        """Each step runs at full speed. The pause after it keeps the average CPU use at `cores`."""
        self.check_memory(step)
        used = sum(os.times()[:4]) + sum(self.node.cpu_ticks())
        time.sleep(max(0, self.began + used / self.cores - time.monotonic()))

    def check_memory(self, step: str) -> None:
        """The kernel keeps the peak, so none is missed between two calls."""
        status = pathlib.Path(f"/proc/{self.node.process.pid}/status").read_text()
        found = re.search(r"VmHWM:\s+(\d+)", status)
        assert found, "the node has exited"
        peak_mib = int(found[1]) // 1024
        self.peak_mib = max(self.peak_mib, peak_mib)
        elapsed = time.monotonic() - self.began
        print(f"{elapsed:5.0f} s  {self.node.rss_bytes() // MIB:4} MiB, peak {peak_mib:4}  {step}", flush=True)
        assert peak_mib <= self.limit_mib, f"the node exceeded the limit of {self.limit_mib} MiB"

    def call(self, method: str, target: str, body: Any = None) -> Any:
        with contextlib.closing(Http(self.node.http_port, timeout=TIMEOUT_SECONDS)) as http:
            response = http.request(method, target, body, {"Content-Type": "application/json"})
        assert response.status < 300, (method, target, response.status, response.data)
        return response

    def wait_for_only_kept_keys(self) -> None:
        count = sum(len(series.numbers) for series in self.kept)
        assert_eventually(lambda: bool(self.client("DBSIZE") == count), f"exactly {count} keys", TIMEOUT_SECONDS)

    def add_data(self, number: int, total_bytes: int) -> None:
        size = BULK_SIZES[number % len(BULK_SIZES)]
        self.kept.append(Series(f"data{number}", range(-(-total_bytes // size)), size))
        self.kept[-1].write(self.client)
        self.finish_step(f"added {total_bytes // MIB} MiB in values of {size} bytes")

    def churn(self, number: int) -> None:
        """Leaves a few values in every page of memory that it fills."""
        size = CHURN_SIZES[number % len(CHURN_SIZES)]
        series = Series(f"churn{number}", range(self.budget_mib * MIB // 3 // size), size)
        series.write(self.client)
        for keys in series.batches():
            self.client("DEL", *(key for key in keys if int(key[-7:]) % CHURN_KEPT_EVERY != 0))
        self.kept.append(dataclasses.replace(series, numbers=series.numbers[::CHURN_KEPT_EVERY]))
        self.finish_step(f"wrote and thinned out values of {size} bytes")

    def expire_many(self, number: int) -> None:
        moment = time.time() + EXPIRING_KEYS / EXPIRING_KEYS_A_SECOND
        Series(f"expiring{number}", range(EXPIRING_KEYS), 20).write(self.client, "PXAT", int(moment * 1000))
        self.wait_for_only_kept_keys()
        self.finish_step(f"{EXPIRING_KEYS:,} keys expired")

    def end_lease(self, number: int, *, revokes: bool) -> None:
        ttl_seconds = TIMEOUT_SECONDS if revokes else LEASE_SECONDS
        lease = self.call("POST", "/v1/leases", {"ttl_seconds": ttl_seconds}).json()["lease"]
        for keys in Series(f"leased{number}", range(LEASED_KEYS), LEASED_BYTES).batches():
            self.call("POST", f"/v1/leases/{lease}/keep")
            for key in keys:
                body = b'{"value":"%b"}' % value_of(key, LEASED_BYTES)
                self.call("PUT", f"/v1/keys/{key.decode()}?lease={lease}", body)
        if revokes:
            self.call("DELETE", f"/v1/leases/{lease}")
        self.wait_for_only_kept_keys()
        ending = "was revoked" if revokes else "expired"
        self.check_memory(f"a lease of {LEASED_KEYS * LEASED_BYTES // MIB} MiB {ending}")

    def run_round(self, number: int, data_bytes: int) -> None:
        self.add_data(number, data_bytes)
        self.churn(len(CHURN_SIZES) + number)
        if number % 2 == 0:
            self.expire_many(number)
        else:
            self.end_lease(number, revokes=number % 4 == 3)
        series = random.Random(number).choice(self.kept)
        dataclasses.replace(series, numbers=series.numbers[::10]).verify(self.client)

    def run(self, minutes: float, data_mib: int) -> None:
        self.start()
        for number in range(len(CHURN_SIZES)):  # while all data still fits into memory
            self.churn(number)
        rounds = max(4, round(minutes))
        for number in range(rounds):
            self.run_round(number, -(-data_mib * MIB // rounds))
            time.sleep(max(0, self.began + 60 * minutes * (number + 1) / rounds - time.monotonic()))
        self.end_lease(rounds, revokes=True)  # no pause follows, so the start has to apply it again
        self.client.close()
        self.node.stop()
        self.start()
        self.wait_for_only_kept_keys()
        for series in self.kept:
            series.verify(self.client)
        self.finish_step(f"verified {sum(len(series.numbers) * series.size for series in self.kept) // MIB} MiB")
        self.check_memory("finished")
        self.client.close()
        self.node.end()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default=os.environ.get("KVSTORE_BIN", "bin/kvstore"))
    parser.add_argument("--minutes", type=float, default=30)
    parser.add_argument("--limit-mib", type=int, default=512, help="the node's memory; half of it is the budget")
    parser.add_argument("--data-mib", type=int, help="the data that stays; by default ten times the limit")
    parser.add_argument("--cores", type=float, default=0.2, help="the average CPU use of client and node, at most")
    parser.add_argument("--wrapper", default="", help="a command that execs the node, for example in a control group")
    options = parser.parse_args()
    budget_mib = options.limit_mib // 2
    with tempfile.TemporaryDirectory(prefix="kvstore-soak-") as name:
        binary = os.path.abspath(options.binary)
        node: Any = Installed(binary, pathlib.Path(name), "--lsm-memory-bytes", f"{budget_mib}MiB")
        node.command[:0] = shlex.split(options.wrapper)
        soak = Soak(node, budget_mib, options.limit_mib, options.cores)
        try:
            soak.run(options.minutes, options.data_mib or 10 * options.limit_mib)
        except Exception:
            print(node.log_path.read_text(errors="replace")[-2000:], file=sys.stderr)
            raise
        finally:
            node.stop()
    cores = sum(os.times()[:4]) / (time.monotonic() - soak.began)
    print(f"peak {soak.peak_mib} MiB resident, at most {budget_mib + ALLOWANCE_MIB} allowed; "
          f"client and node used {cores:.2f} cores")  # fmt: skip
    return 0 if soak.peak_mib <= budget_mib + ALLOWANCE_MIB else 1


if __name__ == "__main__":
    sys.exit(main())
