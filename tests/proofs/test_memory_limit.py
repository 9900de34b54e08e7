"""A busy node stays within the memory of its container."""

import re
import subprocess
import time
from pathlib import Path

import pytest
from harness import programs
from harness.container import with_memory_limit
from harness.lab import Process
from harness.servers import Servers

pytestmark = pytest.mark.section("memory-limit")

MIB = 1 << 20
LIMIT = 112 * MIB
LOAD = "--partitions 1000 --connections 32 --request-batches 60 --threads 1 --read-back after --check-last 1 --warm-up 0 --duration 300s"
# The memory has stopped growing by then.
BYTES_TO_WRITE = 1024 * MIB


def number(pid: int, file: str, key: str) -> int:
    found = re.search(key + r":\s*(\d+)", Path(f"/proc/{pid}/{file}").read_text())
    assert found
    return int(found[1])


def test_a_thousand_busy_partitions_fit_a_small_container() -> None:
    node = Servers(programs.milena())
    with node.lab:
        server = Process(node.lab, "1", with_memory_limit(node.command(1), LIMIT), env=node.env)
        node.processes[1] = server
        node.wait(1)
        pid = server.process.pid

        bench = [programs.milena(), "bench", "--topic", "t", *LOAD.split(), "-b", f"127.0.0.1:{node.ports[1]}"]
        with subprocess.Popen(bench, stdout=subprocess.DEVNULL) as load:
            peak = 0
            try:
                while number(pid, "io", "wchar") < BYTES_TO_WRITE:
                    assert load.poll() is None, "the producers have given up"
                    peak = max(peak, number(pid, "status", "RssAnon") * 1024)
                    time.sleep(0.02)
            finally:
                load.kill()

        assert peak <= LIMIT, f"the node took {peak // MIB} MiB"
