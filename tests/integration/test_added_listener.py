"""A listener that is added to a running node follows later changes, with no restart in between."""

import pytest
from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, free_port, run

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
JAAS = "listener.name.added.plain.sasl.jaas.config"


def test_the_users_of_an_added_listener_change(lab: Lab) -> None:
    settings = {
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,ADDED:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
    }
    cluster = Cluster(lab, settings=settings)
    address = f"127.0.0.1:{free_port()}"
    listeners = f"PLAINTEXT://{cluster.bootstrap},CONTROLLER://{cluster.addresses['controller1']},ADDED://{address}"

    def log_in(user: str) -> None:
        login = {
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": f'{PLAIN} username="{user}" password="secret";',
        }
        run([programs.milena(), "topic", "list", "-b", address, "--command-config", lab.properties(user, login)])

    cluster.milena("cluster", "alter", "--broker=1", f"--set=listeners={listeners}", f'--set={JAAS}={PLAIN} user_ann="secret";')
    log_in("ann")

    cluster.milena("cluster", "alter", "--broker=1", f'--set={JAAS}={PLAIN} user_bob="secret";')
    log_in("bob")
    with pytest.raises(AssertionError, match="Invalid username or password"):
        log_in("ann")
