import os
import sys

from redis import Redis
from rq import Queue  # type: ignore[import-not-found]


def send(number: int) -> None:
    print(f"sent {number}")


if __name__ == "__main__":
    queue = Queue("mail", connection=Redis.from_url(os.environ["REDIS_URL"], socket_timeout=15))
    for line in sys.stdin:
        queue.enqueue("rq_mail.send", int(line))
        print(f"queued {int(line)}")
