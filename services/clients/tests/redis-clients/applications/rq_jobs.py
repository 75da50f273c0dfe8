"""This program queues RQ jobs at one URL, runs a worker at another, and prints the outcome."""

import json
import os
import signal
import subprocess
import sys
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry, Worker

from faults import until

DIVIDE = "operator.floordiv"

producer_url, worker_url = sys.argv[1:]
queue = Queue(connection=Redis.from_url(producer_url, socket_timeout=90))
plain = queue.enqueue(DIVIDE, 84, 2)
delayed = queue.enqueue_in(timedelta(seconds=1), DIVIDE, 10, 2)
dependent = queue.enqueue(DIVIDE, 9, 3, depends_on=delayed)
broken = queue.enqueue(DIVIDE, 1, 0, retry=Retry(max=2))

command = [sys.executable, "-m", "rq.cli", "worker", "--with-scheduler", "--name=ann", f"--url={worker_url}"]
with subprocess.Popen(command, stdout=sys.stderr, process_group=0) as worker:
    try:
        results = [job.latest_result(timeout=60).return_value for job in (plain, delayed, dependent)]
        until(lambda: broken in queue.failed_job_registry)
        workers = [listed.name for listed in Worker.all(queue=queue)]
    finally:
        # A graceful stop can take a minute, and the scheduler is a process of its own.
        os.killpg(worker.pid, signal.SIGKILL)

broken.refresh()
error = broken.latest_result().exc_string.splitlines()[-1].split(":")[0]
print(json.dumps({"results": results, "error": error, "retries_left": broken.retries_left, "workers": workers}))
