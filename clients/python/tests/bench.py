"""`bench.py blocking|aio HOST:PORT stub|client get|put CALLS CONCURRENCY`, for `./dev bench clients`."""

import asyncio
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc

import kvstore
from kvstore import aio
from kvstore._pb import kv_pb2

KEY, VALUE = b"bench", b"v" * 100


def stub_call(channel: Any, method: str) -> Callable[[], Any]:
    """What protoc's plugin for gRPC would generate, and its use."""
    request, reply = getattr(kv_pb2, f"{method}Request"), getattr(kv_pb2, f"{method}Response")
    path = f"/kvstore.v1.KvService/{method}"
    stub = channel.unary_unary(path, request.SerializeToString, reply.FromString, _registered_method=True)
    if method == "Get":
        return lambda: stub(request(key=KEY), timeout=5)
    return lambda: stub(request(key=KEY, value=VALUE), timeout=5)


async def measure(call: Callable[[], Any], is_aio: bool, calls: int, concurrency: int) -> None:
    """Makes the calls for each line of the input, and prints the CPU microseconds so far."""
    share = range(calls // concurrency)

    async def in_task() -> None:
        for _ in share:
            await call()

    def in_thread(_: int) -> None:
        for _ in share:
            call()

    with ThreadPoolExecutor(concurrency) as pool:
        for _ in sys.stdin:
            if is_aio:
                await asyncio.gather(*(in_task() for _ in range(concurrency)))
            else:
                list(pool.map(in_thread, range(concurrency)))
            print(time.process_time_ns() // 1000, flush=True)


async def main(style: str, address: str, way: str, method: str, calls: str, concurrency: str) -> None:
    is_aio = style == "aio"
    if way == "stub":
        channel = (grpc.aio if is_aio else grpc).insecure_channel(address, [("grpc.enable_http_proxy", 0)])
        call = stub_call(channel, method.title())
    else:
        client = (aio if is_aio else kvstore).KVStoreClient([address])
        call = (lambda: client.get(KEY)) if method == "get" else (lambda: client.put(KEY, VALUE))
    await measure(call, is_aio, int(calls), int(concurrency))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
