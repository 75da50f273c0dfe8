"""The load through the Redis listener: strings, counters, hashes, lists, sets, sorted sets and deadlines."""

import time
from typing import Any

from .assertions import expect, expect_items
from .region import Region
from .tables import DAY_MS, REDIS_DATABASES

# Redis has no idempotency keys. This script applies a command only if its serial number is new.
# It writes in either case, so that a home confirms a repetition like the first attempt.
ONCE = """
if tonumber(redis.call('GET', KEYS[1]) or '0') < tonumber(ARGV[1]) then
  redis.call(ARGV[2], KEYS[2], unpack(ARGV, 3))
end
return redis.call('SET', KEYS[1], ARGV[1])
"""
DEADLINE_MS = int(time.time() * 1000) + DAY_MS


class RedisWriter:
    """Writes one database through one region. Keys named `shared:…` are written by all."""

    def __init__(self, name: str, region: Region, database: int) -> None:
        self.name = name
        self.region = region
        self.database = database
        self.writes = 0
        self.serial = 0
        self.rounds = 0

    def write(self, *command: str | int) -> None:
        self.writes += 1
        self.region.redis(self.database, *command)

    def write_once(self, command: str, key: str, *arguments: str | int) -> None:
        self.serial += 1
        self.write("EVAL", ONCE, 2, f"{self.name}:serial", key, self.serial, command, *arguments)

    def write_round(self, nth: int) -> None:
        own = self.name
        self.write("SET", f"{own}:string", f"é{nth}", "PXAT", DEADLINE_MS)
        self.write("HSET", f"{own}:hash", nth, f"é{nth}")
        self.write("SADD", f"{own}:set", nth)
        self.write("ZADD", f"{own}:zset", f"{nth}.5", nth)
        self.write_once("RPUSH", f"{own}:list", nth)
        self.write_once("INCR", "shared:counter")
        self.write_once("HINCRBY", "shared:hash", "total", 2)
        self.write_once("ZINCRBY", "shared:zset", 3, "total")
        if nth == 0:
            # Later writes to its fields must keep this deadline.
            self.write("PEXPIREAT", f"{own}:hash", DEADLINE_MS)
        if nth % 3 == 2:
            self.write("HDEL", f"{own}:hash", nth - 2)
            self.write("SREM", f"{own}:set", nth - 2)
            self.write("ZREM", f"{own}:zset", nth - 2)
            self.write_once("LPOP", f"{own}:list")
        self.rounds = nth + 1

    def expected(self) -> dict[str, Any]:
        """Returns the writer's own keys, in the form of `read`."""
        removed = range(0, self.rounds - 2, 3)
        kept = [str(nth) for nth in range(self.rounds) if nth not in removed]
        return {
            f"{self.name}:serial": str(self.serial),
            f"{self.name}:string": f"é{self.rounds - 1}",
            f"{self.name}:hash": {nth: f"é{nth}" for nth in kept},
            f"{self.name}:set": sorted(kept),
            f"{self.name}:zset": {nth: f"{nth}.5" for nth in kept},
            f"{self.name}:list": [str(nth) for nth in range(len(removed), self.rounds)],
        }


def pairs(reply: list[str]) -> dict[str, str]:
    return dict(zip(reply[::2], reply[1::2]))


def read(region: Region, database: int, key: str) -> Any:
    match region.redis(database, "TYPE", key):
        case "hash":
            return pairs(region.redis(database, "HGETALL", key))
        case "set":
            return sorted(region.redis(database, "SMEMBERS", key))
        case "zset":
            return pairs(region.redis(database, "ZRANGE", key, 0, -1, "WITHSCORES"))
        case "list":
            return region.redis(database, "LRANGE", key, 0, -1)
        case _:
            return region.redis(database, "GET", key)


def check(region: Region, all_writers: list[RedisWriter]) -> None:
    for database in REDIS_DATABASES:
        what = f"Redis database {database} at {region.name}"
        writers = [writer for writer in all_writers if writer.database == database]
        rounds = sum(writer.rounds for writer in writers)
        expected = {
            "shared:counter": str(rounds),
            "shared:hash": {"total": str(2 * rounds)},
            "shared:zset": {"total": str(3 * rounds)},
        }
        expiring = []
        for writer in writers:
            expected.update(writer.expected())
            expiring += [f"{writer.name}:string", f"{writer.name}:hash"]
        keys = region.redis(database, "KEYS", "*")
        expect_items(what, {key: read(region, database, key) for key in keys}, expected)
        for key in keys:
            deadline = region.redis(database, "PEXPIRETIME", key)
            expect(f"{what}: the deadline of {key}", deadline, DEADLINE_MS if key in expiring else -1)
