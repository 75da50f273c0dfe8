"""This program adds jobs for workers.ts. Each line of input names a method and its arguments, and gets its result."""

import json
import os
import sys
from collections import defaultdict

import celery_jobs
import job
from redis import Redis
from rq import Queue


class CeleryProducer:
    def __init__(self):
        self.ids = defaultdict(list)

    def add(self, queue, number):
        self.ids[queue].append(celery_jobs.run.apply_async([number], queue=queue).id)

    def unfinished(self, queue):
        self.ids[queue] = [task for task in self.ids[queue] if not celery_jobs.run.AsyncResult(task).successful()]
        return len(self.ids[queue])


class RqProducer:
    def __init__(self):
        self.redis = Redis.from_url(os.environ["RQ_REDIS_URL"])

    def add(self, queue, number):
        Queue(queue, self.redis).enqueue(job.run, number)

    def unfinished(self, queue):
        jobs = Queue(queue, self.redis)
        return jobs.count + jobs.started_job_registry.count + jobs.failed_job_registry.count


producer = {"celery": CeleryProducer, "rq": RqProducer}[sys.argv[1]]()
for line in sys.stdin:
    method, *arguments = json.loads(line)
    print(json.dumps(getattr(producer, method)(*arguments)), flush=True)
