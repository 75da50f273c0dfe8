"""The fixtures that pytest finds once this package is installed."""

from collections.abc import Iterator
from typing import Any

import pytest

from .testing import Cluster, ClusterError, start_cluster


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "tombolo(**options): the options of this test's tombolo_cluster")


@pytest.fixture(scope="session")
def tombolo_options() -> dict[str, Any]:
    """The options of `tombolo.testing.start_cluster` for `tombolo_cluster`. Override it in conftest.py."""
    return {}


@pytest.fixture
def tombolo_cluster(request: pytest.FixtureRequest, tombolo_options: dict[str, Any]) -> Iterator[Cluster]:
    """A new cluster for this test. `@pytest.mark.tombolo(...)` overrides single options."""
    options = dict(tombolo_options)
    for marker in reversed(list(request.node.iter_markers("tombolo"))):
        options.update(marker.kwargs)
    try:
        cluster = start_cluster(**options)
    except ClusterError as error:
        raise pytest.fail.Exception(f"The Tombolo cluster did not start: {error}", pytrace=False) from None
    with cluster:
        yield cluster
