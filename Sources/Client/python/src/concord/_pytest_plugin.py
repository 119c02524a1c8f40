"""The plugin that pytest loads through the package's entry point."""

import importlib
from collections.abc import Iterator
from typing import Any

from .testing import LocalCluster


def pytest_addoption(parser: Any) -> None:
    parser.addoption("--concordd", metavar="PATH", help="the server for concord_cluster; by default the one in PATH")


def _concord_cluster(pytestconfig: Any) -> Iterator[LocalCluster]:
    """A real concordd for this test, which new clients use. See `concord.testing.LocalCluster`."""
    with LocalCluster(pytestconfig.getoption("concordd")) as cluster:
        yield cluster


# The package does not depend on pytest, also not for its types.
concord_cluster = importlib.import_module("pytest").fixture(_concord_cluster, name="concord_cluster")
