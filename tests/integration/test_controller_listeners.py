"""A running cluster moves to a second listener for controllers, as it must to get logins there."""

import signal

from harness import programs
from harness.cluster import CLUSTER_ID, Cluster
from harness.lab import Lab, Process, free_port

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'


def test_a_broker_reaches_the_leader_at_a_listener_that_the_voter_set_lacks(lab: Lab) -> None:
    addresses = {name: f"127.0.0.1:{free_port()}" for name in ["OLD", "NEW", "CLIENTS"]}

    def start(role: str, names: list[str]) -> Process:
        own = names if role == "controller" else ["CLIENTS"]
        settings = {
            "node.id": 1 if role == "controller" else 2,
            "process.roles": role,
            "log.dirs": lab.folder / role,
            "listeners": ",".join(f"{name}://{addresses[name]}" for name in own),
            "controller.listener.names": ",".join(names),
            "controller.quorum.bootstrap.servers": addresses[names[0]],
            "listener.security.protocol.map": "OLD:PLAINTEXT,NEW:SASL_PLAINTEXT,CLIENTS:PLAINTEXT",
            "listener.name.new.sasl.enabled.mechanisms": "PLAIN",
            "listener.name.new.plain.sasl.jaas.config": PLAIN,
        }
        command = [programs.milena(), "serve", "--if-empty=found", f"--config={lab.properties(role, settings)}"]
        node = Process(lab, role, command, env={"CLUSTER_ID": CLUSTER_ID})
        node.until_printed(Cluster.READY)
        return node

    start("controller", ["OLD"]).kill(signal.SIGTERM)
    start("controller", ["OLD", "NEW"])

    # The broker stores who leads, and a voter set with only the old listener.
    start("broker", ["OLD"]).kill(signal.SIGTERM)
    start("broker", ["NEW"])
