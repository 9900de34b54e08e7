"""Selects proofs by section. A test without the marker `section` is in the section with the name of its folder."""

import pytest
from harness.progress import Progress

# These need a network of their own. test_commands.py runs them there.
collect_ignore = ["kubernetes", "dist/test_packages.py"]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--section", action="append", default=[], help="run only these sections")
    parser.addoption("--part", metavar="K/N", help="run every Nth proof of correctness, beginning with number K, from 0")
    parser.addoption("--from", type=int, metavar="SEED", help="the first seed of the campaigns")
    parser.addoption("--record", action="store_true", help="renew the recordings in tests/data/golden")
    parser.addoption("--list", action="store_true", help="list the sections")
    parser.addoption("--resume", action="store_true", help="run only the proofs that have not passed yet")
    parser.addoption("--status", action="store_true", help="show what has passed and what is left, and run nothing")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "section(name, *groups): the names by which `cargo xtask qualify` runs it")
    config.addinivalue_line("markers", "measure: prints figures, and needs a quiet machine")
    config.addinivalue_line("markers", "manual: needs files that cannot be part of this project")

    # Only `cargo xtask qualify` passes --optimised. The runs of pytest that some proofs start must leave the record alone.
    if not config.getoption("--optimised", False):
        if config.getoption("--resume", False) or config.getoption("--status", False):
            raise pytest.UsageError("--resume and --status are options of `cargo xtask qualify`")
    elif not (config.option.collectonly or config.option.setuponly or config.option.setupplan):
        config.pluginmanager.register(Progress(config, lambda item: sections_of(item)[0]))


def sections_of(item: pytest.Item) -> tuple[str, ...]:
    marker = item.get_closest_marker("section")
    return marker.args if marker else (item.path.parent.name,)


def pytest_collection_modifyitems(session: pytest.Session, config: pytest.Config, items: list[pytest.Item]) -> None:
    # pytest is about to report a file that it cannot import.
    if session.testsfailed:
        return

    collected = set(items)
    known = {name for item in items for name in sections_of(item)}
    if config.getoption("--list", False):
        print("", *sorted(known), sep="\n")
        pytest.exit("`cargo xtask` lists the options", 0)

    if wanted := set(config.getoption("--section", [])):
        if not wanted <= known:
            raise pytest.UsageError(f"unknown sections {sorted(wanted - known)}; --list names all")
        items[:] = [item for item in items if wanted.intersection(sections_of(item))]

    if choice := config.getoption("--part", ""):
        part, parts = map(int, choice.split("/"))
        if not 0 <= part < parts:
            raise pytest.UsageError(f"there is no part {choice}")

        # The tests of a section may share servers, so they stay together.
        proofs = [item for item in items if not item.get_closest_marker("measure") and not item.get_closest_marker("manual")]
        chosen = sorted({sections_of(item)[0] for item in proofs})[part::parts]
        items[:] = [item for item in proofs if sections_of(item)[0] in chosen]

    config.hook.pytest_deselected(items=list(collected - set(items)))
