"""Delays packets: it reads each frame from a device, holds it, and sends it back out of that device.

Not every kernel has netem, and /dev/net/tun may be for root alone. A packet socket needs neither.
"""

import collections
import contextlib
import dataclasses
import errno
import select
import socket
import threading
import time

from .namespace import Namespace

# From linux/if_ether.h and linux/if_packet.h.
ETH_P_IP = 0x0800
SOL_PACKET = 263
PACKET_VNET_HDR = 15

FRAME_BYTES_MAX = 2048
# Frames wait in this buffer while the machine is busy. The kernel may grant less.
BUFFER_BYTES = 8 << 20


@dataclasses.dataclass
class HeldFrame:
    due: float
    device: socket.socket
    data: bytes

    def send(self) -> None:
        try:
            self.device.send(self.data)
        except OSError as error:
            # A busy kernel has dropped the frame, as a network may.
            if error.errno != errno.ENOBUFS:
                raise


class Delay(threading.Thread):
    def __init__(self, namespace: Namespace, devices: list[str], delay_s: float) -> None:
        super().__init__(daemon=True)
        self.devices = [open_device(namespace, name) for name in devices]
        self.delay_s = delay_s
        self.held: collections.deque[HeldFrame] = collections.deque()

    def run(self) -> None:
        while True:
            wait_s = max(0, self.held[0].due - time.monotonic()) if self.held else None
            readable, _, _ = select.select(self.devices, [], [], wait_s)
            for device in readable:
                self.hold_waiting_frames(device)
            while self.held and self.held[0].due <= time.monotonic():
                self.held.popleft().send()

    def hold_waiting_frames(self, device: socket.socket) -> None:
        with contextlib.suppress(BlockingIOError):
            while True:
                data = device.recv(FRAME_BYTES_MAX, socket.MSG_DONTWAIT)
                self.held.append(HeldFrame(time.monotonic() + self.delay_s, device, data))


def open_device(namespace: Namespace, name: str) -> socket.socket:
    device = namespace.open_socket(socket.AF_PACKET, socket.SOCK_RAW)
    # A virtual device leaves TCP's checksum unfinished. This header keeps that fact with the frame.
    device.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)
    device.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
    device.bind((name, ETH_P_IP))
    return device
