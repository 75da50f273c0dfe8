"""Writes through redis-py's Sentinel for each line of input, and prints the region that has answered."""

import sys

import redis
from redis.sentinel import Sentinel

regions = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]], socket_timeout=30)
client = regions.master_for("mymaster")
for line in sys.stdin:
    member = f"redis-py {line.strip()}"
    try:
        client.sadd("writers", member)
    except redis.ConnectionError:
        # One command may meet the broken connection.
        client.sadd("writers", member)
    print(client.info()["tombolo_region"], flush=True)
