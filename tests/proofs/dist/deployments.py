"""Starts what the Compose files describe, on the stand-in engine."""

import json
import re
import urllib.request
from pathlib import Path

from proofs.dist import stock_client
from proofs.dist.engine import Engine, run, wait_until
from proofs.dist.project import Project, services_in

DEPLOY = Path(__file__).resolve().parents[3] / "deploy"
COMPANIONS = {8081: "/subjects", 8083: "/connectors", 8088: "/info"}


def answers(url: str) -> bool:
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=5):
            return True
    except OSError:
        return False


def wait_for(url: str) -> None:
    wait_until(url, lambda: answers(url))


def check_three_replicas(bootstrap: str) -> None:
    cluster = json.loads(run("kcat", "-L", "-J", "-t", "letters", "-b", bootstrap))
    assert len(cluster["topics"][0]["partitions"][0]["replicas"]) == 3, cluster


def check_one_node(engine: Engine) -> None:
    with Project(engine, services_in(DEPLOY / "compose/one-node.yaml")) as project:
        project.up()

        stock_client.write_and_read("localhost:9092", "from the host")
        stock_client.write_and_read("milena:19092", "from a container")
        for port, path in COMPANIONS.items():
            wait_for(f"http://localhost:{port}{path}")


def check_three_nodes(engine: Engine) -> None:
    with Project(engine, services_in(DEPLOY / "compose/three-nodes.yaml")) as project:
        project.up()

        stock_client.write_and_read("localhost:9094", "from the host")
        stock_client.write_and_read("milena-1:19092", "from a container")
        check_three_replicas("localhost:9092")


def check_translation_from_redpanda(engine: Engine) -> None:
    manual = (DEPLOY.parent / "docs/operate/containers.md").read_text()
    [example] = re.findall(r"(?s)### From Redpanda.*?```yaml\n(.*?)```", manual)
    file = engine.scratch / "redpanda.yaml"
    file.write_text(example)

    with Project(engine, services_in(file)) as project:
        project.up()
        stock_client.write_and_read("localhost:19092", "from the host")
        stock_client.write_and_read("redpanda:9092", "from a container")
        wait_for("http://redpanda:8081/subjects")


CHECKS = [check_one_node, check_three_nodes, check_translation_from_redpanda]
