"""Controllers change their listeners and addresses in a running cluster."""

import signal
import socket

from harness import programs
from harness.cluster import CLUSTER_ID, Cluster
from harness.lab import Lab, Process, free_port, run
from harness.waiting import until

PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'


def test_a_broker_reaches_the_leader_at_a_listener_that_the_voter_set_lacks(lab: Lab) -> None:
    """A cluster moves to a second listener for controllers, as it must to get logins there."""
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


def test_a_voter_keeps_its_address_until_it_answers_at_the_new_one(lab: Lab) -> None:
    clients, moved = (f"127.0.0.1:{free_port()}" for _ in range(2))
    addresses = {node: f"127.0.0.1:{free_port()}" for node in (1, 2, 3)}
    voters = ",".join(f"{node}@{address}:{run([programs.milena(), 'random-uuid']).strip()}" for node, address in addresses.items())
    # It takes connections, and never answers.
    silent = lab.enter_context(socket.create_server(("127.0.0.1", 0)))
    mistyped = f"127.0.0.1:{silent.getsockname()[1]}"

    def start(node: int, listener: str, advertised: str) -> Process:
        own = f"PLAINTEXT://{clients}," if node == 1 else ""
        settings = {
            "node.id": node,
            "process.roles": "broker,controller" if node == 1 else "controller",
            "log.dirs": lab.folder / f"node{node}",
            "listeners": f"{own}CONTROLLER://{listener}",
            "advertised.listeners": f"{own}CONTROLLER://{advertised}",
            "controller.quorum.bootstrap.servers": ",".join(addresses.values()),
        }
        file = lab.properties(f"node{node}", settings)
        if not (lab.folder / f"node{node}").exists():
            run([programs.milena(), "format", "--config", file, "--cluster-id", CLUSTER_ID, "--initial-controllers", voters])
        return Process(lab, f"node{node}", [programs.milena(), "serve", "--config", file])

    def quorum() -> str:
        command = ["kafka-metadata-quorum", "--bootstrap-server", clients, "describe", "--status"]
        return until("the quorum has a leader", lambda: run(command, executable=programs.milena(), check=False))

    nodes = {node: start(node, address, address) for node, address in addresses.items()}
    nodes[1].until_printed(Cluster.READY)

    # Node 3 cannot be elected while its log lacks this change.
    nodes[3].kill()
    run([programs.milena(), "topic", "create", "orders", "-b", clients])

    nodes[3] = start(3, addresses[3], mistyped)
    until("the leader has dealt with the address", lambda: "check its advertised.listeners" in nodes[1].output() + nodes[2].output() or mistyped in quorum())
    assert addresses[3] in quorum()

    nodes[3].kill()
    start(3, moved, moved)
    until("the leader has stored the address", lambda: moved in quorum())
