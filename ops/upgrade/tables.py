"""The tables that the load writes: each data type, under each strategy that it takes."""

from typing import Any

from .region import Region
from .site import ADMIN


def home_strategy(home: str) -> dict[str, object]:
    # A busy machine must not move the home by itself.
    return {"mode": "leader_follower", "home": home, "acks": "semi_sync", "failover_after_ms": 10_000}


HOME = "b"
STRATEGIES: dict[str, object] = {
    "multi": {"mode": "multi_leader"},
    "home": home_strategy(HOME),
    "quorum": {"mode": "quorum", "preset": "balanced"},
}
FIELDS = {
    "/views": {"type": "counter"},
    "/tags": {"type": "set"},
    "/best": {"type": "register", "resolver": "max"},
}
# These exist under every strategy, as `multi-register` and so on.
TYPES: dict[str, dict[str, Any]] = {
    "register": {"type": "register", "indexes": {"by_round": {"fields": ["/round"]}}},
    "counter": {"type": "counter"},
    "set": {"type": "set"},
    "flag": {"type": "flag"},
    "document": {"type": "document", "fields": FIELDS},
}
DAY_MS = 86_400_000
# Registers with another resolver, or with a lifetime.
SPECIAL_REGISTERS: dict[str, dict[str, Any]] = {
    "siblings": {"type": "register", "resolver": "siblings"},
    "custom": {"type": "register", "resolver": "custom", "function": "total"},
    "expiring": {"type": "register", "ttl_ms": DAY_MS},
}
TOTAL = b"const resolve = writes => writes.reduce((sum, write) => sum + write.value, 0)"
# The bounded counters' tables. Each has the item `shared`, which the load cannot sell out.
STOCKS = {"multi-stock": STRATEGIES["multi"], "quorum-stock": STRATEGIES["quorum"]}
STOCK_FLOOR = 10
STOCK_VALUE = 1_000_000
# Database 0 is multi-leader, and database 1 has a home.
REDIS_DATABASES = [0, 1]
HOME_TABLES = [f"/v1/tables/home-{kind}" for kind in TYPES] + ["/v1/tables/redis-1"]


def install_resolver(region: Region) -> None:
    region.call("PUT", "/v1/resolvers/total", TOTAL, headers={"Content-Type": "text/javascript"}, listener=ADMIN)


def define(region: Region) -> None:
    for name, strategy in STRATEGIES.items():
        for kind, definition in TYPES.items():
            region.call("PUT", f"/v1/tables/{name}-{kind}", {**definition, "strategy": strategy})
    for table, definition in SPECIAL_REGISTERS.items():
        region.call("PUT", f"/v1/tables/{table}", definition)
    for table, strategy in STOCKS.items():
        region.call("PUT", f"/v1/tables/{table}", {"type": "bounded_counter", "strategy": strategy})
        stock = {"floor": STOCK_FLOOR, "value": STOCK_VALUE}
        region.call("PUT", f"/v1/tables/{table}/items/shared?w=3", stock, key="create")
    region.call("PUT", "/v1/tables/text", {"type": "text"})
    region.call("PUT", "/v1/tables/shared-text", {"type": "text"})
    region.call("PUT", "/v1/tables/revisions", {"type": "revisions"})
    region.call("PUT", "/v1/tables/redis-0", {"type": "redis"})
    region.call("PUT", "/v1/tables/redis-1", {"type": "redis", "consistency": "strong", "strategy": STRATEGIES["home"]})
