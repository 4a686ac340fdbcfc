"""The client on redis-py. tests/harness/redis_failover.py describes its input and output."""

import os
import sys
import threading
import time
from typing import Any

import redis

NAME, *ROLES = sys.argv[1:]


def report(kind: str, value: object) -> None:
    os.write(1, f"{time.time_ns() // 1_000_000} {kind} {value}\n".encode())


def connect() -> Any:
    addresses = [(host, int(port)) for host, port in (one.split(":") for one in os.environ["SENTINELS"].split(","))]
    if "REDIS_USER" not in os.environ:
        return redis.Sentinel(addresses).master_for("mymaster")
    secure: dict[str, Any] = {"username": os.environ["REDIS_USER"], "password": os.environ["REDIS_PASSWORD"]}
    secure |= {"ssl": True, "ssl_ca_certs": os.environ["SSL_CERT_FILE"]}
    return redis.Sentinel(addresses, sentinel_kwargs=secure, **secure).master_for("mymaster")


def count(client: Any) -> None:
    report("count", client.incr(f"count:{NAME}"))


def listen(client: Any) -> None:
    with client.pubsub(ignore_subscribe_messages=True) as subscription:
        subscription.subscribe("news")
        for message in subscription.listen():
            report("listen", message["data"].decode())


def pop(client: Any) -> None:
    if popped := client.blpop(f"jobs:{NAME}", 30):
        report("pop", popped[1].decode())


def repeat(role: str, client: Any) -> None:
    step = {"count": count, "listen": listen, "pop": pop}[role]
    while True:
        try:
            step(client)
        except redis.RedisError as error:
            report(f"{role}-error", f"{type(error).__name__}: {error}")
        time.sleep(0.1)  # duration: the rate of the load


if __name__ == "__main__":
    shared = connect()
    for each in ROLES:
        threading.Thread(target=repeat, args=(each, shared)).start()
