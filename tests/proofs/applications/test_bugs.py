"""`milena-sim test` names each bug of the programs in this folder, and passes them without it.

No fault is chosen. The pattern $CASES selects cases by their names, such as `java` or `mended`. The output stays in target/groups/applications.
"""

import os
import re
import shlex
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent

import pytest
from harness import programs

from proofs.groups import clients

SIDE_BY_SIDE = int(os.environ.get("JOBS", "4"))

INVOICES = ["--input", "orders", "--output", "invoices", "--promise", "order"]
CHARGES = ["--input", "orders", "--query", "cat {dir}/charges", "--promise", "exactly-once"]
NO_GAPS = [*CHARGES, "--promise", "no-gaps"]
SHIPMENTS = ["--input", "orders", "--ignore", "packed_at", "--promise", "exactly-once,order"]
ROWS = ["--input", "orders", "--query", "cat {dir}/rows"]
RECEIPTS = ["--input", "orders", "--schema", f"orders-value={HERE}/order.avsc", "--ignore", "amount", "--set", "message.max.bytes=20000"]
SHOP = ["--drive", shlex.join([sys.executable, str(HERE / "web_shop.py"), "call", "{port}"])]


@dataclass
class Case:
    name: str
    options: list[str]
    command: list[str]
    # The cause that must be found, and a part of its cure. A mended program has neither.
    cause: str = ""
    cure: str = ""


def python(program: str, *arguments: str) -> list[str]:
    return [sys.executable, str(HERE / f"{program}.py"), *arguments]


def cases() -> list[Case]:
    careless = python("prices", "no-idempotence")
    listed = [
        Case("python-doubling", ["--promise", "exactly-once"], careless, "no-idempotence", "enable.idempotence=true"),
        Case("python-reordering", ["--promise", "order"], careless, "reordered-retry", "enable.idempotence=true"),
        Case("python-latest", INVOICES, python("invoices", "latest"), "reset-to-latest", "auto.offset.reset=earliest"),
        Case("python-no-key", CHARGES, python("charges", "no-key"), "repeated-work", "unique key"),
        Case("python-skip-gaps", NO_GAPS, python("charges", "skip-gaps"), "behind-retention", "auto.offset.reset=error"),
        Case("python-uncommitted", SHIPMENTS, python("shipments", "read-uncommitted"), "aborted-read", "=read_committed"),
        Case("python-auto-commit", ROWS, python("rows", "auto-commit"), "early-commit", "enable.auto.commit=false"),
        Case("python-hidden-timer", ROWS, python("rows", "hidden-timer"), "early-commit", "enable.auto.commit=false"),
        Case("python-mark-first", ROWS, python("rows", "mark-first"), "ignored-redelivery", "Mark a record"),
        Case("python-resume-late", ROWS, python("rows", "resume-late"), "skipped-input", "add nothing"),
        Case("python-drop-at-sigterm", ROWS, python("rows", "drop-at-sigterm"), "commit-at-shutdown", "At SIGTERM"),
        Case("python-drop-at-revoke", ROWS, python("rows", "drop-at-revoke"), "dropped-at-rebalance", "on_revoke"),
        Case("python-drop-some", [*ROWS, "--promise", "every-input"], python("rows", "drop-some"), "dropped-input", "only logged"),
        Case("python-accept-first", ROWS, python("jobs", "accept-first"), "early-commit", "share.acknowledgement.mode"),
        Case("python-large-mails", RECEIPTS, python("receipts", "large-mails"), "failed-write", "on_delivery"),
        Case("python-unchecked-mails", RECEIPTS, python("receipts", "unchecked-mails"), "failed-write", "on_delivery"),
        Case("python-alert", RECEIPTS, python("receipts", "alert"), "failed-write", "on_delivery"),
        Case("python-skip-errors", RECEIPTS, python("receipts", "skip-errors"), "dropped-at-error", "registry"),
        Case("python-reply-first", SHOP, python("web_shop", "reply-first"), "failed-write", "report the failure"),
        Case("node-auto-resolve", ROWS, ["node", str(HERE / "batches.js"), "auto-resolve"], "commit-at-shutdown", "eachBatchAutoResolve"),
        Case("node-batches-mended", ROWS, ["node", str(HERE / "batches.js")]),
        Case("python-rows-mended", [*ROWS, "--copies", "2"], python("rows")),
        Case("python-timer-mended", ROWS, python("rows", "timer")),
        Case("python-jobs-mended", ROWS, python("jobs")),
        Case("python-receipts-mended", RECEIPTS, python("receipts")),
        Case("python-shop-mended", SHOP, python("web_shop")),
        Case("python-prices-mended", ["--promise", "exactly-once,order"], python("prices")),
        Case("python-charges-mended", NO_GAPS, python("charges")),
        Case("python-shipments-mended", [*SHIPMENTS, "--copies", "2"], python("shipments")),
    ]

    languages = [
        ("python", python("invoices"), "acks=all", "on_delivery", "commit()"),
        ("java", clients.java(str(HERE / "Invoices.java")), "acks=all", "get()", "commitSync()"),
        ("go", clients.franz_go(str(HERE / "invoices.go")), "kgo.AllISRAcks()", "FirstErr()", "CommitRecords()"),
        ("node", ["node", str(HERE / "invoices.js")], "acks: -1", "await producer.send()", "commitOffsets()"),
    ]
    for language, command, acks, delivery, commit in languages:
        listed += [
            Case(f"{language}-acks-1", INVOICES, [*command, "acks-1"], "weak-acks", acks),
            Case(f"{language}-ignore-errors", INVOICES, [*command, "ignore-errors"], "failed-write", delivery),
            Case(f"{language}-commit-first", INVOICES, [*command, "commit-first"], "early-commit", commit),
            Case(f"{language}-invoices-mended", INVOICES, command),
        ]
    return listed


def prove(case: Case) -> bool:
    folder = Path(clients.TARGET, "applications", case.name)
    folder.parent.mkdir(exist_ok=True)
    command = [programs.simulator(), "test", "--out", str(folder), "--patience", "5m", *case.options, "--", *case.command]

    began = time.monotonic()
    log = folder.with_suffix(".txt")
    with log.open("w") as file:
        status = subprocess.run(command, stdout=file, stderr=file, check=False).returncode
    output = log.read_text()

    if case.cause:
        is_right = status == 1 and f"\n{case.cause}: " in output and case.cure in output.partition("\nfix: ")[2]
    else:
        is_right = status == 0 and "struck nothing" not in output
    result = (case.cause or "no finding") if is_right else f"FAILED\n{output}"
    print(f"{case.name:26}{time.monotonic() - began:4.0f} s  {result}", flush=True)
    return is_right


def test_each_bug_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    programs.simulator()
    for name, value in clients.kafkajs_member()[1].items():
        monkeypatch.setenv(name, value)

    chosen = [case for case in cases() if re.search(os.environ.get("CASES", ""), case.name)]
    with ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
        assert set(pool.map(prove, chosen)) == {True}
