"""A pytest plugin that reports each skipped test to `cargo xtask`. pytest itself exits with 0."""

import os
from collections.abc import Generator

import pytest

from harness.programs import MissingProgram


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Skips a test that lacks a program."""
    report = yield

    error = call.excinfo.value if call.excinfo else None
    if isinstance(error, MissingProgram) and os.environ.get("MILENA_REQUIRE_PROGRAMS") != "1":
        report.outcome = "skipped"
        report.longrepr = (str(item.path), 0, str(error))
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """pytest's own summary either leaves out the name of a skipped test, or cuts off the reason."""
    for report in terminalreporter.stats.get("skipped", []):
        _, _, reason = report.longrepr
        terminalreporter.write_line(f"skipped: {report.nodeid}: {reason}")
