"""A rate limiter that counts each request once, even if a node fails. Usage: rate_limit.py HOST:PORT..."""

import random
import sys
import time

import redis

from retry import back_off, uuid7


def check(
    nodes: list[redis.Redis], user: str, limit: int, window_seconds: int, timeout: float = 15
) -> tuple[bool, float]:
    """Returns whether the request is allowed, and the seconds until the window closes."""
    key = f"rate:{user}"
    request_id = uuid7()  # the same in every attempt
    deadline = time.monotonic() + timeout
    first = random.randrange(len(nodes))
    attempt = 0
    while True:
        # transaction=True would put CLIENT REQUEST inside MULTI, so send MULTI and EXEC by hand.
        pipeline = nodes[(first + attempt) % len(nodes)].pipeline(transaction=False)
        pipeline.execute_command("CLIENT", "REQUEST", request_id)
        pipeline.execute_command("MULTI")
        pipeline.execute_command("INCR", key)  # pipeline.incr() can fail on the reply QUEUED
        pipeline.execute_command("EXPIRE", key, window_seconds, "NX")
        pipeline.execute_command("PTTL", key)
        pipeline.execute_command("EXEC")
        try:
            count, _, milliseconds = pipeline.execute()[-1]
            return count <= limit, milliseconds / 1000
        except redis.RedisError:
            if time.monotonic() > deadline:
                raise
        back_off(attempt)
        attempt += 1


if __name__ == "__main__":
    nodes = [redis.Redis.from_url(f"redis://{address}", socket_timeout=5) for address in sys.argv[1:]]
    for _ in range(4):
        allowed, seconds = check(nodes, "alice", limit=3, window_seconds=600)
        print("allowed" if allowed else f"denied; retry in {seconds:.0f} s")
