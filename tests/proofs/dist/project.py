"""`docker compose up` and `down` on the stand-in engine. Every service runs Milena's image."""

import json
import tempfile
import time
from contextlib import ExitStack, suppress
from graphlib import TopologicalSorter
from pathlib import Path
from typing import Any

from proofs.dist.engine import Container, Engine, run, wait_until

# As `docker compose config` prints it.
Service = dict[str, Any]

READY = "milena: ready"


def services_in(file: Path) -> dict[str, Service]:
    described = run("docker-compose", "-f", file, "config", "--format=json")
    return dict(json.loads(described.replace("$$", "$"))["services"])


def names_of(name: str, service: Service) -> list[str]:
    names = [name, service.get("hostname", name), service.get("container_name", name)]
    for network in service.get("networks", {}).values():
        names += (network or {}).get("aliases", [])
    return names


class Project(ExitStack):
    """`close` removes the containers. Named volumes stay for the next `up`."""

    def __init__(self, engine: Engine, services: dict[str, Service]) -> None:
        super().__init__()
        self.engine = engine
        self.services = services
        self.volumes = Path(tempfile.mkdtemp(dir=engine.scratch))
        self.containers: dict[str, Container] = {}

    def up(self) -> None:
        """Returns when each container is a healthy node, or has ended without an error."""
        self.start()
        for name in self.services:
            self._wait_for(name)

    def start(self) -> None:
        self.containers = {name: self._create(name, service) for name, service in self.services.items()}

        needs = {name: service.get("depends_on", {}).keys() & self.services.keys() for name, service in self.services.items()}
        for name in TopologicalSorter(needs).static_order():
            service = self.services[name]
            for other in needs[name]:
                if service["depends_on"][other]["condition"] != "service_started":
                    self._wait_for(other)
            command = (service.get("entrypoint") or []) + (service.get("command") or [])
            self.containers[name].start(self._variables(name), command)

    def _variables(self, name: str) -> dict[str, str]:
        given = self.services[name].get("environment", {})
        return {key: value for key, value in given.items() if value is not None}

    def _create(self, name: str, service: Service) -> Container:
        container = Container(self.engine, service.get("hostname", name), service.get("read_only", False))
        self.callback(container.__exit__, None)
        self.engine.addresses |= dict.fromkeys(names_of(name, service), container.address)

        if user := service.get("user"):
            container.user = user if ":" in user else f"{user}:0"
        container.directory = service.get("working_dir", container.directory)
        container.volumes += service.get("tmpfs", [])
        for volume in service.get("volumes", []):
            container.mounts[volume["target"]] = self._source(volume)
        for port in service.get("ports", []):
            if "published" in port:
                container.publish(int(port["published"]), port["target"])
        return container

    def _source(self, volume: dict[str, str]) -> Path:
        """As in Docker, a new volume is a copy of the image's directory, and anything else that is new belongs to root."""
        source = self.volumes / volume["source"]
        of_image = self.engine.rootfs / volume["target"].lstrip("/")
        if not source.exists() and volume["type"] == "volume" and of_image.exists():
            run("cp", "--archive", of_image, source)
        elif not source.exists():
            source.mkdir(parents=True)
        return source

    def _wait_for(self, name: str) -> None:
        container = self.containers[name]
        kind, *test = self.services[name].get("healthcheck", {}).get("test", ["CMD", "true"])
        command = test if kind == "CMD" else ["sh", "-c", *test]

        def is_done() -> bool:
            time.sleep(0.1)
            for other in self.containers.values():
                assert not (other.process and other.exit_code()), f"{other.name} has failed:\n{other.log()}"
            if container.exit_code() is None and READY in container.log():
                with suppress(AssertionError):
                    container.execute(*command, variables=self._variables(name))
                    return True
            return container.exit_code() == 0

        wait_until(f"the health or the end of {name}", is_done)
