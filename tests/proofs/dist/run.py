"""Tests the packages of `cargo xtask dist` as their users run them.

    tests/run-python tests/proofs/dist/run.py [DIRECTORY]      without a directory of packages, builds them

It runs in a network of its own, so it needs root. It also needs iproute2, util-linux, kcat, skopeo,
umoci, helm and docker-compose, but no container engine.
"""

import os
import platform
import re
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from proofs.dist import brought, deployments, modules, stock_client
from proofs.dist.engine import PATIENCE_SECONDS, Container, Engine, run, wait_until

ROOT = Path(__file__).resolve().parents[3]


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


def check_archive(archive: Path, scratch: Path) -> None:
    run("tar", "--extract", "--strip-components=1", "--file", archive, "--directory", scratch)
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


def check_debian_package(package: Path, root: Path) -> None:
    (root / "etc").mkdir()
    for name in ["passwd", "group", "shadow", "gshadow"]:
        (root / "etc" / name).touch()
    dpkg = ["dpkg", f"--root={root}", "--force-script-chrootless", "--force-depends"]
    run(*dpkg, "--install", package)

    # Starts the node as systemd would.
    unit_text = (root / "usr/lib/systemd/system/milena.service").read_text()
    unit = dict(re.findall(r"^(\w+)=(.*)$", unit_text, re.MULTILINE))
    as_user = ["chroot", f"--userspec={unit['User']}:{unit['Group']}", str(root)]
    for value in ["after the installation", "after an upgrade"]:
        with serving(root, *as_user, *unit["ExecStart"].split()):
            stock_client.write_and_read("localhost:9092", value)
        run(*dpkg, "--install", package)

    run(*dpkg, "--purge", "milena")
    assert not (root / "usr/bin/milena").exists()
    assert (root / "var/lib/milena/data/meta.properties").stat().st_uid != 0


def check_image(engine: Engine) -> float:
    """Returns the seconds from the start of the container to an acknowledged record."""
    with Container(engine, "plain") as container:
        container.publish(9092, 9092)
        began = time.monotonic()
        container.start({})
        container.wait_for_log("milena: ready")
        stock_client.write("localhost:9092", "before the restart")
        seconds = time.monotonic() - began

        assert Path(f"/proc/{container.first_process()}").stat().st_uid == 1000
        assert "Read-only" in container.execute("sh", "-c", "touch /etc/kafka/new 2>&1 || true")

        container.stop()
        container.start({})
        container.wait_for_log("milena: ready")
        stock_client.read_in_group("localhost:9092", "before the restart")
        return seconds


def check_simulator(engine: Engine) -> None:
    """The simulated cluster behind published ports."""
    with Container(engine, "simulated") as container:
        for port in range(9091, 9095):
            container.publish(port, port)
        container.start({}, ["milena-sim", "serve", "--bind", "0.0.0.0"])
        container.wait_for_log("api=")

        assert "kill n1" in container.execute("milena-sim", "ctl", "fault", "kill", "1", "down=1s")
        deployments.wait_for("http://127.0.0.1:9091/cluster")
        stock_client.write_and_read("localhost:9093", "in the simulator")


def check_all(packages: Path, scratch: Path) -> None:
    def one(pattern: str) -> Path:
        [path] = packages.glob(pattern)
        return path

    def directory(name: str) -> Path:
        (scratch / name).mkdir(mode=0o755)
        return scratch / name

    # The directory may also have packages for other platforms.
    native = f"{platform.machine()}-linux"
    architecture = run("dpkg", "--print-architecture").strip()

    subprocess.run(["sha256sum", "--check", "--quiet", "SHA256SUMS"], cwd=packages, check=True)
    check_archive(one(f"*-{native}.tar.gz"), directory("archive"))
    print("ok: the archive")
    check_debian_package(one(f"*_{architecture}.deb"), directory("debian"))
    print("ok: the Debian package")

    image = one(f"*-{native}.oci.tar")
    run("skopeo", "inspect", f"docker-archive:{image}")
    engine = Engine(image, directory("engine"))
    print(f"ok: the image, read-only: {check_image(engine):.2f} s to the first record")
    brought.check_all(engine)
    check_simulator(engine)
    print("ok: the simulator in the image")
    for module in modules.MODULES:
        print(f"ok: {module.name}: {modules.check(engine, module):.2f} s to the first record")

    deployments.check_one_node(engine)
    deployments.check_three_nodes(engine)
    deployments.check_translation_from_redpanda(engine)
    print("ok: the Compose files")

    # tests/proofs/kubernetes runs the chart's sources.
    sources = run("helm", "template", ROOT / "deploy/helm/milena")
    assert run("helm", "template", one("*-chart.tgz")) == sources
    print("ok: the packed chart renders as its sources do")


def main() -> None:
    arguments = sys.argv[1:]
    if arguments[:1] == ["--isolated"]:
        run("ip", "link", "set", "lo", "up")
        with tempfile.TemporaryDirectory(prefix="milena-dist-") as scratch:
            check_all(Path(arguments[1]).resolve(), Path(scratch))
        return

    if not arguments:
        subprocess.run(["cargo", "xtask", "dist"], cwd=ROOT, check=True)
    packages = arguments[0] if arguments else str(ROOT / "target/dist")

    isolate = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
    os.execvp(isolate[0], [*isolate, sys.executable, "-u", __file__, "--isolated", packages])


if __name__ == "__main__":
    main()
