"""Celery in Sentinel mode. test_sentinel_queues.py describes the input and output."""

import os
import sys
import time

from celery import Celery  # type: ignore[import-not-found]

URLS = ";".join(f"sentinel://{address}" for address in os.environ["SENTINELS"].split(","))
app = Celery(broker=URLS)
# Prefetched jobs return to the queue only after the visibility timeout, which is one hour by default.
# Workers would also check for them only every 100 seconds.
RESTORE = {"visibility_timeout": 5, "unacked_restore_interval": 1, "unacked_restore_throttle": 1}
app.conf.broker_transport_options = {"master_name": "mymaster", **RESTORE}
app.conf.task_acks_late = True


@app.task(name="send")  # type: ignore[untyped-decorator]
def send(number: int) -> None:
    while os.path.exists(os.environ["HOLD_FILE"]):
        time.sleep(0.05)  # duration: the interval of polling
    print(f"sent {number}")


if __name__ == "__main__":
    for line in sys.stdin:
        while True:
            try:
                send.delay(int(line))
                break
            except Exception as error:
                print(repr(error)[:200])
                time.sleep(0.1)  # duration: the interval of retries
        print(f"queued {int(line)}")
