"""Runs RQ jobs until the input ends. It prints the number of a job each time that it runs, and at last their count."""
import multiprocessing
import os
import select
import sys
import time

import redis
import rq

WORKERS = 4


def work(number):
    os.write(1, b"%d\n" % number)


class Worker(rq.SimpleWorker):
    def increment_successful_job_count(self, pipeline=None):
        time.sleep(0.1)  # between WATCH and EXEC, so that a change of master finds the worker there
        super().increment_successful_job_count(pipeline)


def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"])


def serve(burst=False):
    Worker(["default"], connection=connect()).work(burst=burst, logging_level="WARNING")


def main():
    workers = [multiprocessing.Process(target=serve, daemon=True) for _ in range(WORKERS)]
    for worker in workers:
        worker.start()
    queue, jobs = rq.Queue(connection=connect()), 0
    while not select.select([sys.stdin], [], [], 0.01)[0]:
        if queue.count < WORKERS:
            queue.enqueue("rq_app.work", jobs, retry=rq.Retry(max=1), result_ttl=86400)
            jobs += 1
    while queue.finished_job_registry.count < jobs:
        time.sleep(0.1)
    for worker in workers:
        worker.terminate()
        worker.join()
    # RQ repeats a job that is still registered as running when its time is over.
    queue.started_job_registry.cleanup(time.time() + 86400)
    serve(burst=True)
    print(jobs)


if __name__ == "__main__":
    main()
