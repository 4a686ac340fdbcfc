"""The runner of api/vectors/README.md: `runner.py blocking` or `runner.py aio`."""

import asyncio
import inspect
import itertools
import json
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

import kvstore
from kvstore import aio
from kvstore._threads import finish

Json = dict[str, Any]

IS_AIO = sys.argv[1:] == ["aio"]
SETTLE_SECONDS = 10
named: dict[str, Any] = {}
last_batches: dict[str, kvstore.FeedBatch] = {}
printing = threading.Lock()

SECONDS = {
    "timeout_ms": "timeout",
    "ttl_ms": "ttl_seconds",
    "hold_ms": "hold_seconds",
    "max_staleness_ms": "max_staleness_seconds",
}
DECODERS: dict[str, Callable[[Any], Any]] = {
    **dict.fromkeys(("key", "value", "prefix", "start", "end", "name"), bytes.fromhex),
    **dict.fromkeys(("if_revision", "by", "limit", "hold_bytes"), int),
    **dict.fromkeys(("all_or_nothing", "if_absent", "previous", "reverse", "keys_only", "dry_run"), bool),
    **dict.fromkeys(("request_id", "consistency", "position", "password", "api_key"), str),
    **dict.fromkeys(SECONDS, lambda ms: ms / 1000),
    "lease": named.__getitem__,
}


class ThrownError(Exception):
    pass


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


def keywords(request: Json) -> Json:
    return {SECONDS.get(name, name): DECODERS[name](value) for name, value in request.items() if name in DECODERS}


def operations(steps: list[Json]) -> list[kvstore.Operation]:
    return [getattr(kvstore, step["do"])(**keywords(step)) for step in steps]


def condition(test: Json) -> kvstore.Condition:
    if "present" in test:
        return (kvstore.present if test["present"] else kvstore.absent)(**keywords(test))
    if "revision" in test:
        return kvstore.has_revision(revision=int(test["revision"]), **keywords(test))
    return kvstore.has_value(**keywords(test))


def encode(it: Any) -> Json:
    revision = {"revision": str(getattr(it, "revision", 0))}
    match it:
        case kvstore.Record():
            more: Json = {"expires": it.expires_at is not None, "lease": str(it.lease or 0)}
        case kvstore.Event():
            more = {"kind": it.kind, "position": it.position}
        case kvstore.FeedEvent():
            return encode(it.record) | {"kind": it.kind, "version": str(it.version)}
        case kvstore.FeedInfo():
            return {"keyspace": it.keyspace, "prefix": it.prefix.hex(), "state": it.state, "epoch": str(it.epoch)}
        case kvstore.Result():
            return encode(it.error) if it.error else {"record": it.record, "number": str(it.number), **revision}
        case kvstore.Written():
            return {"created": it.created, "previous": it.previous, **revision}
        case _:
            kind = next(each for each in type(it).__mro__ if each.__name__ in kvstore.__all__)
            name = kind.__name__.removesuffix("Error")
            return {"error": name, "code": it.code, "message": str(it), "request_id": it.request_id, **revision}
    return {"key": it.key.hex(), "value": it.value.hex(), **revision, **more}


async def take_step(client: Any, transaction: Any, step: Json) -> Json:
    given = keywords(step)
    match step["do"]:
        case "get":
            return {"record": await done(transaction.get_record(**given))}
        case "scan":
            return {"items": await done(transaction.scan(**given))}
        case "put" | "delete":
            await done(getattr(transaction, step["do"])(**given))
        case "add":
            number = int(await done(transaction.get(given["key"])) or 0)
            await done(transaction.put(given["key"], str(number + given["by"])))
        case "outside":
            step["do"] = "nothing"
            await done(client.put(**given))
        case "throw":
            raise ThrownError
    return {}


async def transact(client: Any, request: Json) -> Json:
    runs = itertools.count(1)

    async def body(transaction: Any) -> Json:
        answer: Json = {"runs": next(runs), "results": []}
        for step in request["body"]:
            try:
                answer["results"].append(await take_step(client, transaction, step))
            except kvstore.KVStoreError:
                if not step.get("swallow"):
                    raise
                answer["results"].append({})
        return answer

    return dict(await done(client.transact(body if IS_AIO else lambda each: finish(body(each)), **keywords(request))))


