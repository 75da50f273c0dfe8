"""Each line of input lists calls of our client. This program makes them at the same time, and prints their results."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

from clients import Client

with Client(sys.argv[1]) as db, ThreadPoolExecutor() as threads:
    for line in sys.stdin:
        calls = [threads.submit(getattr(db, method), *arguments) for method, *arguments in json.loads(line)]
        print(json.dumps([call.result() for call in calls]), flush=True)
