"""Kafka's tools and the variables of its images. tests/tools compares many more lines with Kafka's own tools."""

import shlex

from harness import programs
from harness.cluster import Cluster
from harness.lab import Lab, Process, free_port
from harness.secured import SecuredCluster
from harness.tools import Ended, NodeOfVariables, run_tool


def call(node: Cluster | NodeOfVariables, line: str, stdin: str = "") -> Ended:
    return run_tool([*shlex.split(line), "--bootstrap-server", node.bootstrap], stdin)


def test_a_script_for_kafka(lab: Lab) -> None:
    cluster = SecuredCluster(lab)
    for line, code, output in [
        ("/opt/kafka/bin/kafka-topics.sh --create --topic parcels", 0, "Created topic parcels.\n"),
        ("kafka-topics --create --topic parcels", 1, "Error while executing topic command : Topic 'parcels' already exists.\n"),
        ("kafka-topics --create --topic parcels --if-not-exists", 0, ""),
        ("kafka-topics -list || exit 1", 0, "parcels\n"),
        ("kafka-configs --alter --topic parcels --add-config cleanup.policy=[compact,delete]", 0, "Completed updating config for topic parcels.\n"),
        ("kafka-console-producer --topic parcels --property parse.key=true --property key.separator=:", 0, ""),
        ("kafka-get-offsets --topic parcels --time -1", 0, "parcels:0:2\n"),
        ("kafka-console-consumer --topic parcels --group g --from-beginning --max-messages 1 --property print.key=true", 0, "a\t1\n"),
        ("kafka-consumer-groups --reset-offsets --group g --all-topics --to-current --export", 0, "parcels,0,1\n\n"),
        ("kafka-acls --list --principal User:ann", 0, "ACLs for principal `User:ann`\n"),
        ("kafka-cluster cluster-id", 0, f"Cluster ID: {cluster.cluster_id}\n"),
        # A compacted topic refuses records without a key. Kafka's tool would end with 0.
        ("kafka-console-producer --topic parcels", 1, ""),
        # The group gets a record again that could not be printed.
        ("kafka-console-consumer --topic parcels --group g --value-deserializer LongDeserializer", 1, ""),
        ("kafka-console-consumer --topic parcels --group g --max-messages 1", 0, "2\n"),
    ]:
        ended = call(cluster, line, "a:1\nb:2\n")
        assert (ended.code, ended.output) == (code, output), f"{line}: {ended.errors}"

    assert run_tool(["cub", "kafka-ready", "-b", cluster.bootstrap, "1", "60"]).code == 0
    assert run_tool(["cub", "kafka-ready", "-b", cluster.bootstrap, "2", "1"]).code == 1


def test_what_a_tool_lacks_is_refused_by_name(cluster: Cluster) -> None:
    for line, name in [
        ("kafka-topics --list --zookeeper", "--zookeeper"),
        ("kafka-console-producer --topic t --line-reader Mine", "--line-reader"),
        ("kafka-console-producer --topic t --producer-property partitioner.class=Mine", "partitioner.class"),
        ("kafka-console-consumer --topic t --formatter Mine", "--formatter"),
        ("kafka-consumer-groups --delete --group g --dry-run", "--dry-run"),
    ]:
        ended = call(cluster, line)
        assert (ended.code, ended.output) == (1, "")
        assert name in ended.errors


def test_a_tool_waits_for_its_broker(lab: Lab, cluster: Cluster) -> None:
    cluster.nodes[1].kill()
    assert call(cluster, "kafka-broker-api-versions").code == 1

    line = ["kafka-topics", "--create", "--topic", "early", "--bootstrap-server", cluster.bootstrap]
    tool = Process(lab, "tool", line, executable=programs.milena())
    tool.until_printed("still waiting")
    cluster.nodes[1].start()
    assert tool.process.wait() == 0


def test_topics_and_log_levels_from_variables(lab: Lab) -> None:
    node = NodeOfVariables(
        lab,
        KAFKA_CREATE_TOPICS="parcels:3:1, owners:1:1:compact,wide:1:2",
        KAFKA_LOG4J_ROOT_LOGLEVEL="info",
        KAFKA_LOG4J_LOGGERS="kafka.log=ERROR,kafka.controller=LOUD",
        KAFKA_AUTHORIZER_CLASS_NAME="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    )
    for text in ["created topic owners", "tries again: creating topic wide", "`LOUD` is not a level"]:
        node.until_printed(text)

    node.kill()
    node.variables["KAFKA_SUPER_USERS"] = "User:ANONYMOUS"
    node.start()
    node.until_printed(Cluster.READY)
    assert "PartitionCount: 3" in call(node, "kafka-topics --describe --topic parcels").output
    assert "cleanup.policy=compact" in call(node, "kafka-topics --describe --topic owners").output
    assert {"root=INFO", "kafka.log=ERROR"} < set(call(node, "kafka-configs --describe --broker-logger 1").output.split())

    assert "`parcels:x` is not NAME" in NodeOfVariables(lab, KAFKA_CREATE_TOPICS="parcels:x").refusal()


def test_only_a_single_broker_for_zookeeper_starts(lab: Lab) -> None:
    zookeeper = f"127.0.0.1:{free_port()}"
    one_of_two = NodeOfVariables(lab, KAFKA_CFG_ZOOKEEPER_CONNECT=zookeeper, KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR="2")
    assert "\n  KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: " in one_of_two.refusal()

    single = NodeOfVariables(lab, KAFKA_ZOOKEEPER_CONNECT=zookeeper, KAFKA_BROKER_ID="1001")
    single.until_printed(Cluster.READY)

    # A suspicion does not lock data away.
    single.kill()
    single.variables["KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"] = "2"
    single.start()
    single.until_printed(Cluster.READY)
