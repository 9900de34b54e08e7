"""A pytest plugin that reports each skipped test to `cargo xtask`. pytest itself exits with 0."""

import pytest


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """pytest's own summary either leaves out the name of a skipped test, or cuts off the reason."""
    for report in terminalreporter.stats.get("skipped", []):
        _, _, reason = report.longrepr
        terminalreporter.write_line(f"skipped: {report.nodeid}: {reason}")
