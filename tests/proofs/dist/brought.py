"""What users bring from Kafka's images is used or refused: volumes, files, health checks and variables."""

import re
from pathlib import Path

from proofs.dist import stock_client
from proofs.dist.engine import Container, Engine, run, wait_until
from proofs.dist.project import READY, Project, Service

BROKER = "broker:9092"
ADVERTISED = {"KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://{BROKER}"}
SECURED = f"""
listeners=SASL_PLAINTEXT://:9092
advertised.listeners=SASL_PLAINTEXT://{BROKER}
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
"""
WHOLE_FILE = """
node.id=0
process.roles=broker,controller
controller.quorum.voters=0@localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
log.dirs=/bitnami/kafka/data
"""
USERS = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="ann" password="pw" user_ann="pw";'


def with_volumes(*paths: str) -> Service:
    volumes = [{"type": "volume", "source": path.replace("/", "-"), "target": path} for path in paths]
    return {"environment": ADVERTISED, "volumes": volumes}


def records() -> str:
    return run("kcat", "-C", "-e", "-q", "-t", "letters", "-b", BROKER)


def refusal(container: Container) -> str:
    wait_until("the refusal", container.exit_code)
    return container.log()


def check_records_outlive_the_container(engine: Engine) -> None:
    of_bitnami = ["/bitnami", "/bitnami/kafka", "/bitnami/kafka/data"]
    of_apache = ["/tmp/kafka-logs", "/tmp/kraft-combined-logs"]
    for path in [*of_bitnami, *of_apache, "/kafka", "/kafka/data", "/var/lib/kafka", "/var/lib/kafka/data"]:
        with Project(engine, {"broker": with_volumes(path)}) as project:
            project.up()
            stock_client.write(BROKER, path)
            project.close()
            project.up()
            assert records().strip() == path


def check_data_beside_a_volume_still_opens(engine: Engine) -> None:
    with Project(engine, {"broker": with_volumes("/var/lib/kafka")}) as project:
        project.up()
        stock_client.write(BROKER, "earlier")
        project.close()

        project.services["broker"] = with_volumes("/var/lib/kafka", "/bitnami/kafka")
        file = project.volumes / "-bitnami-kafka/config/server.properties"
        for has_file in [False, True]:
            if has_file:
                file.write_text(WHOLE_FILE)
            project.up()
            assert records().strip() == "earlier"
            assert "outside the volume at /bitnami/kafka" in project.containers["broker"].log()
            project.close()

        # The move that the manual describes.
        file.write_text(WHOLE_FILE.replace("=0", "=1"))
        move = "mv /var/lib/kafka/data/* /bitnami/kafka/data && chown 1000 /bitnami/kafka/data"
        project.services["broker"] |= {"user": "0", "command": ["sh", "-c", move]}
        project.up()
        project.close()
        project.services["broker"] = with_volumes("/bitnami/kafka")
        project.up()
        assert records().strip() == "earlier"


def check_an_unused_volume_is_named(engine: Engine) -> None:
    for paths, directory, unused in [
        (["/data"], None, ["/data"]),
        (["/data", "/var/lib/kafka"], None, []),
        (["/var/lib/kafka"], "/tmp/logs", ["/var/lib/kafka"]),
        (["/data", "/kafka"], "/kafka", []),
        (["/kafka", "/tmp/kafka-logs"], "/tmp/kafka-logs,/kafka", []),
    ]:
        service = with_volumes(*paths) | {"environment": {"KAFKA_LOG_DIRS": directory}}
        with Project(engine, {"broker": service}) as project:
            project.up()
            assert re.findall(r"outside the volume at (\S+),", project.containers["broker"].log()) == unused


def check_an_own_command_uses_a_new_volume(engine: Engine) -> None:
    serve = f"exec milena serve --data /kafka --listen 0.0.0.0:9092 --ready-line '{READY}'"
    listeners = "--set listeners=PLAINTEXT://:9092,CONTROLLER://localhost:9093"
    for script in [serve, f"milena format --data /kafka --cluster-id $(milena random-uuid) --standalone {listeners} && {serve}"]:
        with Project(engine, {"broker": with_volumes("/kafka") | {"command": ["bash", "-c", script]}}) as project:
            project.up()
            stock_client.write_and_read(BROKER, "in the volume")


def check_a_script_leaves_a_note_in_the_volume(engine: Engine) -> None:
    command = ["bash", "-c", "date >>/var/lib/kafka/data/starts.txt && exec /etc/confluent/docker/run"]
    with Project(engine, {"broker": with_volumes("/var/lib/kafka/data") | {"command": command}}) as project:
        project.up()
        stock_client.write_and_read(BROKER, "beside the note")


