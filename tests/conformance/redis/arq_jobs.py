"""Runs jobs on four arq workers, and prints their results as JSON.

Arguments: the number of jobs, and the Redis ports over which the workers are spread.
"""

import asyncio
import concurrent.futures
import json
import sys
from typing import Any

import arq  # type: ignore[import-not-found]

WORKERS = 4


async def double(_: Any, number: int) -> int:
    return 2 * number


def server_at(port: int) -> Any:
    return arq.connections.RedisSettings("127.0.0.1", port, conn_timeout=30)


async def enqueue(port: int, count: int) -> None:
    pool = await arq.create_pool(server_at(port))
    for number in range(count):
        await pool.enqueue_job("double", number)


def work(port: int) -> None:
    asyncio.set_event_loop(asyncio.new_event_loop())
    arq.Worker([double], redis_settings=server_at(port), burst=True, poll_delay=0.01).run()


async def read_results(port: int) -> list[str]:
    pool = await arq.create_pool(server_at(port))
    return [str(job.result) for job in await pool.all_job_results()]


def main() -> None:
    count, *ports = map(int, sys.argv[1:])
    asyncio.run(enqueue(ports[0], count))
    with concurrent.futures.ProcessPoolExecutor(WORKERS) as workers:
        list(workers.map(work, (ports * WORKERS)[:WORKERS]))
    print(json.dumps(asyncio.run(read_results(ports[0]))))


if __name__ == "__main__":
    main()
