"""This is the job that Celery and RQ run for workers.ts."""

import os
import time


def run(number):
    time.sleep(0.02)
    # Celery redirects `sys.stdout` to its log.
    os.write(1, f"job {number} has run\n".encode())