def check_variables_of_debezium(engine: Engine) -> None:
    with_kraft = {"NODE_ID": "5", "NODE_ROLE": "combined", "KAFKA_CONTROLLER_QUORUM_VOTERS": "5@broker:9093"}
    for variables in [{"BROKER_ID": "5", "ZOOKEEPER_CONNECT": "localhost:2181"}, with_kraft]:
        service = with_volumes("/kafka/data") | {"environment": variables | {"CREATE_TOPICS": "parcels:3:1"}}
        with Project(engine, {"broker": service}) as project:
            project.up()
            container = project.containers["broker"]
            assert re.search(f"(?s)broker 5 at {container.address}:9092.*with 3 partitions", run("kcat", "-L", "-b", BROKER))
            assert (project.volumes / "-kafka-data/5/meta.properties").exists()
            assert container.execute("/kafka/bin/kafka-topics.sh", "--bootstrap-server", BROKER, "--list") == "parcels\n"
            assert f"the container's address {container.address}" in container.log()

            project.close()
            service["environment"] = ADVERTISED
            project.up()
            assert "/kafka/data/5 has data too" in project.containers["broker"].log()

    with Container(engine, "broker") as container:
        container.start(with_kraft | {"NODE_ROLE": "brokr"})
        assert "the roles are" in refusal(container)


def check_commands_for_strimzi(engine: Engine) -> None:
    start = f"bin/kafka-server-start.sh config/server.properties --override advertised.listeners=PLAINTEXT://{BROKER}"
    formatting = "./bin/kafka-storage.sh format --standalone -t $(./bin/kafka-storage.sh random-uuid) -c ./config/server.properties"
    zookeeper = {"command": ["bin/zookeeper-server-start.sh", "config/zookeeper.properties"]}
    # Kafka 3's quick start has another file, which needs no flag for the voters.
    of_kafka_3 = f"{formatting} && {start}".replace(" --standalone", "").replace("config/server", "config/kraft/server")
    for script in [start, f"{formatting} && {start}", of_kafka_3]:
        with Project(engine, {"zookeeper": zookeeper, "broker": {"command": ["sh", "-c", script]}}) as project:
            project.up()
            stock_client.write_and_read(BROKER, "relative")

    # With a file of its own, the node may be one of a cluster, and must not found another.
    with Container(engine, "broker") as container:
        container.write("/mnt/shared/config/server.properties", "node.id=2")
        container.start({}, ["sh", "-c", of_kafka_3])
        assert "kafka-storage:" in refusal(container)


def check_two_sets_of_data_are_both_named(engine: Engine) -> None:
    with Project(engine, {}) as project:
        for paths in [["/bitnami/kafka"], ["/var/lib/kafka"], ["/bitnami/kafka", "/var/lib/kafka"]]:
            project.close()
            project.services["broker"] = with_volumes(*paths)
            project.up()

        log = project.containers["broker"].log()
        assert "/bitnami/kafka/data has data too" in log
        assert "move the files" not in log


def check_a_volume_of_another_user_names_the_cure(engine: Engine) -> None:
    with Project(engine, {"broker": with_volumes("/bitnami/kafka") | {"user": "1001"}}) as project:
        project.up()
        project.close()

        del project.services["broker"]["user"]
        project.start()
        assert 'user: "1001"' in refusal(project.containers["broker"])


