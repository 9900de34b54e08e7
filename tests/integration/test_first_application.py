"""The programs of docs/start/first-application.md print what the page shows, and commit what they have read."""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness import programs
from harness.cluster import Cluster
from harness.java import Java
from harness.lab import Command, Process

PAGE = programs.ROOT / "docs/start/first-application.md"
FRANZ_GO = "github.com/twmb/franz-go/pkg/kgo@v1.22.2"


def test_python(cluster: Cluster) -> None:
    check_program(cluster, "python", [sys.executable, "-u", save_program(cluster, "python", "orders.py")])


def test_java(java: Java, cluster: Cluster) -> None:
    check_program(cluster, "java", [*java.command, save_program(cluster, "java", "Orders.java")])


def test_go(cluster: Cluster) -> None:
    folder = save_program(cluster, "go", "orders.go").parent

    # A first build can take longer than the harness waits for a program.
    for step in (["mod", "init", "orders"], ["get", FRANZ_GO], ["build"]):
        subprocess.run([programs.go(), *step], cwd=folder, env=os.environ | {"CGO_ENABLED": "0"}, check=True, timeout=600)

    check_program(cluster, "go", [folder / "orders"])


def code_block(language: str) -> str:
    [block] = re.findall(rf"```{language}\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    return str(block)


def save_program(cluster: Cluster, language: str, name: str) -> Path:
    before, after = code_block(language).split("127.0.0.1:9092")

    file = cluster.lab.folder / name
    file.write_text(before + cluster.bootstrap + after, "utf-8")
    return file


def check_program(cluster: Cluster, group: str, command: Command) -> None:
    cluster.milena("topic", "create", "orders")

    program = Process(cluster.lab, "orders", command)
    for line in code_block("text").splitlines():
        program.until_printed(line)

    # The columns are topic, partition, committed offset, end and lag.
    program.until("commits", lambda: re.search(r"orders +0 +1 +1 +0 ", cluster.milena("group", "lag", group)))
