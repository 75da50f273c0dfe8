"""The shop keeps profiles, logins, carts, stock and orders. services/clients/shop/README.md explains it."""

import hashlib
import secrets
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

from tombolo import Client, ConditionFailed, Definition, Write

CHECKOUT = {"mode": "leader_follower", "home": "us-east", "acks": "semi_sync", "group": "checkout"}

TABLES: dict[str, Definition] = {
    "profiles": {"type": "document", "indexes": {"by_email": {"fields": ["/email"]}}},
    "emails": {"type": "register"},
    "logins": {"type": "register", "ttl_ms": 30 * 60 * 1000},
    "carts": {"type": "document", "fields": {"/lines/*/qty": {"type": "counter"}}},
    "stock": {"type": "document", "strategy": CHECKOUT},
    "orders": {
        "type": "document",
        "strategy": CHECKOUT,
        "indexes": {"by_customer": {"fields": ["/customer", "/created_at"]}},
    },
}

PRODUCTS = {
    "tea": {"name": "Green tea", "cents": 450, "left": 20},
    "mug": {"name": "Mug", "cents": 900, "left": 5},
    "pot": {"name": "Teapot", "cents": 2900, "left": 1},
}

CHECKOUT_ATTEMPTS_MAX = 20


class Declined(Exception):
    """The shop declines a request. The message is for the customer."""


def install(db: Client) -> None:
    """Defines the tables and stocks the shelves. A second call changes nothing."""
    for name, definition in TABLES.items():
        db.define_table(name, definition)
    products: list[Write] = [
        {"table": "stock", "key": key, "put": product, "if_none_match": "*"} for key, product in PRODUCTS.items()
    ]
    with suppress(ConditionFailed):
        db.transact(products)


def sign_up(db: Client, email: str, name: str) -> str:
    """Returns the id of a new customer."""
    customer = secrets.token_hex(8)
    try:
        db.put("emails", email, customer, if_none_match="*", scope="global")
    except ConditionFailed:
        raise Declined(f"{email} already has an account") from None
    db.put("profiles", customer, {"email": email, "name": name}, w=2)
    return customer


def edit_profile(db: Client, customer: str, fields: dict[str, Any]) -> None:
    db.merge("profiles", customer, fields, w=2)


def find_customer(db: Client, email: str) -> str:
    for profile in db.query("profiles", "by_email", equal=[email]):
        return profile["key"]
    raise Declined(f"{email} has no account")


def log_in(db: Client, customer: str) -> str:
    """Returns the secret of a new login. The store holds only its hash."""
    secret = secrets.token_urlsafe()
    db.put("logins", digest(secret), customer, w=2)
    return secret


def logged_in(db: Client, secret: str) -> str | None:
    login = db.get("logins", digest(secret))
    return login["value"] if login else None


def add_to_cart(db: Client, customer: str, product: str, qty: int) -> None:
    if product not in PRODUCTS:
        raise Declined(f"The shop does not sell {product}")
    db.patch("carts", customer, {"increment": {f"/lines/{product}/qty": qty}}, w=2)


def read_cart(db: Client, customer: str) -> tuple[dict[str, int], str]:
    """Returns the quantity of each product, and the cart's version."""
    cart = db.get("carts", customer)
    if not cart:
        return {}, ""
    lines = cart["value"].get("lines", {})
    return {product: line["qty"] for product, line in lines.items() if line["qty"] > 0}, cart["version"]


def check_out(db: Client, customer: str) -> str:
    """Turns the cart into an order, and returns the order's key."""
    lines, version = read_cart(db, customer)
    if not lines:
        raise Declined("The cart is empty")
    key = digest(customer + version)
    for _ in range(CHECKOUT_ATTEMPTS_MAX):
        with suppress(ConditionFailed):
            place_order(db, key, customer, lines)
            break
    else:
        raise Declined("The shop is busy; try again")
    with suppress(ConditionFailed):
        db.delete("carts", customer, if_match=version, w=2)
    return key


def place_order(db: Client, key: str, customer: str, lines: dict[str, int]) -> None:
    """Takes the goods and writes the order, unless it exists. Raises `ConditionFailed` if another order was faster."""
    keys = [("orders", key), *(("stock", product) for product in lines)]
    placed, *shelves = db.get_many(keys, consistency="strong")
    if placed:
        return
    writes: list[Write] = []
    cents = 0
    for (product, qty), shelf in zip(lines.items(), shelves, strict=True):
        if not shelf or shelf["value"]["left"] < qty:
            raise Declined(f"Too little {product} is left")
        cents += qty * shelf["value"]["cents"]
        patch = {"merge": {"left": shelf["value"]["left"] - qty}}
        writes.append({"table": "stock", "key": product, "patch": patch, "if_match": shelf["version"]})
    order = {"customer": customer, "created_at": now(), "lines": lines, "cents": cents}
    db.transact([*writes, {"table": "orders", "key": key, "put": order, "if_none_match": "*"}])


def latest_orders(db: Client, customer: str) -> list[Any]:
    page = db.query_page("orders", "by_customer", equal=[customer], reverse=True, limit=10)
    return [order["value"] for order in page["items"]]


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def now() -> str:
    """Returns the time as text that sorts by time."""
    return datetime.now(UTC).isoformat(timespec="microseconds")