def check_a_mounted_file_demands_logins(engine: Engine) -> None:
    for directory in ["/mnt/shared/config", "/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/kafka/config/kraft", "/etc/kafka"]:
        with Container(engine, "broker") as container:
            if "bitnami" in directory:
                container.write(f"{directory}/server.properties", SECURED)
                container.write(f"{directory}/kafka_jaas.conf", f"KafkaServer {{ {USERS} }};")
            else:
                container.write(f"{directory}/server.properties", f"{SECURED}listener.name.sasl_plaintext.plain.sasl.jaas.config={USERS}")
            container.write("/ann", f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={USERS}")
            forgotten = dict.fromkeys(["KAFKA_LISTENERS", "KAFKA_CFG_LISTENERS"], "PLAINTEXT://:9092")
            container.start(forgotten if directory.startswith("/bitnami") else {})
            container.wait_for_log(READY)

            ask = f"kafka-broker-api-versions --bootstrap-server {BROKER}"
            container.execute("sh", "-c", f"{ask} --command-config /ann && ! {ask}")


def check_two_files_need_a_choice(engine: Engine) -> None:
    with Container(engine, "broker") as container:
        container.write("/bitnami/kafka/config/server.properties", SECURED)
        container.write("/etc/kafka/server.properties", f"advertised.listeners=\\\r\n  PLAINTEXT\\://{BROKER}\r\n")
        container.start({})
        assert "differ: choose one" in refusal(container)

        container.start({}, ["kafka-server-start.sh", "/etc/kafka/server.properties", "--override", "num.partitions=3"])
        container.wait_for_log(READY)
        stock_client.write(BROKER, "chosen")
        assert "with 3 partitions" in run("kcat", "-L", "-b", BROKER)


def check_scripts_for_the_example_file(engine: Engine) -> None:
    file = "/opt/kafka/config/server.properties"
    with Container(engine, "broker", read_only=False) as container:
        formatting = f"kafka-storage.sh format --standalone -t $(kafka-storage.sh random-uuid) -c {file}"
        container.start(ADVERTISED, ["sh", "-c", f"{formatting} && exec kafka-server-start.sh {file}"])
        container.wait_for_log(READY)
        stock_client.write(BROKER, "one")
        assert container.execute("bash", "kafka-run-class.sh", "kafka.tools.GetOffsetShell", "--broker-list", BROKER) == "letters:0:1\n"
        container.stop()

        container.start({}, ["sh", "-c", f"sed -i s/PLAINTEXT/SSL/ {file} && /etc/kafka/docker/run"])
        assert "no lines to replace" in refusal(container)
        container.write(file, "sasl.enabled.mechanisms=PLAIN")
        container.start(ADVERTISED)
        assert "but no listeners" in refusal(container)


def check_tools_and_older_variables(engine: Engine) -> None:
    with Container(engine, "broker", read_only=False) as container:
        container.write("/docker-entrypoint-initdb.d/more.sh", "echo num.partitions=4 >>/etc/kafka/server.properties; exit 0")
        container.start({"HOSTNAME_COMMAND": "hostname", "KAFKA_BROKER_ID": "-1", "KAFKA_CREATE_TOPICS": "parcels"})
        container.wait_for_log(READY)
        assert re.search(f"(?s)at {BROKER}.*with 4 partitions", run("kcat", "-L", "-b", BROKER))

        container.execute("sh", "-c", "nc -z localhost 9092 && timeout 9 nc -vz broker 9092 -w 1 && ! nc -z localhost 9")
        container.execute("cub", "kafka-ready", "-b", BROKER, "1", "5")
        for directory in ["", "/bin", "/opt/kafka/bin", "/opt/bitnami/kafka/bin"]:
            for name in ["kafka-topics", "kafka-topics.sh"]:
                assert container.execute(str(Path(directory, name)), "--bootstrap-server", BROKER, "--list") == "parcels\n"

        for link in engine.rootfs.glob("opt/kafka/bin/*.sh"):
            assert link.stem in container.execute("sh", "-c", f"{link.name} --help 2>&1 || true")


def check_the_printed_lines_join_brokers(engine: Engine) -> None:
    shared = {"KAFKA_ZOOKEEPER_CONNECT": "localhost:2181", "KAFKA_DEFAULT_REPLICATION_FACTOR": "2"}
    services = {}
    for name, number in [("one", "1"), ("two", "2")]:
        own = {"KAFKA_BROKER_ID": number, "KAFKA_ADVERTISED_LISTENERS": f"PLAINTEXT://{name}:9092"}
        services[name] = {"environment": shared | own | {"KAFKA_CREATE_TOPICS": "wide:1:2"}}

    with Project(engine, services) as project:
        project.start()
        for name, container in project.containers.items():
            cure = refusal(container).replace("ID@SERVICE", "1@one", 1).replace("ID@SERVICE", "2@two")
            del services[name]["environment"]["KAFKA_ZOOKEEPER_CONNECT"]
            services[name]["environment"].update(re.findall(r"^  (\w+): (.*)", cure, re.MULTILINE))
        project.close()

        project.up()
        wait_until("a topic on both", lambda: re.search("replicas: (1,2|2,1)", run("kcat", "-L", "-b", "one:9092")))


CHECKS = [
    check_records_outlive_the_container,
    check_data_beside_a_volume_still_opens,
    check_an_unused_volume_is_named,
    check_an_own_command_uses_a_new_volume,
    check_a_script_leaves_a_note_in_the_volume,
    check_variables_of_debezium,
    check_commands_for_strimzi,
    check_two_sets_of_data_are_both_named,
    check_a_volume_of_another_user_names_the_cure,
    check_a_mounted_file_demands_logins,
    check_two_files_need_a_choice,
    check_scripts_for_the_example_file,
    check_tools_and_older_variables,
    check_the_printed_lines_join_brokers,
]
