"""The tools for share groups, streams groups, transactions and features give the same results as Kafka's. SEED draws other lines."""

import pytest
from harness import programs, scenes
from harness.cluster import Cluster
from harness.lab import Lab, Process

from .pair import Pair, draw

LONG_NAME = "a-topic-with-a-long-name"
TARGET = "--to-{earliest|latest|current|offset {2|99}|datetime 20{01|99}-01-01T00:00:00.000}"


@pytest.fixture(scope="module")
def cluster(shared_lab: Lab) -> Cluster:
    cluster = Cluster(shared_lab, settings=scenes.SETTINGS)
    for topic in ["orders", LONG_NAME]:
        cluster.milena("topic", "create", topic, "--partitions", "3")
        for partition in range(3):
            cluster.milena("produce", topic, "--partition", str(partition), stdin="1234\n" * (partition + 3))
    cluster.milena("consume", "orders", "--group", "plain", "--from", "beginning", "--count", "1")
    return cluster


@pytest.fixture
def server(cluster: Cluster) -> str:
    return f"--bootstrap-server {cluster.bootstrap}"


def test_share_consumer(pair: Pair, cluster: Cluster, server: str) -> None:
    cluster.milena("topic", "create", "jobs", "--partitions", "1")
    for job in range(4):
        cluster.milena("produce", "jobs", stdin=f"job{job}\n")

    # Kafka's consumer would take all records, and release those that it does not print.
    consumer = f"console-share-consumer {server} --topic jobs --command-property share.acquire.mode=record_limit"
    consumer += " --command-property max.poll.records=1 --command-property fetch.max.wait.ms=10"
    numbers = "--value-deserializer org.apache.kafka.common.serialization"
    for number, line in enumerate(
        [
            "--max-messages 2",
            "--max-messages 4 --formatter-property print.offset=true --formatter-property print.delivery=true",
            "--max-messages 4 --reject --property print.key=true --property print.timestamp=true --property print.epoch=true",
            "--max-messages 1 --release --formatter-property print.partition=true",
            f"--max-messages 4 {numbers}.IntegerDeserializer",
            f"--max-messages 4 {numbers}.LongDeserializer --reject-message-on-error",
            f"--max-messages 4 {numbers}.LongDeserializer",
            "--timeout-ms 10000",
        ]
    ):
        pair.compare(f"share-groups {server} --reset-offsets --group %worker{number} --topic jobs --to-earliest --execute")
        pair.compare(f"{consumer} --group %worker{number} {line}")
        pair.compare(f"share-groups {server} --describe --group %worker{number}")

    for line in ["--reject --release", "--group a --command-property group.id=b", "--command-property isolation.level=read_committed"]:
        pair.compare(f"{consumer} --timeout-ms 1 {line}")
    pair.compare(f"console-share-consumer {server}")
    pair.check()


def test_share_groups(pair: Pair, cluster: Cluster, server: str) -> None:
    cluster.milena("group", "alter", "busy", "--set", "share.auto.offset.reset=earliest")
    line = f"kafka-console-share-consumer {server} --topic orders --group busy"
    Process(cluster.lab, "busy", line.split(), executable=programs.milena()).until_printed("1234\n" * 12)
    plan = cluster.lab.folder / "plan.csv"
    plan.write_text("orders,0,1\norders,2,99\n")

    scope = "{--topic orders|--topic " + LONG_NAME + ":0,2|--all-topics} "
    for line in draw(
        160,
        "--reset-offsets --group {%a|%a|%b|%b|busy} {" + f"{scope}{TARGET}|{scope}{TARGET}|--from-file {plan}" + "}"
        " {--execute|--execute|--execute|--dry-run|} {|||--export}",
        "--describe {--group {%a|%b|busy|busy|none|plain}|--all-groups} {|--offsets|--members|--state} {|--verbose}",
        "--list {|--state {|stable|Empty,Stable|Assigning|x}}",
        "{--delete --group {%b|busy|plain|%b --group none}|--delete-offsets --group {%a|%a|none|busy} --topic {orders|none}|--describe}",
    ):
        pair.compare(f"share-groups {server} {line}")
    pair.check()


