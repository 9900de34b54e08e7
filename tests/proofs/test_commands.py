"""The sections that are one command each. The program or test that a command names says what it shows."""

import os
import shlex
import subprocess

import pytest
from harness import programs
from harness.cluster import Cluster

# The first proof that builds the binary sets the variable too.
IS_BINARY_GIVEN = "MILENA" in os.environ

# Arguments of the simulator. With --floors, the seeds must also reach the expected events often enough.
CAMPAIGNS = {
    "registry-seeds": "registry --seeds 500",
    "streams-seeds": "streams --seeds 1000",
    "sql-seeds": "run --focus sql --seeds 300 --floors",
    "tiering-seeds": "run --focus tiering --seeds 500 --floors",
    "lifetime-seeds": "run --focus lifetime --seeds 100 --floors",
    "lifetime-cluster-seeds": "run --focus lifetime --nodes 3 --seeds 30",
    "recovery-seeds": "run --focus recovery --seeds 300 --floors",
    "backup-seeds": "run --focus backup --seeds 300 --floors",
    "mirror-seeds": "run --focus mirror --seeds 300 --floors",
    "security-seeds": "run --focus=security --seeds=500 --floors",
    "connect-seeds": "connect --seeds 300",
    "seeds": "run --nodes 1 --seeds 2000 --floors",
    "cluster-seeds": "run --nodes 3 --seeds 1800 --floors",
    "healing-seeds": "run --focus healing --seeds 200 --floors",
}

# Tests that take too long, or need Apache Kafka.
RUST_TESTS = {
    "kcat": "cargo test --profile=campaign -p milena --test binary kcat::",
    "queue": "cargo test --profile=campaign --package=milena --test=queue",
    "sweeps": "cargo test --profile=campaign --package=milena-sim --test=sweeps",
    "found-plans": "FOUND_PLANS_PART=all cargo test --profile=campaign --package=milena-sim --test=suite found::",
    "portable": "MILENA_PORTABLE=1 cargo test --package=milena --test=binary -- kcat:: stored_data::",
    "healing-plan": "HEALING_TOPICS=100 cargo test --profile=campaign -p milena-healing-rules ::a_hundred_brokers -- --nocapture",
    "kafka-directories": "cargo test --profile=campaign -p milena --test beside_kafka directories:: -- --test-threads=1",
    "kafka-quorum": "cargo test --profile=campaign -p milena --test beside_kafka quorum::",
    "siege": "cargo test --profile=campaign -p milena --test beside_kafka siege:: -- --show-output",
    "kafka-drain": "cargo test --profile=campaign -p milena --test beside_kafka drain::",
    "kafka-migration": "cargo test --profile=campaign -p milena --test beside_kafka migration::",
    "kafka-replication": "cargo test --profile=campaign -p milena --test beside_kafka replication:: -- --test-threads=1",
    "kafka-takeover": "cargo test --profile=campaign -p milena --test beside_kafka takeover::",
}

# Programs with options of their own, or with an environment of their own. {milena} is the binary under test.
PROOFS = {
    "client-matrix": "MATRIX=all MILENA={milena} tests/run-pytest tests/integration/test_client_matrix.py",
    "registry": "for broker in milena kafka; do BROKER=$broker tests/run-python -m proofs.registry.official_client -v || exit; done",
    "postgres-events": "tests/run-python -m proofs.connect.beside_debezium.events postgres",
    "mysql-events": "tests/run-python -m proofs.connect.beside_debezium.events mysql",
    "debezium-takeover": "tests/run-python -m proofs.connect.beside_debezium.takeover",
    "lean-client": "cargo clippy --package=milena-client --no-default-features -- -Dwarnings",
    "lean-binary": "cargo clippy --package=milena --no-default-features -- -Dwarnings",
    "lean-simulator": "cargo clippy --package=milena-sim --no-default-features -- -Dwarnings",
    "apple": "tests/proofs/apple-target --package=milena --package=milena-sim",
    "outside-crate": "tests/proofs/outside-crate",
    "planted-bugs": "cargo campaign museum --check --at-most 10",
    "fuzz": "fuzz/run 180",
    "fuzz-parsers": "fuzz/parsers/run 120",
    "java-batches": "src/protocol/batch/tests/golden/java-both-ways",
    "kafka-suite": "tests/run-python -m proofs.kafka_suite",
    "twin": "tests/run-python -m proofs.twin draw --seeds 200",
    "twin-moving": "tests/run-python -m proofs.twin replay --moving",
    "twin-control": "tests/run-python -m proofs.twin draw --seeds 20 --control",
    "growth": "tests/run-python -m proofs.growth.measure",
    "sick-node": "tests/run-python -m proofs.sick_node.pauses",
    "public-api": "tests/proofs/upgrade/public-api",
}

