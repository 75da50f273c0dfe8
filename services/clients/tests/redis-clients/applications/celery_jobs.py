"""This is the Celery application of workers.ts. The environment names its broker and its result backend."""

import job
from celery import Celery

app = Celery()
run = app.task(job.run)
