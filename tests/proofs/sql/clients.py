"""Uses a server with ksqlDB's own command line and Java client.

    KSQL_CLASSPATH='ksqldb/share/java/ksqldb/*' tests/run-python tests/proofs/sql/clients.py BINARY

They are not on Maven Central, so $KSQL_CLASSPATH names their classes, from an installation of ksqlDB or a build of its source.
"""

import os
import subprocess
import sys
import tempfile

from proofs.sql.support import Companion, broker, expect

MILENA = sys.argv[1]
JAVA = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", os.environ.get("KSQL_CLASSPATH") or sys.exit("set KSQL_CLASSPATH")]
CALLS = {
    "info": "default_",
    "create": "Optional.empty",
    "query": "Optional[CTAS_LEGS_1]",
    "insert": "null",
    "batch": '["cat",4,["a"]]',
    "push": '[ColumnType{type=STRING}, ColumnType{type=INTEGER}] ["cat",4]',
    "pull": "4",
    "queries": "[PERSISTENT, PUSH]",
    "terminate": "null null",
    "streamed inserts": "[0, 1, end]",
    "streams": "[PETS AVRO]",
    "tables": "[LEGS false]",
    "topics": "[pets]",
    "describe": "[NAME true, N false]",
    "assert": "null null",
    "connector": "null",
    "connectors": "[F]",
    "describe connector": "SOURCE",
    "drop connector": "null",
    "error": "WINGS",
}
# without a terminal, the columns of a result are five characters wide
STATEMENTS = {
    "SET 'auto.offset.reset'='earliest'": "Successfully changed",
    "CREATE TYPE place AS STRUCT<city STRING>": "Registered custom type",
    "CREATE STREAM orders (id INT KEY, n DECIMAL(4, 2), p place) WITH (kafka_topic='orders', value_format='JSON', partitions=1)": "Stream created",
    "INSERT INTO orders VALUES (1, 2.5, STRUCT(city := 'Brno'))": "",
    "CREATE TABLE sums AS SELECT id, COUNT(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 HOUR) GROUP BY id": "Created query",
    "SELECT * FROM orders EMIT CHANGES LIMIT 1": "|2.50 |{CITY",
    "SELECT * FROM sums EMIT CHANGES LIMIT 1": "|WINDO|WINDO|N",
    "SELECT n + 76 FROM sums WHERE id = 1": "|77",
    "PRINT orders FROM BEGINNING LIMIT 1": 'value: {"N":2.50',
    "SHOW STREAMS": " ORDERS      | orders",
    "SHOW TABLES EXTENDED": "Window type: TUMBLING",
    "SHOW TOPICS": " orders ",
    "SHOW TOPICS EXTENDED": "ConsumerGroups",
    "SHOW QUERIES": "PERSISTENT",
    "SHOW QUERIES EXTENDED": "Execution plan",
    "SHOW TYPES": "STRUCT<CITY VARCHAR(STRING)>",
    "SHOW FUNCTIONS": " UCASE ",
    "SHOW PROPERTIES": "ksql.service.id",
    "SHOW CONNECTORS": "Connector Name",
    "SHOW CONNECTOR PLUGINS": "FileStreamSource",
    "DESCRIBE orders": "DECIMAL(4, 2)",
    "DESCRIBE sums EXTENDED": "Queries that write from this TABLE",
    "DESCRIBE FUNCTION ucase": "Variation",
    "EXPLAIN SELECT n FROM orders EMIT CHANGES": "Processing topology",
    "ASSERT TOPIC orders": "Topic orders exists",
    "TERMINATE ALL": "terminated",
    "DROP TABLE sums": "was dropped",
    "DESCRIBE nothing": "NOTHING",
}


def run(*arguments):
    done = subprocess.run([*JAVA, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=900, check=False)
    return done.stdout + done.stderr


def java_client(server, folder):
    with open(f"{folder}/lines.txt", "w", encoding="utf-8") as file:
        file.write("one\n")
    printed = run(os.path.join(os.path.dirname(__file__), "JavaClient.java"), server.url.rpartition(":")[2], f"{folder}/lines.txt")
    results = dict(line.split(": ", 1) for line in printed.splitlines() if ": " in line)
    wrong = [name for name, shown in CALLS.items() if shown not in results.get(name, "") or ("ERROR" in results[name]) != (name == "error")]
    print(printed if wrong else f"{len(CALLS)} calls of the Java client work")
    return wrong


def command_line(server, folder):
    with open(f"{folder}/all.sql", "w", encoding="utf-8") as file:
        file.write("".join(f"{statement};\n" for statement in STATEMENTS))
    printed = run("io.confluent.ksql.Ksql", "--file", f"{folder}/all.sql", "--", server.url)
    wrong = [statement for statement, shown in STATEMENTS.items() if shown not in printed]
    print(printed if wrong else f"{len(STATEMENTS)} statements work from the command line")
    return wrong


with broker(MILENA) as address, tempfile.TemporaryDirectory() as scratch:
    with Companion("registry", address) as schemas, Companion("connect", address) as connect:
        urls = f"ksql.schema.registry.url={schemas.url}", f"ksql.connect.url={connect.url}"
        with Companion("sql-server", address, *urls) as sql:
            expect("what does not work", java_client(sql, scratch) + command_line(sql, scratch), [])
