"""This module brings a table up to a definition.

Only the region knows which changes are safe: its refusal of the definition lists the differences, with the patch that
makes the safe ones.
"""

from dataclasses import replace
from typing import cast

from . import _requests
from ._attempt import table_path
from ._cluster import Cluster
from ._errors import OutcomeUnknown, Refused, TomboloError
from ._shapes import Definition, Problem, Table

# Another client may change the table between the refusal and the patch.
ATTEMPTS_MAX = 8


async def ensure_table(cluster: Cluster, name: str, definition: Definition) -> Table:
    for _ in range(ATTEMPTS_MAX - 1):
        try:
            return await _define_or_patch(cluster, name, definition)
        except TomboloError as error:
            problem = _problem(error)
            if not problem or problem["status"] != 412:
                raise
    return await _define_or_patch(cluster, name, definition)


async def _define_or_patch(cluster: Cluster, name: str, definition: Definition) -> Table:
    try:
        return cast("Table", await cluster.call(_requests.change_table("PUT", name, definition)))
    except TomboloError as error:
        problem = _problem(error)
        if not problem or "differences" not in problem:
            raise
    etag = problem.pop("etag", None)
    if patch := problem.pop("patch", None):
        table = await cluster.call(_requests.change_table("PATCH", name, patch, etag))
    else:
        table = await cluster.call(replace(_requests.read(table_path(name), {}), reports_loss=False))
    if unsafe := [difference for difference in problem["differences"] if not difference["safe"]]:
        causes = "; ".join(difference["detail"] for difference in unsafe)
        detail = f'Table "{name}" needs changes that are not safe: {causes}'
        raise Refused({**problem, "differences": unsafe, "detail": detail})
    return cast("Table", table)


def _problem(error: TomboloError) -> Problem | None:
    """The refusal of a repetition counts too, because it describes the table as it is now."""
    cause = error.cause if isinstance(error, OutcomeUnknown) else error
    return cause.problem if isinstance(cause, Refused) else None
