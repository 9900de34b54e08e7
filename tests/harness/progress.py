"""Records the results of `cargo xtask qualify`, so that `--resume` can continue a run and `--status` can show it.

The record is a file of JSON lines that only grows. The last line that names a proof holds its outcome.

- A run without `--resume` first marks its proofs as left. Otherwise the passes of an earlier run would fill its gaps.
- A result counts only for the same settings. A pass with `SEEDS=1-2` says little about the other seeds.
- A result of other code counts, and is always shown with its commit. After a fix, one repeats only what the fix can affect.
"""

import fcntl
import hashlib
import json
import os
import shlex
import subprocess
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path

import pytest

from harness import programs

RECORD = programs.TARGET / "qualify" / "results.jsonl"
OUTCOMES = ("passed", "failed", "skipped", "left")
UNKNOWN_COMMIT = "an unknown commit"

BINARY_VARIABLES = ("MILENA", "MILENA_SIM")
# These change what a proof shows. Variables that only locate a tool or set the pace do not belong here.
PROOF_VARIABLES = (
    "ASSETS", "BROKER", "CASES", "CHECKPOINTS", "COMPOSE_FILES", "CONFIGURATIONS", "CONFLUENT_CLASSPATH", "DASHBOARDS",
    "DEBEZIUM_EXAMPLES", "DURATION", "EXACTLY_ONCE", "EXAMPLE_WORKER", "EXTENSIONS", "GIGABYTES", "HISTORIES",
    "JMX_MONITORING_STACKS", "KSQL_CLASSPATH", "KSQL_TUTORIALS", "LOAD_SECONDS", "MEGABYTES", "MILENA_PREVIOUS", "ONLY",
    "PACKAGES", "RECORDS", "ROWS", "RULES", "SEED", "SEEDS", "SERVER", "SQL_COVERAGE", "STREAMS_EXAMPLES",
)  # fmt: skip

# src/tools/xtask/src/qualify.rs puts these before the user's arguments.
XTASK_ARGUMENTS = ("tests/proofs", "--optimised", "--capture=no", "-vv")


@dataclass(frozen=True)
class Entry:
    """One line of the record."""

    outcome: str
    code: str
    settings: str
    proofs: list[str]


class Progress:
    """The plugin of pytest. It reports on the proofs that the command line selects."""

    def __init__(self, config: pytest.Config, section_of: Callable[[pytest.Item], str]) -> None:
        self.config = config
        self.section_of = section_of

        # The first proof that builds a binary sets its variable, so the variables are read now.
        folder = config.option.binaries
        names = PROOF_VARIABLES if folder else BINARY_VARIABLES + PROOF_VARIABLES
        self.variables = [f"{name}={shlex.quote(os.environ[name])}" for name in names if os.environ.get(name)]
        self.settings = " ".join(self.variables + options_of(config))
        if folder:
            self.binaries = [folder / "milena", folder / "sim"]
        else:
            self.binaries = [Path(os.environ[name]) for name in BINARY_VARIABLES if os.environ.get(name)]

        self.code = describe_code(config.rootpath, self.binaries)
        self.has_code_changed = False
        self.entries = read_record()
        self.selected: list[pytest.Item] = []
        self.has_started = False
        self.phases: list[str] = []

    # It comes last, so that `--part` divides all proofs, and not only those that are left.
    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        self.selected = list(items)
        if self.config.option.resume:
            passed = {proof for proof, entry in self.latest(self.settings).items() if entry.outcome == "passed"}
            self.config.hook.pytest_deselected(items=[item for item in items if item.nodeid in passed])
            items[:] = [item for item in items if item.nodeid not in passed]

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool | None:
        # pytest is about to report a file that it cannot import, or an empty selection.
        if session.testsfailed or not self.selected:
            return None

        if self.config.option.status or not session.items:
            self.show(self.report())
            pytest.exit("no proof was run", 0)

        if self.config.option.resume:
            self.show(self.report())
        else:
            self.record("left", [item.nodeid for item in self.selected])
            self.show([f"If this run stops: {self.resume_command()}"])
        self.has_started = True
        return None

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self.phases.append(report.outcome)
        # A proof can still fail in its teardown.
        if report.when != "teardown":
            return

        outcome = next(outcome for outcome in ("failed", "skipped", "passed") if outcome in self.phases)
        self.phases.clear()
        # Proofs compile and read the checkout as they go, and keep what they have built. After an edit, they test a mixture.
        self.has_code_changed |= describe_code(self.config.rootpath, self.binaries) != self.code
        self.record(outcome, [report.nodeid])

    # This is the last hook, also after Ctrl-C.
    def pytest_unconfigure(self) -> None:
        if self.has_started:
            self.show(self.report())

    def record(self, outcome: str, proofs: list[str]) -> None:
        code = f"{self.code}, changed during the run" if self.has_code_changed else self.code
        entry = Entry(outcome, code, self.settings, proofs)
        append_to_record(entry)
        self.entries.append(entry)

    def latest(self, settings: str) -> dict[str, Entry]:
        return {proof: entry for entry in self.entries if entry.settings == settings for proof in entry.proofs}

    def report(self) -> list[str]:
        latest = self.latest(self.settings)
        outcomes: defaultdict[str, Counter[str]] = defaultdict(Counter)
        other_code: defaultdict[str, Counter[str]] = defaultdict(Counter)
        passes_of_other_code = 0
        for item in self.selected:
            section = self.section_of(item)
            entry = latest.get(item.nodeid)
            if entry is None or entry.outcome == "left":
                outcomes[section]["left"] += 1
                continue

            outcomes[section][entry.outcome] += 1
            if entry.code != self.code or entry.code == UNKNOWN_COMMIT:
                other_code[section][f"{entry.outcome} at {entry.code}"] += 1
                passes_of_other_code += entry.outcome == "passed"

        width = max(map(len, ["section", *outcomes]))
        lines = [f"Proofs at {self.code}, with {self.settings or 'the default settings'}:"]
        lines.append("section".ljust(width) + "".join(f"{outcome:>9}" for outcome in OUTCOMES))
        for section, counts in sorted(outcomes.items()):
            cells = "".join(f"{counts[outcome] or '-':>9}" for outcome in OUTCOMES)
            labels = "; ".join(f"{count} {label}" for label, count in other_code[section].items())
            lines.append(f"{section:{width}}{cells}  {labels}".rstrip())

        total = sum(outcomes.values(), Counter[str]())
        summary = ", ".join(f"{total[outcome]} {outcome}" for outcome in OUTCOMES)
        if passes_of_other_code:
            summary += f"; {passes_of_other_code} of the passes tested other code"
        lines.append(f"Total: {summary}.")

        for settings in sorted({entry.settings for entry in self.entries} - {self.settings}):
            results = self.latest(settings)
            counts = Counter(results[item.nodeid].outcome for item in self.selected if item.nodeid in results)
            if found := ", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES if counts[outcome]):
                lines.append(f"Not counted, since the run had {settings or 'the default settings'}: {found}.")

        if total["passed"] < len(self.selected):
            lines.append(f"To run all that have not passed: {self.resume_command()}")
        return lines

    def resume_command(self) -> str:
        arguments = self.config.invocation_params.args
        # Before `--optimised` come only the arguments of tests/run-pytest and of xtask.
        own = arguments[arguments.index("--optimised") :]
        words = [word.removeprefix("--section=") for word in own if word not in (*XTASK_ARGUMENTS, "--resume", "--status")]
        return " ".join([*self.variables, "cargo xtask qualify --resume", *map(shlex.quote, words)])

    def show(self, lines: list[str]) -> None:
        print("", *lines, sep="\n", flush=True)


