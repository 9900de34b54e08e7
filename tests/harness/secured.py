"""A cluster with users and ACLs."""

from pathlib import Path

from .cluster import Cluster
from .lab import Lab, Settings, free_port

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"


def password_of(user: str) -> str:
    return f"{user}-pw"


class SecuredCluster(Cluster):
    """`admin` is a super user, and so are the test's commands, which use a listener without logins. `ann` has no ACLs."""

    def __init__(self, lab: Lab, nodes: int = 1, services: tuple[str, ...] = (), settings: Settings | None = None) -> None:
        super().__init__(lab, nodes, services, settings)
        for user in ("admin", "ann"):
            self.milena("user", "create", user, stdin=password_of(user))

    def login(self, user: str) -> dict[str, str]:
        """The properties of a client."""
        return {
            "bootstrap.servers": self.addresses["users1"],
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": user,
            "sasl.password": password_of(user),
        }

    def _format(self, node: int, settings: Settings) -> Path:
        self.addresses[f"users{node}"] = f"127.0.0.1:{free_port()}"
        kinds = {"PLAINTEXT": "client", "USERS": "users", "CONTROLLER": "controller"}
        secured = {
            "listeners": ",".join(f"{name}://{self.addresses[f'{kind}{node}']}" for name, kind in kinds.items()),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256",
            "listener.name.users.scram-sha-256.sasl.jaas.config": SCRAM,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:admin;User:ANONYMOUS",
        }
        return super()._format(node, {**secured, **settings})
