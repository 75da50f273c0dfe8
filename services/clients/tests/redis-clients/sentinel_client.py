"""Writes through redis-py's Sentinel for each line of input, and prints the region that has answered."""

import sys

from redis.backoff import ConstantBackoff
from redis.retry import Retry
from redis.sentinel import Sentinel

regions = Sentinel([("127.0.0.1", int(port)) for port in sys.argv[1:]], socket_timeout=30)
client = regions.master_for("mymaster", retry=Retry(ConstantBackoff(0.1), 10))
for line in sys.stdin:
    client.sadd("writers", f"redis-py {line.strip()}")
    print(client.info()["tombolo_region"], flush=True)