def options_of(config: pytest.Config) -> list[str]:
    """The options that change what a proof does, as opposed to which proofs run."""
    options = []
    if (first_seed := config.getoption("--from")) is not None:
        options.append(f"--from={first_seed}")
    if config.option.binaries:
        options.append(f"--binaries={shlex.quote(os.path.abspath(config.option.binaries))}")
    if config.option.record:
        options.append("--record")
    return options


def describe_code(root: Path, binaries: list[Path]) -> str:
    """The commit, with fingerprints of uncommitted changes and of given binaries, which may come from any commit."""

    def git(*arguments: str) -> bytes:
        return subprocess.check_output(["git", "--no-optional-locks", *arguments], cwd=root, stderr=subprocess.DEVNULL)

    try:
        code = git("rev-parse", "HEAD").decode()[:10]
        changes = git("diff", "--binary", "--no-ext-diff", "HEAD")
        untracked = git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]
    except OSError, subprocess.CalledProcessError:
        return UNKNOWN_COMMIT

    if changes or untracked:
        code += f" (dirty {fingerprint([root / os.fsdecode(name) for name in untracked], changes)})"
    if binaries:
        code += f" (binaries {fingerprint(binaries)})"
    return code


def fingerprint(files: list[Path], changes: bytes = b"") -> str:
    """Goes by size and time of each file, since a binary is too large to read after every proof."""
    digest = hashlib.sha256(changes)
    for file in files:
        try:
            status = file.stat()
        except OSError:
            continue
        digest.update(os.fsencode(f"{file} {status.st_size} {status.st_mtime_ns}"))
    return digest.hexdigest()[:6]


def read_record() -> list[Entry]:
    try:
        content = RECORD.read_bytes()
    except FileNotFoundError:
        return []
    except OSError as error:
        raise pytest.UsageError(f"cannot read {RECORD}: {error.strerror}") from error

    entries = []
    # Whatever follows the last newline is a write that was cut off.
    for number, line in enumerate(content.split(b"\n")[:-1], start=1):
        try:
            fields = json.loads(line)
        except ValueError:
            fields = None

        match fields:
            case {"outcome": outcome, "code": str(code), "settings": str(settings), "proofs": list(proofs)} if (
                outcome in OUTCOMES and all(isinstance(proof, str) for proof in proofs)
            ):
                entries.append(Entry(outcome, code, settings, proofs))
            case _:
                raise pytest.UsageError(f"line {number} of {RECORD} is damaged: repair it, or delete the file to forget all results")
    return entries


def append_to_record(entry: Entry) -> None:
    try:
        RECORD.parent.mkdir(parents=True, exist_ok=True)
        with RECORD.open("a+b") as file:
            # Several runs may share the target directory.
            fcntl.flock(file, fcntl.LOCK_EX)

            # A write that was cut off would damage the new line.
            file.seek(0)
            file.truncate(file.read().rfind(b"\n") + 1)

            file.write(json.dumps(asdict(entry)).encode() + b"\n")
            file.flush()
            os.fsync(file.fileno())
    except OSError as error:
        pytest.exit(f"cannot write {RECORD}: {error.strerror}", pytest.ExitCode.INTERNAL_ERROR)
