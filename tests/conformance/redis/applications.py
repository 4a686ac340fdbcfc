"""Workloads on django-redis and redis-py. test_applications.py describes the input and output."""

import concurrent.futures
import contextlib
import json
import os
import signal
import sys
import uuid

import redis
from django.conf import settings  # type: ignore[import-not-found]
from django.core.cache import caches  # type: ignore[import-not-found]

THREADS = 20
LOCK_SECONDS = 60


class Django:
    def __init__(self, ports: list[int]) -> None:
        backend = {"BACKEND": "django_redis.cache.RedisCache"}
        settings.configure(CACHES={str(n): backend | {"LOCATION": f"redis://127.0.0.1:{ports[n]}"} for n in (0, 1)})
        self.replies: set[int] = set()
        caches["0"].set("counter", 0, timeout=None)

    def call(self, number: int) -> None:
        cache = caches[str(number % 2)]
        reply = cache.incr("counter")
        self.replies.add(reply)
        cache.sadd("members", reply)

    def totals(self) -> dict[str, int]:
        cache = caches["1"]
        members = len(cache.smembers("members"))
        return {"counter": cache.get("counter"), "distinct_replies": len(self.replies), "members": members}


class Lock:
    """Two holders at a time would lose an increment."""

    def __init__(self, ports: list[int]) -> None:
        self.clients = [redis.Redis("127.0.0.1", port) for port in ports[:2]]
        self.counter = 0

    def call(self, number: int) -> None:
        lock = self.clients[number % 2].lock("lock", timeout=LOCK_SECONDS, sleep=0.02)
        token = uuid.uuid4().hex
        while True:
            try:
                lock.acquire(token=token)
                break
            except redis.ResponseError as error:
                # Lock acquires by a plain SET. Unlike a script, that is not retried after a change of leader.
                if "outcome unknown" not in str(error):
                    raise
                with contextlib.suppress(redis.exceptions.LockNotOwnedError):
                    lock.do_release(token)
        before = self.counter
        lock.reacquire()
        self.counter = before + 1
        lock.release()

    def totals(self) -> dict[str, int]:
        return {"counter": self.counter}


def main() -> None:
    name, calls, ports = sys.argv[1], int(sys.argv[2]), [int(port) for port in sys.argv[3:]]
    workload: Django | Lock | None = None

    def call(number: int) -> None:
        assert workload
        if number == calls // 2:
            os.kill(leader, signal.SIGKILL)
        workload.call(number)

    with concurrent.futures.ThreadPoolExecutor(THREADS) as pool:
        for line in sys.stdin:
            leader = int(line)
            # The first line also says that the cluster is ready.
            workload = workload or (Django(ports) if name == "django" else Lock(ports))
            list(pool.map(call, range(calls)))
            print(json.dumps(workload.totals()), flush=True)


if __name__ == "__main__":
    main()
