"""Apache Kafka's Connect worker with Debezium's connectors."""

from pathlib import Path

from . import programs
from .cluster import Cluster
from .java import Java
from .lab import Command, Settings
from .worker import Worker


def group(name: str) -> dict[str, str]:
    """The settings that make workers a group, with its own connectors and offsets."""
    topics = {f"{kind}.storage.topic": f"{name}-{kind}" for kind in ("config", "offset", "status")}
    return {"group.id": name, **topics}


def history(cluster: Cluster, topic: str) -> dict[str, str]:
    """The settings with which Debezium's MySQL connector stores the definitions of tables."""
    return {
        "schema.history.internal.kafka.bootstrap.servers": cluster.bootstrap,
        "schema.history.internal.kafka.topic": topic,
    }


class Debezium(Worker):
    """`settings` must include a `group`."""

    def __init__(self, cluster: Cluster, settings: Settings) -> None:
        super().__init__(cluster, {"plugin.path": programs.debezium(), "plugin.discovery": "service_load", **settings})

    def command_for(self, properties: Path) -> Command:
        options = ["-Xms512m", "-Xmx1g", "-Duser.timezone=UTC", "-Dfile.encoding=UTF-8"]
        return [*Java().command, *options, "org.apache.kafka.connect.cli.ConnectDistributed", properties]
