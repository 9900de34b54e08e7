"""Runs the Kafka services of other people's Compose files on the image, and prints what becomes of each file.

    COMPOSE_FILES="FILE..." tests/proofs/dist/others.py [IMAGE]      without an archive, takes that in target/dist

It needs what test_packages.py needs, and Java for ZooKeeper. Its network has no way out. The stand-in engine is
no sandbox, so read the files and their scripts first.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from proofs.aged import aged_cluster
from proofs.dist.engine import GATEWAY, Engine, run
from proofs.dist.project import READY, Project, Service, names_of, services_in

ROOT = Path(__file__).resolve().parents[3]
KAFKA_IMAGE = r"(apache/kafka(-native)?|cp-kafka|cp-server|bitnami\w*/kafka|(wurstmeister|debezium|strimzi|ubuntu)/kafka|milena)(:|$)"
FOREIGN_ADDRESS = r"\b(?!127\.|0\.)\d+\.\d+\.\d+\.\d+\b"


def kafka_services(engine: Engine, file: Path) -> dict[str, Service]:
    """All other services and addresses become the host, where ZooKeeper runs. Mounts come from a copy of the file's folder."""
    copy = Path(tempfile.mkdtemp(dir=engine.scratch)) / "project"
    shutil.copytree(file.parent, copy)
    # A checkout belongs to the first user of a machine.
    run("chown", "--recursive", "1000:1000", copy)
    services = json.loads(re.sub(FOREIGN_ADDRESS, GATEWAY, json.dumps(services_in(copy / file.name))))

    engine.addresses = {"host.docker.internal": GATEWAY}
    for name, service in services.items():
        engine.addresses |= dict.fromkeys(names_of(name, service), GATEWAY)
        named = [volume for volume in service.get("volumes", []) if "source" in volume]
        service["volumes"] = [volume for volume in named if (copy / volume["source"]).resolve().is_relative_to(copy)]
        for host in re.findall(r"://([\w.-]+):", json.dumps(service.get("environment"))):
            engine.addresses.setdefault(host, GATEWAY)
    return {name: service for name, service in services.items() if re.search(KAFKA_IMAGE, service.get("image", ""))}


def try_out(project: Project) -> str:
    project.up()
    nodes = [name for name, container in project.containers.items() if READY in container.log()]
    if len(nodes) > 1:
        # Brokers for ZooKeeper see each other within this time.
        time.sleep(2)
    assert nodes and all(project.containers[name].exit_code() is None for name in nodes), "a node has stopped"

    for name in nodes:
        log = project.containers[name].log()
        if "process.roles=controller\n" in log:
            continue
        if re.search(r"protocol.map=.*:(SASL|SSL)", log) and "PLAINTEXT://" not in log:
            return "healthy, but a record would need a login"

        [port] = re.findall(r"listening on \S+:(\d+)", log)
        topic = f"--bootstrap-server {name}:{port} --topic trial"
        write = f"kafka-topics {topic} --create --partitions 1 && echo hello | kafka-console-producer {topic} --sync"
        read = f"kafka-console-consumer {topic} --from-beginning --max-messages 1 --partition 0 --timeout-ms 20000"
        project.containers[name].execute("sh", "-c", write)
        assert project.containers[name].execute("sh", "-c", read) == "hello\n"

        if "outside the volume" in log:
            return "works, and warns that log.dirs lies outside the volume"
        if not any(volume["type"] == "volume" for volume in project.services[name]["volumes"]):
            return "works"

        project.close()
        project.up()
        assert project.containers[name].execute("sh", "-c", read) == "hello\n", "the record is gone"
        return "works, and keeps its records"
    raise AssertionError("there is no broker")


def try_all(engine: Engine, files: list[str]) -> None:
    for file in files:
        with Project(engine, {}) as project:
            try:
                project.services = kafka_services(engine, Path(file))
                print(f"{file}: {try_out(project)}")
            except (AssertionError, subprocess.TimeoutExpired) as error:
                print(f"{file}: STOPS: {str(error).splitlines()[:1]}")
                for name, container in project.containers.items():
                    for line in container.log().splitlines()[-3:] if container.process else []:
                        print(f"    {name}: {line}")

        if "ZOOKEEPER" in json.dumps(project.services):
            # The sessions of these brokers must end before the next file starts.
            time.sleep(2.5)


def main() -> None:
    arguments = sys.argv[1:]
    if arguments[:1] != ["--isolated"]:
        [image] = arguments or map(str, ROOT.glob(f"target/dist/*-{platform.machine()}-linux.oci.tar"))
        isolate = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
        os.execvp(isolate[0], [*isolate, sys.executable, "-Bu", __file__, "--isolated", image, aged_cluster.jars(aged_cluster.OLDEST)])

    _, image, jars = arguments
    run("ip", "link", "set", "lo", "up")
    with tempfile.TemporaryDirectory(prefix="milena-others-") as scratch:
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dzookeeper.admin.enableServer=false", "-cp", jars]
        # With a tick of 100 ms, a session lasts two seconds. The server ends with the namespace.
        subprocess.Popen([*java, "org.apache.zookeeper.server.ZooKeeperServerMain", "2181", scratch, "100"], stderr=subprocess.DEVNULL)
        try_all(Engine(Path(image), Path(scratch)), os.environ["COMPOSE_FILES"].split())


if __name__ == "__main__":
    main()