def test_streams_groups(pair: Pair, cluster: Cluster, server: str) -> None:
    for group in ["running", *(side + name for side in ["zzk", "zzm"] for name in "cdef")]:
        scenes.join_streams_group(cluster, group, "orders")
        scenes.leave_streams_group(cluster, group)
        cluster.milena("group", "reset", group, "--topic", "orders:0,1", "--to", "1", "--execute")
    scenes.join_streams_group(cluster, "running", "orders")
    plan = cluster.lab.folder / "plan.csv"
    plan.write_text("orders,0,1\norders,1,99\n")
    of_another = cluster.lab.folder / "another.csv"
    of_another.write_text("another,orders,0,1\n")

    for line in draw(
        120,
        "--reset-offsets --group {%c|%c|%c|running|%none} {--input-topic orders{|:0,1|:1}|--all-input-topics}"
        " {" + f"{TARGET}|{TARGET}|--shift-by -1|--by-duration PT1H" + "} {--execute|--execute|--execute|--dry-run|} {|||--export}",
        "--describe {--group {%c|running|running|running|none|plain}|--all-groups} {|--offsets|--members|--state} {|--verbose}",
        "{--list {|--state {|stable|Empty,NotReady|PreparingRebalance}}|--delete --group {running|plain|none}|--list --execute}",
    ):
        pair.compare(f"streams-groups {server} {line}")

    reset = "--reset-offsets --all-input-topics --to-earliest"
    for line in [
        f"--reset-offsets --group %c --from-file {plan} --execute",
        f"--reset-offsets --group %c --from-file {of_another} --dry-run",
        "--reset-offsets --all-groups --all-input-topics --to-latest --dry-run",
        "--reset-offsets --group %c --to-latest --execute",
        "--delete-offsets --group %c --input-topic orders:1",
        "--delete-offsets --group %c --all-input-topics",
        "--delete-offsets --group running --input-topic orders",
        "--delete-offsets --group none --input-topic orders",
        f"{reset} --group %d --dry-run --delete-all-internal-topics",
        f"{reset} --group %d --execute --delete-internal-topic %d-counts-changelog",
        f"{reset} --group %d --execute --delete-internal-topic %d-counts-changelog",
        f"{reset} --group %e --execute --delete-all-internal-topics",
        "--delete --group %c --group running",
        "--delete --group %d --delete-all-internal-topics",
        "--delete --group %f --group none --delete-all-internal-topics",
        "--delete --group %e",
    ]:
        pair.compare(f"streams-groups {server} {line}")
    pair.compare(f"topics {server} --list --topic %.*")
    pair.check()


def test_groups_of_all_types(pair: Pair, server: str) -> None:
    """After the tests above, there are groups of all types."""
    for kind in ["classic", "consumer", "Share", "streams", "x"]:
        pair.compare(f"groups {server} --list --group-type {kind}")
    for line in ["", "--consumer", "--share", "--streams", "--protocol consumer", "--protocol share --group-type share", "--share --streams"]:
        pair.compare(f"groups {server} --list {line}")
    pair.compare(f"groups {server}")
    pair.check()


def test_transactions(pair: Pair, cluster: Cluster, server: str) -> None:
    tool = f"transactions {server}"
    pair.compare(f"{tool} list")
    for side in ["zzk", "zzm"]:
        cluster.milena("topic", "create", f"{side}-ledger", "--partitions", "1")
        scenes.write_in_transaction(cluster, 7001, f"{side}-ledger")
        scenes.write_in_transaction(cluster, 7002, f"{side}-ledger")
        scenes.begin_transaction(cluster, f"{side}-open", f"{side}-ledger")

    def look() -> None:
        for line in [
            *(f"list {flags}" for flags in ["", "--duration-filter -1", "--duration-filter 3600000", "--transactional-id-pattern zzk.*"]),
            *(f"describe-producers --topic {side}-ledger --partition 0 {flags}" for side in ["zzk", "zzm"] for flags in ["", "--broker-id 1"]),
            *(f"find-hanging {scope} --max-transaction-timeout 0" for scope in ["--broker-id 1", "--topic zzk-ledger --partition 0"]),
            "find-hanging --topic zzm-ledger",
        ]:
            pair.compare(f"{tool} {line}")
        # The duration follows the start time.
        pair.compare(f"{tool} describe --transactional-id zzk-open", varying=r"(?<=\d{13} {16}\t)\d+ *")

    look()
    for line in [
        "abort --topic %-ledger --partition 0 --start-offset 9",
        "abort --topic %-ledger --partition 0 --producer-id 7002",
        "abort --topic %-ledger --partition 0 --start-offset 0",
        "abort --topic %-ledger --partition 0 --producer-id 7002 --producer-epoch 0 --coordinator-epoch -1",
        "forceTerminateTransaction --transactionalId %-open",
        "describe --transactional-id none",
        "list --transactional-id-pattern (",
        "find-hanging",
        "find-hanging --broker-id 1 --partition 0",
        "find-hanging --topic none",
        "",
    ]:
        pair.compare(f"{tool} {line}")
    look()
    pair.compare(f"get-offsets {server} --topic %-ledger")
    pair.check()


def test_features(pair: Pair, cluster: Cluster, server: str) -> None:
    nodes = "{" + f"{server}|--bootstrap-controller {cluster.addresses['controller1']}" + "}"
    level = "{share.version={0|1|2|3}|group.version={0|1}|metadata.version={30|33|99}|eligible.leader.replicas.version=1|none=1|x}"
    for line in draw(
        90,
        nodes + " describe {|--node-id {1|-1}}",
        nodes + " {upgrade|downgrade {|--unsafe}} --dry-run {--feature " + level + " {|--feature streams.version=1}"
        "|--release-version {4.0|4.3|4.4-IV2|9.9}|--metadata {3.9|4.4-IV1|4.4}|}",
        nodes + " {upgrade|downgrade} --feature share.version={1|2} {|--dry-run}",
        nodes + " disable --dry-run {--feature {share.version|metadata.version|none}|--feature group.version --feature streams.version|}",
        "{version-mapping {|--release-version {4.0|4.1-IV1|4.3.1|9.9}}|feature-dependencies --feature " + level + "}",
    ):
        pair.compare(f"features {line}")
    for line in ["disable --feature group.version", "describe", "upgrade --feature group.version=1", "describe"]:
        pair.compare(f"features {server} {line}")
    pair.compare("features describe")
    pair.compare("storage feature-dependencies -f eligible.leader.replicas.version=1 -f metadata.version=21")
    pair.check()
