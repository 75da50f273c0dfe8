"""A client for Tombolo, a geo-replicated store. Begin with `Client`."""

from ._client import Client
from ._errors import ConditionFailed, OutcomeUnknown, PositionExpired, Refused, TomboloError, Unreachable
from ._shapes import (
    BatchResult,
    Change,
    Changes,
    Definition,
    Index,
    Item,
    OnSessionLoss,
    Page,
    Problem,
    Table,
    Write,
    Written,
)

__all__ = [
    "BatchResult",
    "Change",
    "Changes",
    "Client",
    "ConditionFailed",
    "Definition",
    "Index",
    "Item",
    "OnSessionLoss",
    "OutcomeUnknown",
    "Page",
    "PositionExpired",
    "Problem",
    "Refused",
    "Table",
    "TomboloError",
    "Unreachable",
    "Write",
    "Written",
]
