"""A Celery application with default settings, whose broker and result backend are at REDIS_URL.

    celery_app.py worker   runs the tasks
    celery_app.py caller   calls them until its input ends, and prints one line for each call
"""

import itertools
import os
import random
import sys
import threading
import time

from celery import Celery

CONCURRENCY = 8
TIMEOUT = 30  # seconds; twice the proxy's hold-timeout

app = Celery("celery_app", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task(name="double")
def double(n):
    # Celery looks for the result once, and then waits for its message. The delay makes the first attempt fail.
    time.sleep(random.uniform(0.02, 0.06))
    return 2 * n


def call(n):
    """Returns "message" or "lookup", by how the right result arrived, or else what went wrong."""
    messages = []
    try:
        result = double.delay(n)
        value = result.get(timeout=TIMEOUT, on_message=messages.append)
    except Exception as e:
        return f"call {n}: {e!r}"
    if value != 2 * n:
        return f"call {n}: the result is {value!r}"
    return "message" if messages else "lookup"


def run_callers():
    numbers, stop = itertools.count(), threading.Event()

    def keep_calling():
        while not stop.is_set():
            os.write(sys.stdout.fileno(), f"{call(next(numbers))}\n".encode())

    app.finalize()
    while not app.control.ping(timeout=1, limit=1):  # on a busy machine, the worker may take longer than TIMEOUT to start
        pass
    callers = [threading.Thread(target=keep_calling) for _ in range(CONCURRENCY)]
    for caller in callers:
        caller.start()
    sys.stdin.read()
    stop.set()
    for caller in callers:
        caller.join()


if sys.argv[1] == "worker":
    app.worker_main(["worker", f"--concurrency={CONCURRENCY}", "--loglevel=warning"])
else:
    run_callers()
