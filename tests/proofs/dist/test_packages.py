"""Tests the packages of `cargo xtask dist` as their users run them.

PACKAGES names a folder of packages, which are otherwise built.
This runs in a network of its own, so it needs root. It also needs iproute2, util-linux, kcat, skopeo,
umoci, helm and docker-compose, but no container engine.
"""

import os
import platform
import re
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from harness.lab import Lab
from harness.programs import ROOT

from proofs.dist import brought, deployments, modules, stock_client
from proofs.dist.engine import PATIENCE_SECONDS, Container, Engine, run, wait_until

PACKAGES = ROOT / os.environ.get("PACKAGES", "target/dist")
# The folder may also have packages for other platforms.
NATIVE = f"{platform.machine()}-linux"


def package(pattern: str) -> Path:
    [path] = PACKAGES.glob(pattern)
    return path


@pytest.fixture(scope="module", autouse=True)
def loopback() -> None:
    assert os.getpid() == 1, "`qualify packages` starts these tests in namespaces of their own"
    run("ip", "link", "set", "lo", "up")


@pytest.fixture(scope="module")
def engine(shared_lab: Lab) -> Engine:
    image = package(f"*-{NATIVE}.oci.tar")
    run("skopeo", "inspect", f"docker-archive:{image}")
    return Engine(image, shared_lab.folder)


@contextmanager
def serving(directory: Path, *command: str | Path, ready: str = "listening on") -> Iterator[Path]:
    """Runs a node until the block ends, and yields its log."""
    log = directory / "node.log"
    with log.open("w") as file:
        node = subprocess.Popen(command, cwd=directory, stdout=file, stderr=file)

    try:
        wait_until("the node", lambda: ready in log.read_text() or node.poll() is not None)
        assert node.poll() is None, log.read_text()
        yield log
    finally:
        node.terminate()
    assert node.wait(PATIENCE_SECONDS) == 0, log.read_text()


def test_the_archive(lab: Lab) -> None:
    scratch = lab.folder
    run("tar", "--extract", "--strip-components=1", "--file", package(f"*-{NATIVE}.tar.gz"), "--directory", scratch)
    milena = scratch / "bin/milena"

    with serving(scratch, milena, "serve", "--all"):
        stock_client.write_and_read("localhost:9092", "from the archive")
        topics = scratch / "libexec/milena/kafka-topics.sh"
        assert "letters" in run("bash", topics, "--bootstrap-server", "localhost:9092", "--list")
        assert not list(scratch.glob("bin/kafka*"))
        for port, path in deployments.COMPANIONS.items():
            deployments.wait_for(f"http://127.0.0.1:{port}{path}")

    taken = socket.create_server(("127.0.0.1", 8081))
    with taken, serving(scratch, milena, "dev", "--all") as log:
        assert "registry does not start, because port 8081 is not free" in log.read_text()
        deployments.wait_for("http://127.0.0.1:8083/connectors")

    simulator = scratch / "bin/milena-sim"
    with serving(scratch, simulator, "serve", ready="api="):
        assert "kill n" in run(simulator, "ctl", "fault", "kill", "controller", "down=1s")
        stock_client.write_and_read("localhost:9092,localhost:9093", "in the simulator")

    script = scratch / "share/bash-completion/completions/milena"
    complete = f"source {script}; COMP_WORDS=(milena top) COMP_CWORD=1; _milena milena top milena"
    assert run("bash", "-c", complete + '; echo "${COMPREPLY[@]}"') == "topic\n"
    assert "\\-\\-all" in run("zcat", scratch / "share/man/man1/milena-serve.1.gz")


def test_the_debian_package(lab: Lab) -> None:
    file = package(f"*_{run('dpkg', '--print-architecture').strip()}.deb")
    root = lab.folder
    (root / "etc").mkdir()
    for name in ["passwd", "group", "shadow", "gshadow"]:
        (root / "etc" / name).touch()
    dpkg = ["dpkg", f"--root={root}", "--force-script-chrootless", "--force-depends"]
    run(*dpkg, "--install", file)

    # Starts the node as systemd would.
    unit_text = (root / "usr/lib/systemd/system/milena.service").read_text()
    unit = dict(re.findall(r"^(\w+)=(.*)$", unit_text, re.MULTILINE))
    as_user = ["chroot", f"--userspec={unit['User']}:{unit['Group']}", str(root)]
    for value in ["after the installation", "after an upgrade"]:
        with serving(root, *as_user, *unit["ExecStart"].split()):
            stock_client.write_and_read("localhost:9092", value)
        run(*dpkg, "--install", file)

    run(*dpkg, "--purge", "milena")
    assert not (root / "usr/bin/milena").exists()
    assert (root / "var/lib/milena/data/meta.properties").stat().st_uid != 0


def test_the_image(engine: Engine) -> None:
    with Container(engine, "plain") as container:
        container.publish(9092, 9092)
        began = time.monotonic()
        container.start({})
        container.wait_for_log("milena: ready")
        stock_client.write("localhost:9092", "before the restart")
        print(f"{time.monotonic() - began:.2f} s to the first record")

        assert Path(f"/proc/{container.first_process()}").stat().st_uid == 1000
        assert "Read-only" in container.execute("sh", "-c", "touch /etc/kafka/new 2>&1 || true")

        container.stop()
        container.start({})
        container.wait_for_log("milena: ready")
        stock_client.read_in_group("localhost:9092", "before the restart")


def test_the_simulator(engine: Engine) -> None:
    """The simulated cluster behind published ports."""
    with Container(engine, "simulated") as container:
        for port in range(9091, 9095):
            container.publish(port, port)
        container.start({}, ["milena-sim", "serve", "--bind", "0.0.0.0"])
        container.wait_for_log("api=")

        assert "kill n1" in container.execute("milena-sim", "ctl", "fault", "kill", "1", "down=1s")
        deployments.wait_for("http://127.0.0.1:9091/cluster")
        stock_client.write_and_read("localhost:9093", "in the simulator")


@pytest.mark.parametrize("check", [*brought.CHECKS, *deployments.CHECKS])
def test_compose(engine: Engine, check: Callable[[Engine], None]) -> None:
    check(engine)


@pytest.mark.parametrize("module", modules.MODULES, ids=lambda module: module.name)
def test_testcontainers(engine: Engine, module: modules.Module) -> None:
    print(f"{modules.check(engine, module):.2f} s to the first record")


def test_the_checksums() -> None:
    subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=PACKAGES, check=True)


def test_the_packed_chart_renders_as_its_sources_do() -> None:
    assert run("helm", "template", package("*-chart.tgz")) == run("helm", "template", ROOT / "deploy/helm/milena")
