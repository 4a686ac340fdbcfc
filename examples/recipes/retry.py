"""Retries an HTTP write without applying it twice. Usage: retry.py HOST:PORT..."""

import http.client
import itertools
import json
import os
import random
import sys
import time
import uuid
from typing import Any


class NotApplied(Exception):
    """The write changed nothing."""


class UnknownOutcome(Exception):
    """The write may have been applied."""


def uuid7() -> str:
    data = bytearray((time.time_ns() // 1_000_000).to_bytes(6, "big") + os.urandom(10))
    data[6] = data[6] & 0x0F | 0x70  # version
    data[8] = data[8] & 0x3F | 0x80  # variant
    return str(uuid.UUID(bytes=bytes(data)))


def back_off(attempt: int) -> None:
    time.sleep(random.uniform(0.5, 1) * min(0.02 * 2**attempt, 1))


def write(nodes: list[str], method: str, path: str, body: object, timeout: float = 15) -> Any:
    headers = {"Idempotency-Key": uuid7()}  # the same in every attempt
    deadline = time.monotonic() + timeout
    unknown = False
    for attempt in itertools.count():
        connection = http.client.HTTPConnection(nodes[attempt % len(nodes)], timeout=timeout / 3)
        try:
            connection.request(method, path, json.dumps(body), headers)
            response = connection.getresponse()
            reply = json.load(response)
        except ConnectionRefusedError as error:  # the request was not sent
            reply = error
        except (OSError, http.client.HTTPException, ValueError) as error:  # no usable response
            reply, unknown = error, True
        else:
            if response.status < 300:
                return reply
            if response.status == 412:  # the condition failed, so no attempt was applied
                raise NotApplied(reply)
            unknown = unknown or reply.get("effect") != "none"
            if response.status not in (429, 503, 504):
                break
        finally:
            connection.close()
        if time.monotonic() > deadline:
            break
        back_off(attempt)
    raise UnknownOutcome(reply) if unknown else NotApplied(reply)


if __name__ == "__main__":
    print(write(sys.argv[1:], "POST", "/v1/keys/orders/increment", {"by": 1})["value"])
