"""A forked process must not use its parent's sockets and locks.

Two processes that share a socket read each other's answers. A lock that another thread held at the fork stays held.
"""

import os
from collections.abc import Callable
from typing import Generic, TypeVar

T = TypeVar("T")


class PerProcess(Generic[T]):
    """A value that each process creates for itself.

    It goes by the process id, because servers such as uWSGI fork without running Python's hooks. An inherited value
    is never closed: the child may have reused the numbers of its descriptors.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._values: dict[int, T] = {}

    def get(self) -> T:
        """Returns the value of this process."""
        pid = os.getpid()
        if pid in self._values:
            return self._values[pid]
        return self._values.setdefault(pid, self._create())
