"""Starts what the Compose files and the Helm chart describe, on the stand-in engine."""

import json
import urllib.request
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import stock_client
import yaml  # type: ignore[import-untyped]
from engine import Container, Engine, run, wait_until

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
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


def compose(engine: Engine, stack: ExitStack, file: str) -> None:
    """Like `docker compose up --wait`."""
    described = run("docker-compose", "-f", DEPLOY / "compose" / file, "config", "--format=json")
    services = json.loads(described)["services"]

    containers = {}
    for name, service in services.items():
        container = stack.enter_context(Container(engine, name, service["read_only"]))
        container.volumes += service["tmpfs"]
        for port in service["ports"]:
            container.publish(int(port["published"]), port["target"])
        containers[name] = container

    for name, container in containers.items():
        container.start(services[name]["environment"])
    for name, container in containers.items():
        container.wait_for_log("milena: ready")
        container.execute(*services[name]["healthcheck"]["test"][1:])


def check_one_node(engine: Engine) -> None:
    with ExitStack() as stack:
        compose(engine, stack, "one-node.yaml")

        stock_client.write_and_read("localhost:9092", "from the host")
        stock_client.write_and_read("milena:19092", "from a container")
        for port, path in COMPANIONS.items():
            wait_for(f"http://localhost:{port}{path}")


def check_three_nodes(engine: Engine) -> None:
    with ExitStack() as stack:
        compose(engine, stack, "three-nodes.yaml")

        stock_client.write_and_read("localhost:9094", "from the host")
        stock_client.write_and_read("milena-1:19092", "from a container")
        check_three_replicas("localhost:9092")


class Pod:
    """One pod of the rendered StatefulSet."""

    def __init__(self, engine: Engine, objects: dict[str, Any], number: int) -> None:
        stateful_set = objects["StatefulSet"]
        name = f"{stateful_set['metadata']['name']}-{number}"
        self.full_name = f"{name}.{stateful_set['spec']['serviceName']}.default.svc.cluster.local"
        self.spec = stateful_set["spec"]["template"]["spec"]["containers"][0]
        self.variables = {entry["name"]: entry.get("value", name) for entry in self.spec["env"]}

        read_only = self.spec["securityContext"]["readOnlyRootFilesystem"]
        self.container = Container(engine, name, read_only)
        engine.addresses[self.full_name] = self.container.address

        mounts = {mount["name"]: mount["mountPath"] for mount in self.spec["volumeMounts"]}
        self.container.volumes = [mounts["data"], mounts["tmp"]]
        for file, content in objects["ConfigMap"]["data"].items():
            self.container.write(f"{mounts['settings']}/{file}", content)

    def start(self) -> None:
        self.container.start(self.variables, self.spec["command"])

    def wait_for_probes(self) -> None:
        ports = {port["name"]: port["containerPort"] for port in self.spec["ports"]}
        for probe in ["livenessProbe", "readinessProbe"]:
            request = self.spec[probe]["httpGet"]
            wait_for(f"http://{self.container.address}:{ports[request['port']]}{request['path']}")

    def run_hook(self) -> None:
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        command = self.spec["lifecycle"]["preStop"]["exec"]["command"]
        self.container.execute("env", *variables, *command)


def check_chart(engine: Engine, chart: Path, *values: str) -> None:
    """Starts the cluster, and restarts its pods as a rolling update does."""
    run("helm", "lint", "--strict", chart, *values)
    rendered = run("helm", "template", "letters", "--namespace=default", chart, *values)
    objects = {document["kind"]: document for document in yaml.safe_load_all(rendered)}

    with ExitStack() as stack:
        pods = []
        for number in range(objects["StatefulSet"]["spec"]["replicas"]):
            pods.append(Pod(engine, objects, number))
            stack.enter_context(pods[-1].container)

        for pod in pods:
            pod.start()
        for pod in pods:
            pod.wait_for_probes()
            for port in pod.spec["ports"]:
                if path := COMPANIONS.get(port["containerPort"]):
                    wait_for(f"http://{pod.full_name}:{port['containerPort']}{path}")

        bootstrap = ",".join(f"{pod.full_name}:9092" for pod in pods)
        stock_client.write_and_read(bootstrap, "before the update")
        check_three_replicas(bootstrap)

        for pod in reversed(pods):
            pod.run_hook()
            pod.container.stop()
            stock_client.write_and_read(bootstrap, f"without {pod.full_name}")
            pod.start()
            pod.wait_for_probes()
