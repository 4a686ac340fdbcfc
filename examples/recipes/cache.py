"""A cache that does not store a value which was invalidated while it was being loaded."""

import uuid
from collections.abc import Callable

import redis


def cached(client: redis.Redis, key: str, load: Callable[[], bytes], ttl_seconds: int = 300) -> bytes:
    entry = client.get(key)
    if isinstance(entry, bytes) and entry.startswith(b"value:"):
        return entry.removeprefix(b"value:")
    marker = b"loading:" + uuid.uuid4().bytes
    client.set(key, marker, nx=True, ex=60)
    value = load()
    with client.pipeline() as transaction:
        try:
            transaction.watch(key)
            if transaction.get(key) == marker:
                transaction.multi()
                transaction.set(key, b"value:" + value, ex=ttl_seconds)
                transaction.execute()
        except redis.WatchError:
            pass  # The key changed, so the value may be stale. Do not cache it.
    return value


if __name__ == "__main__":
    client = redis.Redis()

    def load_during_update() -> bytes:
        client.delete("price:tea")  # A writer changes the price while we load it.
        return b"old"

    print(cached(client, "price:tea", load_during_update))  # returned, but not cached
    print(cached(client, "price:tea", lambda: b"new"))  # a miss
    print(cached(client, "price:tea", lambda: b"not loaded"))  # a hit
