import os
import sys

from celery import Celery  # type: ignore[import-not-found]

app = Celery(broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])
app.conf.task_acks_late = True  # run a task again if its worker fails


@app.task(name="send")  # type: ignore[untyped-decorator]
def send(number: int) -> None:
    print(f"sent {number}")


if __name__ == "__main__":
    for line in sys.stdin:
        send.delay(int(line))
        print(f"queued {int(line)}")
