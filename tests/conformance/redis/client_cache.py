"""Prints what redis-py reads through its cache after each kind of write. See test_client_caches.py."""

import json
import sys
from collections.abc import Callable

import redis
from redis.cache import CacheConfig


def main(url: str, rounds: int) -> None:
    client = redis.Redis.from_url(url, protocol=3, cache_config=CacheConfig(), decode_responses=True)

    def replace(value: int) -> None:
        with client.pipeline() as transaction:
            transaction.delete("z")
            transaction.append("z", value)
            transaction.execute()

    writes: list[Callable[[int], object]] = [
        lambda value: client.set("z", value),
        lambda _: client.incr("z"),
        lambda value: client.mset({"a": value, "z": value}),
        lambda value: client.eval("redis.call('set', 'z', ARGV[1])", 0, value),
        replace,
        lambda _: client.flushdb(),
    ]
    client.config_resetstat()
    values = []
    for number in range(rounds):
        writes[number % len(writes)](number)
        values += [client.get("z"), client.get("z")]
    misses = client.info("commandstats")["cmdstat_get"]["calls"]
    print(json.dumps({"values": values, "hits": len(values) - misses}))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
