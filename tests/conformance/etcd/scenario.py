"""Keys, a transaction, a watch, a lease and a lock with aetcd, and with etcd3gw through the gateway.

The argument is a node's URL.
"""

import asyncio
import sys

import aetcd  # type: ignore[import-not-found]
import etcd3gw  # type: ignore[import-not-found]


async def use_aetcd(port: int) -> None:
    async with aetcd.Client("127.0.0.1", port) as client:
        await client.put(b"py/a", b"1")
        events = aiter(await client.watch_prefix(b"py/", prev_kv=True))
        assert await client.replace(b"py/a", b"1", b"2")
        assert (await anext(events)).prev_kv.value == b"1"
        lease = await client.lease(100)
        await client.put(b"py/leased", b"3", lease=lease)
        assert (await lease.refresh()).TTL == 100
        await lease.revoke()
        assert [(await anext(events)).kind for _ in range(2)] == ["PUT", "DELETE"]
        async with client.lock(b"py-lock") as lock:
            assert await lock.is_acquired()


def use_etcd3gw(port: int) -> None:
    client = etcd3gw.client("127.0.0.1", port)
    assert client.create("gw/a", "1") and not client.create("gw/a", "2")
    events, cancel = client.watch_prefix("gw/", start_revision=1)
    lease = client.lease(100)
    client.put("gw/leased", "3", lease=lease)
    assert (lease.refresh(), lease.keys()) == (100, [b"gw/leased"])
    lease.revoke()
    assert [next(events).get("type") for _ in range(3)] == [None, None, "DELETE"]
    cancel()
    with client.lock("gw-lock") as lock:
        assert lock.is_acquired()


if __name__ == "__main__":
    node_port = int(sys.argv[1].rpartition(":")[2])
    asyncio.run(use_aetcd(node_port))
    use_etcd3gw(node_port)
    print("done")
