"""Three hosts around a router that delays, drops and queues their packets. It must be built in a sandbox.

A packet from host a to host b passes these devices of the router:

    host a -> to-a -> from-a -> delay-a -> from-a -> to-b -> host b
                      a's upload queue     drops     b's download queue

`from-a` and `delay-a` are the ends of one virtual cable, and `Delay` reflects what arrives at `delay-a`.
The sandbox's own process is the client. It has a separate cable to each host, which no fault touches.
"""

import json

from upgrade.site import NAMES

from .delay import Delay
from .namespace import Namespace, run

ROUND_TRIP_MS = 150
# Reno slows down at a loss, as Linux's usual CUBIC does. A namespace may not always choose CUBIC.
DEFAULT_CONGESTION_CONTROL = "reno"

FAULT_CHAINS = """
table ip network {
    chain faults {
    }
    chain forward {
        type filter hook forward priority 0
        iifname "from-*" jump faults
    }
}
"""


def host_number(name: str) -> int:
    return NAMES.index(name) + 1


def host_address(name: str) -> str:
    return f"10.0.{host_number(name)}.2"


class Network:
    def __init__(self, congestion_control: str = DEFAULT_CONGESTION_CONTROL) -> None:
        self.router = Namespace("router")
        self.router.set_ipv4("ip_forward", "1")
        # A delayed packet comes back on a device that does not lead to its sender.
        self.router.set_ipv4("conf/all/rp_filter", "0")
        self.router.set_ipv4("conf/default/rp_filter", "0")
        self.router.run("nft", "--file", "-", script=FAULT_CHAINS)
        self.hosts = {name: Namespace(name) for name in NAMES}
        for name, host in self.hosts.items():
            host.set_ipv4("tcp_congestion_control", congestion_control)
            self.connect_to_router(name)
            self.route_through_delay(name)
            self.connect_to_client(name)
        Delay(self.router, [f"delay-{name}" for name in NAMES], ROUND_TRIP_MS / 2 / 1000).start()

    def connect_to_router(self, name: str) -> None:
        gateway = f"10.0.{host_number(name)}.1"
        self.router.ip(
            f"link add to-{name} up type veth peer name wan netns {name}",
            f"address add {gateway}/24 dev to-{name}",
        )
        self.hosts[name].ip(
            "link set lo up",
            # Otherwise TCP sends up to 64 KB as one packet, and the router would drop or pass them together.
            "link set wan up gso_max_segs 1",
            f"address add {host_address(name)}/24 dev wan",
            f"route add 10.0.0.0/16 via {gateway}",
        )

    def route_through_delay(self, name: str) -> None:
        table = host_number(name)
        self.router.ip(
            # Without ARP a device addresses its frames to itself, so it accepts them when they come back.
            f"link add from-{name} up arp off type veth peer name delay-{name}",
            f"link set delay-{name} up",
            f"route add default dev from-{name} table {table}",
            f"rule add iif to-{name} table {table}",
        )

    def connect_to_client(self, name: str) -> None:
        subnet = f"10.1.{host_number(name)}"
        run("ip", *f"link add lan-{name} up type veth peer name lan netns {name}".split())
        self.hosts[name].ip("link set lan up", f"address add {subnet}.2/24 dev lan")
        run("ip", "address", "add", f"{subnet}.1/24", "dev", f"lan-{name}")
        run("ip", "route", "add", host_address(name), "via", f"{subnet}.2")

    def lose_packets(self, percent: int) -> None:
        """Drops this share of the packets between all hosts, at random and in each direction."""
        self.drop(f"numgen random mod 100 < {percent}")

    def lose_large_packets(self, name: str, bytes_max: int) -> None:
        """Makes an MTU black hole: larger packets from and to the host vanish, and no ICMP message says so."""
        self.drop(f"ip saddr {host_address(name)} meta length > {bytes_max}")
        self.drop(f"ip daddr {host_address(name)} meta length > {bytes_max}")

    def drop(self, match: str) -> None:
        self.router.run("nft", f"add rule ip network faults {match} drop")

    def stop_losing_packets(self) -> None:
        self.router.run("nft", "flush chain ip network faults")

    def limit_upload(self, name: str, kbit_per_s: int, queue_ms: int) -> None:
        self.limit(f"from-{name}", kbit_per_s, queue_ms)

    def limit_download(self, name: str, kbit_per_s: int, queue_ms: int) -> None:
        self.limit(f"to-{name}", kbit_per_s, queue_ms)

    def limit(self, device: str, kbit_per_s: int, queue_ms: int) -> None:
        command = f"qdisc replace dev {device} root tbf rate {kbit_per_s}kbit burst 8kb latency {queue_ms}ms"
        self.router.run("tc", *command.split())

    def download_queue_s(self, name: str) -> float:
        """Returns how long a packet to the host would now wait. Its download must be limited."""
        [queue] = json.loads(self.router.run("tc", "-json", "-statistics", "qdisc", "show", "dev", f"to-{name}"))
        return float(queue["backlog"] / queue["options"]["rate"])


def probe() -> None:
    """Fails unless the kernel and the user's rights allow the network and each kind of fault."""
    network = Network()
    network.lose_packets(1)
    network.lose_large_packets(NAMES[0], 1400)
    network.limit_download(NAMES[0], 1000, 1000)
    network.download_queue_s(NAMES[0])
