"""Downloads Kafka's jars, compiles the adapter and lists the tests. Each result is kept under target/.

`python3 -m kafka_suite.build` only downloads, and prints the folder of the jars.
"""

import hashlib
import os
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Callable
from pathlib import Path

from harness import programs
from harness.java import QUICK_START

HERE = Path(__file__).resolve().parent
TARGET = (programs.ROOT / os.environ.get("CARGO_TARGET_DIR", "target")).resolve()
POM = HERE / "pom.xml"
SOURCES = sorted(HERE.glob("java/*/*.java"))
JARS_WITH_CLUSTERS = ["kafka_2.13", "kafka-*-integration-tests", "kafka-tools", "kafka-server", "kafka-storage", "connect-runtime"]


def milena() -> Path:
    return Path(programs.milena()).resolve(strict=True)


def jars() -> Path:
    return _cached("jars", [POM], _download)


def class_path(replace_servers: bool) -> str:
    """Our classes come first, so they hide Kafka's classes of the same names."""
    adapter = _cached("adapter", [POM, Path(__file__), *SOURCES], _compile)
    path = f"{adapter}/common:{jars()}/*"
    return f"{adapter}/servers:{path}" if replace_servers else path


def catalog() -> list[list[str]]:
    """All test methods that start a cluster. Those in one batch share their cluster."""
    folder = _cached("catalog", [POM, HERE / "java/runner/Catalog.java"], _list_tests)
    lines = set((folder / "tests").read_text().splitlines())
    return sorted(line.split() for line in lines if line)


def _cached(name: str, inputs: list[Path], fill: Callable[[Path], None]) -> Path:
    digest = hashlib.sha256(b"".join(file.read_bytes() for file in inputs)).hexdigest()
    folder = TARGET / "programs/kafka-suite" / f"{name}-{digest[:12]}"
    if not folder.exists():
        # The folder gets its name last, so a step that was cut off starts again.
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as unfinished:
            fill(Path(unfinished))
            Path(unfinished).rename(folder)
    return folder


def _download(folder: Path) -> None:
    command = ["mvn", "-B", "-q", "-f", str(POM), "dependency:copy-dependencies", f"-DoutputDirectory={folder}"]
    subprocess.run(command, stdout=sys.stderr, check=True)


def _compile(folder: Path) -> None:
    common = folder / "common"
    options = [f"-J{option}" for option in QUICK_START]
    subprocess.run(["javac", *options, "-proc:none", "-cp", f"{jars()}/*", "-d", common, *SOURCES], check=True)

    # A run on Apache Kafka leaves out the classes that replace its servers.
    (common / "kafka/server/KafkaBroker.class").unlink()
    for package in ("kafka/server", "org/apache/kafka/controller", "org/apache/kafka/raft"):
        os.renames(common / package, folder / "servers" / package)

    services = common / "META-INF/services"
    services.mkdir(parents=True)
    (services / "org.junit.jupiter.api.extension.Extension").write_text("runner.FewerRuns")

    # Connect's tests compile these plug-ins, and cannot read their sources from a jar.
    with zipfile.ZipFile(next(jars().glob("connect-runtime-*-test.jar"))) as jar:
        jar.extractall(common, [name for name in jar.namelist() if name.startswith("test-plugins/")])


def _list_tests(folder: Path) -> None:
    test_jars = [jar for name in JARS_WITH_CLUSTERS for jar in jars().glob(f"{name}-[0-9]*-test.jar")]
    java = [programs.java(), *QUICK_START, "-cp", class_path(replace_servers=False)]
    (folder / "tests").write_bytes(subprocess.check_output([*java, "runner.Catalog", *test_jars]))


if __name__ == "__main__":
    print(jars())
