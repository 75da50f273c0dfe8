"""Serves the shop's page and its calls on loopback. It checks no password, so it is only an example."""

import argparse
import json
import signal
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tombolo import Client, OutcomeUnknown, TomboloError

import shop
from demo import demo

HERE = Path(__file__).parent
BODY_BYTES_MAX = 4096


def act(db: Client, action: str, form: dict[str, str], secret: str) -> dict[str, Any]:
    """Performs one action of the page, and returns what the page shows afterwards."""
    if action == "sign-up":
        secret = shop.log_in(db, shop.sign_up(db, form["email"], form["name"]))
    elif action == "log-in":
        secret = shop.log_in(db, shop.find_customer(db, form["email"]))
    customer = shop.logged_in(db, secret)
    if not customer:
        return {"secret": "", "error": "" if action == "show" else "Log in first"}
    if action == "profile":
        shop.edit_profile(db, customer, {name: form[name] for name in ("name", "city") if name in form})
    elif action == "cart":
        shop.add_to_cart(db, customer, form["product"], int(form["qty"]))
    elif action == "checkout":
        shop.check_out(db, customer)
    profile = db.get("profiles", customer)
    cart, _ = shop.read_cart(db, customer)
    account = {"profile": profile["value"] if profile else {}, "cart": cart, "orders": shop.latest_orders(db, customer)}
    return {"secret": secret, "account": account}


class Server(ThreadingHTTPServer):
    db: Client
    # The type and the content of each path.
    files: dict[str, tuple[str, bytes]]


class Handler(BaseHTTPRequestHandler):
    server: Server

    def do_GET(self) -> None:
        if file := self.server.files.get(self.path):
            self.answer(200, *file)
        else:
            self.answer(404, "text/plain", b"Not found")

    def do_POST(self) -> None:
        # The browser keeps the session, so it sees its own writes through any server and any region.
        db = self.server.db.with_session(self.headers.get("Shop-Session", ""))
        try:
            length = int(self.headers.get("Content-Length", 0))
            if not 0 < length <= BODY_BYTES_MAX:
                raise ValueError("the body is empty or too long")
            form = {name: str(value) for name, value in dict(json.loads(self.rfile.read(length))).items()}
            status, shown = 200, act(db, self.path.removeprefix("/"), form, self.headers.get("Shop-Login", ""))
        except shop.Declined as error:
            status, shown = 409, {"error": str(error)}
        except OutcomeUnknown:
            status, shown = 504, {"error": "The store did not confirm this; reload to see whether it happened"}
        except TomboloError as error:
            status, shown = 503, {"error": str(error)}
        except (KeyError, TypeError, ValueError) as error:
            status, shown = 400, {"error": f"Invalid request: {error}"}
        self.answer(status, "application/json", json.dumps({**shown, "session": db.session}).encode())

    def answer(self, status: int, kind: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{kind}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Logs nothing, so that the addresses stay on the screen."""


def files(client: Path, regions: list[str]) -> dict[str, tuple[str, bytes]]:
    scripts = {f"/{path.name}": path for path in HERE.glob("*.js")}
    scripts |= {f"/tombolo/{path.name}": path for path in client.glob("*.js")}
    return {
        "/": ("text/html", (HERE / "index.html").read_bytes()),
        "/regions.json": ("application/json", json.dumps(regions).encode()),
        **{name: ("text/javascript", path.read_bytes()) for name, path in scripts.items()},
    }


def main() -> None:
    parser = argparse.ArgumentParser(prog="services/clients/shop/run", description=__doc__)
    parser.add_argument("--port", type=int, default=8400, help="the page's port; 0 takes a free one (default: 8400)")
    parser.add_argument("--regions", nargs="+", metavar="URL", help="use a running demo instead of starting one")
    parser.add_argument("--client", type=Path, required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt), ExitStack() as stack:
        try:
            server = stack.enter_context(Server(("127.0.0.1", options.port), Handler))
        except OSError as error:
            parser.exit(1, f"Port {options.port}: {error.strerror}; choose another with --port\n")
        origin = f"http://127.0.0.1:{server.server_port}"
        regions = options.regions
        if not regions:
            # The page is at 127.0.0.1 or at localhost, as the user types it.
            cluster = stack.enter_context(demo(origins=[origin, origin.replace("127.0.0.1", "localhost")]))
            regions = cluster.urls
            for url, pid in zip(regions, cluster.pids, strict=True):
                print(f"region {url} pid={pid}")
        server.db = stack.enter_context(Client(regions))
        server.files = files(options.client, regions)
        shop.install(server.db)
        print(f"shop {origin}", flush=True)
        server.serve_forever()


if __name__ == "__main__":
    main()
