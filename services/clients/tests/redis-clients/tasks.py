"""The Celery application of libraries.py. The environment names its broker and its result backend."""

from celery import Celery

app = Celery("tasks")


@app.task
def divide(dividend, divisor):
    return dividend // divisor


@app.task
def total(numbers):
    return sum(numbers)