# `museum` takes many hours, and rewrites the measurements of the planted bugs.
MEASUREMENTS = {
    "registry-size": "tests/run-python tests/bench/registry.py",
    "streams-cost": "tests/run-python tests/proofs/streams/bench.py {milena}",
    "sql-cost": "tests/run-python tests/proofs/sql/bench.py {milena}",
    "museum": "cargo campaign museum",
    "mutants": "cargo sim mutants --profile sim",
    "start": "tests/run-python tests/bench/first_ack.py {milena}",
    "failover": "tests/run-python tests/bench/failover.py {milena} --rounds 10",
    "failover-controller": "tests/run-python tests/bench/failover.py {milena} --rounds 10 --controller",
    "failover-frozen": "tests/run-python tests/bench/failover.py {milena} --rounds 5 --pauses 15",
    "pauses": "tests/run-python tests/bench/failover.py {milena} --rounds 3 --pauses 1,2,3,4,6,9,12",
    "partitions": "tests/run-python tests/bench/partitions.py {milena}",
    "many-partitions": "tests/run-python tests/bench/many_partitions.py {milena}",
    "hundred-brokers": "cargo bench -p milena-metadata --bench hundred_brokers",
    "speed": "tests/run-python tests/bench/speed.py {milena} --no-fsync",
    "tls-cost": "tests/run-python tests/proofs/security/bench.py {milena}",
    "rebalance-pause": "tests/run-python tests/bench/rebalance_pause.py {milena}",
    "queue-rate": "tests/run-python tests/bench/queue_rate.py {milena}",
    "group-cost": "tests/run-python tests/bench/group_cost.py {milena}",
    "transaction-rate": "tests/run-python tests/bench/transaction_rate.py {milena}",
    "tiering-rates": "tests/run-python tests/proofs/tiering/rates.py {milena}",
    "log-speed": "cargo bench -p milena --bench log",
    "batch-speed": "cargo bench -p milena-batch --bench batches",
    "codec-speed": "cargo bench -p milena-wire --bench messages",
    "sick-kafka": "tests/run-python -m proofs.sick_node.pauses --kafka",
}

# These need $COMPOSE_FILES, $KSQL_CLASSPATH and $KSQL_TUTORIALS.
MANUAL = {
    "compose-files": "tests/run-python tests/proofs/dist/others.py",
    "sql-clients": "tests/run-python tests/proofs/sql/clients.py {milena}",
    "sql-tutorials": "tests/run-python tests/proofs/sql/tutorials.py {milena}",
}


def sections(commands: dict[str, str], *markers: pytest.MarkDecorator) -> list[object]:
    return [pytest.param(command, id=name, marks=[pytest.mark.section(name), *markers]) for name, command in commands.items()]


@pytest.mark.parametrize("arguments", sections(CAMPAIGNS))
def test_campaign(arguments: str, pytestconfig: pytest.Config) -> None:
    first_seed = pytestconfig.getoption("--from") or 0
    subprocess.run([programs.simulator(), *arguments.split(), f"--from={first_seed}"], check=True)


@pytest.mark.parametrize("command", sections(RUST_TESTS))
def test_in_rust(command: str) -> None:
    if IS_BINARY_GIVEN:
        command = command.replace("--profile=campaign", "")

    # Cargo succeeds if a filter names tests that were renamed.
    if filters := [word for word in command.split() if "::" in word]:
        listing = f"{command} --list" if " -- " in command else f"{command} -- --list"
        names = subprocess.check_output(listing, shell=True, text=True)
        assert [word for word in filters if word not in names] == [], "these filters select no test"
    subprocess.run(command, shell=True, check=True)


@pytest.mark.parametrize("command", sections(PROOFS) + sections(MEASUREMENTS, pytest.mark.measure) + sections(MANUAL, pytest.mark.manual))
def test_program(command: str) -> None:
    if "{milena}" in command:
        command = command.replace("{milena}", shlex.quote(programs.milena()))
    subprocess.run(command, shell=True, check=True)


@pytest.mark.section("client-example")
def test_the_example_of_the_client_writes_its_record(cluster: Cluster) -> None:
    command = ["cargo", "test", "--package=milena-client", "--doc", "src/client/client/src/lib.rs"]
    subprocess.run(command, env={**os.environ, "MILENA_SERVER": cluster.bootstrap}, check=True)
    assert [record["value"] for record in cluster.records("letters")] == ["Dear Milena"]


def run_in_own_network(tests: str) -> None:
    """That network leads nowhere, so all downloads and builds must come first. ONLY selects tests, as -k would."""
    isolate = [programs.as_root("unshare", "util-linux"), "--net", "--mount", "--pid", "--mount-proc", "--kill-child"]
    subprocess.run([*isolate, "tests/run-pytest", tests, "--capture=no", "-k", os.environ.get("ONLY", "")], check=True)


@pytest.mark.section("kubernetes")
def test_the_chart() -> None:
    for prepare in (programs.helm, programs.kubernetes, programs.last_release, programs.milena):
        prepare()
    run_in_own_network("tests/proofs/kubernetes")


@pytest.mark.section("packages")
def test_the_packages() -> None:
    if "PACKAGES" not in os.environ:
        subprocess.run(["cargo", "xtask", "dist"], check=True)
    run_in_own_network("tests/proofs/dist/test_packages.py")
