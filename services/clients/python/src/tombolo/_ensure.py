"""This module brings a table up to a definition.

Only the region knows which changes are safe: its refusal of the definition lists the differences, with the patch that
makes the safe ones. A token that may not change the table gets the differences too, so it succeeds if none needs a
change.
"""

from dataclasses import replace
from typing import cast

from . import _requests
from ._attempt import table_path
from ._cluster import Cluster
from ._errors import OutcomeUnknown, Refused, TomboloError
from ._shapes import Definition, Difference, Problem, Table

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
    if problem["code"] == "forbidden":
        needed = [difference for difference in problem["differences"] if difference["action"] != "keep"]
        if needed:
            raise _unmade(problem, needed, f'Table "{name}" needs changes that the token may not make')
    etag = problem.pop("etag", None)
    if patch := problem.pop("patch", None):
        table = await cluster.call(_requests.change_table("PATCH", name, patch, etag))
    else:
        table = await cluster.call(replace(_requests.read(table_path(name), {}), reports_loss=False))
    if unsafe := [difference for difference in problem["differences"] if not difference["safe"]]:
        raise _unmade(problem, unsafe, f'Table "{name}" needs changes that are not safe')
    return cast("Table", table)


def _unmade(problem: Problem, differences: list[Difference], summary: str) -> Refused:
    causes = "; ".join(difference["detail"] for difference in differences)
    return Refused({**problem, "differences": differences, "detail": f"{summary}: {causes}"})


def _problem(error: TomboloError) -> Problem | None:
    """The refusal of a repetition counts too, because it describes the table as it is now."""
    cause = error.cause if isinstance(error, OutcomeUnknown) else error
    return cause.problem if isinstance(cause, Refused) else None