async def take_batches(reader: Any, request: Json) -> Json:
    items: list[kvstore.FeedEvent] = []
    while len(items) < request["count"]:
        batch = last_batches[request["handle"]] = await anext(reader) if IS_AIO else next(reader)
        items += batch.events
    return {"items": items, "position": batch.position}


async def carry_out(request: Json) -> Json:
    it: Any = named.get(request.get("handle") or request.get("client", ""))
    given = keywords(request)
    match request["do"]:
        case "open":
            named[request["as"]] = (aio if IS_AIO else kvstore).KVStoreClient.from_url(request["url"], **given)
        case "close" | "end":
            await done(it.release() if hasattr(it, "release") else it.close())
        case "session":
            named[request["as"]] = it.session(request.get("token"))
        case "token":
            return {"token": it.token}
        case "get" if "cancel_ms" in request and IS_AIO:
            return {"record": await asyncio.wait_for(it.get_record(**given), request["cancel_ms"] / 1000)}
        case "get":
            given |= {"timeout": request["cancel_ms"] / 1000} if "cancel_ms" in request else {}
            return {"record": await done(it.get_record(**given))}
        case "put" | "put_object":
            return encode(await done(it.put(**{"value": {"a": 1}, **given})))
        case "delete":
            return {"deleted": await done(it.delete(**given))}
        case "delete_prefix":
            return {"count": await done(it.delete_prefix(**given))}
        case "increment":
            return {"number": str(await done(it.increment(**given)))}
        case "batch":
            return {"results": await done(it.batch(operations(request["ops"]), **given))}
        case "execute":
            lists = map(condition, request["if"]), operations(request["then"]), operations(request["else"])
            outcome = await done(it.execute(*lists, **given))
            return {"held": outcome.held, "results": outcome.results}
        case "transact":
            return await transact(it, request)
        case "scan" | "watch" | "lease" | "lock":
            handle = named[request["as"]] = await done(getattr(it, request["do"])(**given))
            return {"token": str(getattr(handle, "token", 0))}
        case "read_feed":
            named[request["as"]] = await done(it.read_feed(request["feed"], **given))
        case "create_feed":
            await done(it.create_feed(request["feed"], start="now" if request.get("start_now") else "copy", **given))
        case "get_feed":
            return encode(await done(it.get_feed(request["feed"], **given)))
        case "list_feeds":
            return {"feeds": [each.name for each in await done(it.list_feeds(**given))]}
        case "pause_feed" | "resume_feed" | "skip_feed" | "reset_feed" | "drop_feed":
            await done(getattr(it, request["do"])(request["feed"], **given))
        case "acknowledge":
            await done(it.acknowledge(last_batches[request["handle"]]))
        case "next" if hasattr(it, "acknowledge"):
            return await take_batches(it, request)
        case "next":
            items = [await anext(it, None) if IS_AIO else next(it, None) for _ in range(request["count"])]
            return {"items": list(filter(None, items))}
        case "lost":
            return {"lost": await done(it.wait_lost(request["wait_ms"] / 1000))}
        case _:
            raise NotImplementedError(request["do"])
    return {}


async def answer(line: str) -> None:
    request = json.loads(line)
    try:
        result = await carry_out(request)
    except kvstore.KVStoreError as error:
        result = encode(error)
    except ThrownError:
        result = {"error": "Thrown"}
    except TimeoutError:
        result = {"error": "Cancelled"}
    except BaseException:
        result = {"error": "Crash", "message": traceback.format_exc()}
    with printing:
        print(json.dumps({"id": request["id"], **result}, default=encode), flush=True)


async def main() -> None:
    tasks = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        if IS_AIO:
            tasks.append(asyncio.create_task(answer(line)))
        else:
            threading.Thread(target=finish, args=[answer(line)], daemon=True).start()
    await asyncio.get_running_loop().shutdown_default_executor()
    end = time.monotonic() + SETTLE_SECONDS
    # grpc.aio keeps one thread for the process.
    while len(asyncio.all_tasks()) > 1 or threading.active_count() > 1 + IS_AIO:
        assert time.monotonic() < end, f"leaked: {asyncio.all_tasks()} {threading.enumerate()}"
        await asyncio.sleep(0.05)


if __name__ == "__main__":
    asyncio.run(main())
