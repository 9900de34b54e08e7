"""Each type of Postgres and MySQL has the same value in the database, SQL, a filter, the console, CSV and Parquet."""

import base64
import csv
import json
import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Any, NamedTuple

import pytest
from harness import duckdb
from harness.lab import Lab
from harness.mysql import MySql
from harness.postgres import Postgres
from harness.user import EVERYTHING, User
from harness.waiting import until
from harness.worker import JSON_CONVERTER, Worker


class Column(NamedTuple):
    type: str
    literal: str
    kind: str
    # How the database prints what Debezium's mapping makes of the column.
    printed: str = "{}"


def columns(kind: str, literal: str, *types: str, printed: str = "{}") -> list[Column]:
    return [Column(name, literal, kind, printed) for name in types]


POSTGRES = [
    Column("boolean", "true", "flag", "{}::text"),
    Column("bit(1)", "'1'", "flag", "({} = '1')::text"),
    *columns("number", "32767", "smallint", "integer", "oid", "positive"),
    Column("bigint", "-9223372036854775807", "number"),
    *columns("number", "-1.5", "real", "double precision"),
    *columns("number", "-19.90", "numeric(10, 2)", "numeric"),
    *columns("number", "1234567890123456789012345678901234567890.0123456789", "numeric(60, 10)", "numeric"),
    Column("numeric(12, 9)", "0", "number"),
    Column("money", "12.34", "number", "{}::numeric"),
    *columns("text", "'Zürich, \"a\"'", "text", "varchar(20)", "char(11)"),
    *columns("text", "'{\"a\": 1}'", "json", "jsonb"),
    *columns("text", "'10.0.0.0/8'", "inet", "cidr"),
    *columns("text", "'08:00:2b:01:02:03'", "macaddr", "macaddr8"),
    *columns("text", "'[1,5)'", "int4range", "int8range", "numrange"),
    *columns("text", "'[2027-01-01,2027-01-02)'", "daterange", "tsrange", "tstzrange"),
    *columns("text", "'ok'", "mood", "xml", "ltree", "tsvector"),
    Column("uuid", "'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", "text"),
    Column("hstore", "'a=>1'", "text", "replace(hstore_to_json({})::text, ' ', '')"),
    Column("timetz", "'04:05:06.789+02'", "text", "({} AT TIME ZONE 'UTC')::time || 'Z'"),
    Column("bytea", r"'\x00ff10'", "bytes", "encode({}, 'base64')"),
    *columns("bytes", "'10100101'", "bit(8)", "varbit(8)", printed="encode(substr(varbit_send({}), 5), 'base64')"),
    Column("date", "'2027-01-02'", "time"),
    Column("date", "'1600-03-01'", "time"),
    *columns("time", "'04:32:49.179257'", "time", "time(3)"),
    *columns("time", "'2027-01-02 04:32:49.179257'", "timestamp", "timestamp(3)", "timestamp(0)"),
    Column("timestamp", "'1969-12-31 23:59:59.999999'", "time"),
    Column("timestamptz", "'2027-01-02 04:32:49.179257+02'", "time"),
    *columns("extreme", "'24:00:00'", "time", "time(3)"),
    *columns("extreme", "'infinity'", "timestamp", "timestamptz"),
    *columns("extreme", "'-infinity'", "timestamp", "timestamptz"),
    Column("interval", "'1 day 2 seconds'", "number", "extract(epoch FROM {}) * 1000000"),
    *columns("number[]", "'{12}'", "integer[]", "numeric(5, 2)[]", "numeric[]", printed="{}[1]"),
    *columns("time[]", "'{2027-01-02}'", "date[]", "timestamp[]", printed="{}[1]"),
    Column("point", "'(1.5,2)'", "number.x", "{}[0]"),
]

MYSQL = [
    Column("bit(1)", "1", "flag", "IF({}, 'true', 'false')"),
    *columns("number", "-128", "tinyint", "smallint", "mediumint", "int", "bigint"),
    *columns("number", "255", "tinyint unsigned", "smallint unsigned", "mediumint unsigned", "int unsigned"),
    Column("bigint unsigned", "18446744073709551615", "number"),
    *columns("number", "-1.5", "float", "double", "decimal(10, 2)"),
    Column("decimal(65, 30)", "12345678901234567890.123456789012345678901234567891", "number"),
    Column("year", "2027", "number"),
    *columns("text", "'Zürich'", "char(9)", "varchar(9)", "tinytext", "text", "mediumtext", "longtext"),
    *columns("text", "'b'", "enum('a', 'b')", "set('a', 'b')"),
    Column("json", "'[1]'", "text"),
    *columns("bytes", "x'a5'", "bit(8)", "binary(1)", "varbinary(9)", "tinyblob", "blob", "mediumblob", "longblob", printed="TO_BASE64({})"),
    Column("date", "'2027-01-02'", "time"),
    *columns("time", "'04:32:49.179257'", "time", "time(6)"),
    *columns("time", "'2027-01-02 04:32:49.179257'", "datetime", "datetime(6)", "timestamp", "timestamp(6)"),
    Column("time(6)", "'-838:59:58.000001'", "extreme"),
    Column("point", "POINT(1.5, 2)", "number.x", "ST_X({})"),
    Column("geometry", "POINT(1.5, 2)", "bytes.wkb", "TO_BASE64(ST_AsBinary({}))"),
]

CONVERTERS = {
    "json": JSON_CONVERTER,
    "avro": "io.confluent.connect.avro.AvroConverter",
    "json_schema": "io.confluent.connect.json.JsonSchemaConverter",
    "protobuf": "io.confluent.connect.protobuf.ProtobufConverter",
}


@pytest.fixture(scope="module")
def user() -> Iterator[User]:
    with Lab() as lab:
        yield User(lab, ("console", "registry"), {"group.initial.rebalance.delay.ms": 0})


@pytest.fixture(scope="module")
def worker(user: User) -> Worker:
    return Worker(user.cluster)


@pytest.fixture(scope="module", params=["postgres", "mysql"])
def database(request: pytest.FixtureRequest) -> Iterator[Postgres | MySql]:
    with Lab() as lab:
        if request.param == "mysql":
            mysql = MySql(lab, "--default-time-zone=+00:00")
            mysql.sql("CREATE DATABASE public CHARACTER SET utf8mb4")
            yield mysql
        else:
            postgres = Postgres(lab)
            postgres.sql("CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN positive AS int; CREATE EXTENSION hstore; CREATE EXTENSION ltree")
            yield postgres


def plain(column: Column, value: Any) -> object:
    """One spelling for each value. Of an array it is the first item, and of a struct the field in its kind."""
    if isinstance(value, list):
        value = value[0]
    if isinstance(value, dict):
        value = value[column.kind.split(".")[1]]

    if column.kind.startswith("number"):
        return Decimal(value)
    if column.kind.startswith(("time", "extreme")):
        text = re.sub(r"(Z|\+00)$", "", str(value)).replace("T", " ")
        return text.rstrip("0").rstrip(".") if "." in text else text
    return json.dumps(value) if isinstance(value, bool) else value


def path(name: str, column: Column, arrow: str) -> str:
    return name + re.sub(r"^\w+", "", column.kind).replace("[]", "[1]").replace(".", arrow)


def equality(name: str, column: Column, printed: str) -> str:
    if column.kind.startswith("bytes"):
        return f"FROM_BYTES({path(name, column, '->')}, 'base64') = '{printed}'"
    literal = printed if column.kind.startswith(("number", "flag")) else "'" + printed.replace("'", "''") + "'"
    return f"{path(name, column, '->')} = {literal}"


def exact_json(text: str) -> Any:
    return json.loads(text, parse_float=Decimal)


@pytest.mark.parametrize("converter", CONVERTERS)
def test_every_reader_has_the_values_of_the_database(user: User, worker: Worker, database: Postgres | MySql, converter: str) -> None:
    prefix = f"{type(database).__name__.lower()}_{converter}"
    topic = f"{prefix}.public.{prefix}"
    source = database.source(prefix) | {"table.include.list": f"public.{prefix}", "snapshot.mode": "initial_only"}
    table = {f"c{index}": column for index, column in enumerate(MYSQL if isinstance(database, MySql) else POSTGRES)}
    if isinstance(database, MySql):
        source["bigint.unsigned.handling.mode"] = "precise"

    # Protobuf's converter drops the names of Debezium's types, as Confluent's does. It keeps those of Connect.
    if converter == "protobuf":
        source["time.precision.mode"] = "connect"
        table = {name: it._replace(literal=re.sub(r"(:\d\d\.\d{3})\d+", r"\1", it.literal)) for name, it in table.items() if it.kind != "extreme"}

    database.sql(f"""
        CREATE TABLE public.{prefix} (id int PRIMARY KEY, {", ".join(f"{name} {it.type}" for name, it in table.items())});
        INSERT INTO public.{prefix} VALUES (1, {", ".join(it.literal for it in table.values())});
        INSERT INTO public.{prefix} (id) VALUES (2);
    """)
    selected = ", ".join(it.printed.format(name) for name, it in table.items())
    printed = dict(zip(table, database.sql(f"SELECT {selected} FROM public.{prefix} WHERE id = 1").split("\t"), strict=True))

    def assert_rows(rows: list[dict[str, Any]], null: object) -> None:
        full, empty = rows
        assert {name: plain(it, full[name]) for name, it in table.items()} == {name: plain(it, printed[name]) for name, it in table.items()}
        # Protobuf has no null for an array.
        nullable = [name for name, it in table.items() if converter != "protobuf" or "[]" not in it.kind]
        assert {name: empty.get(name) for name in nullable} == dict.fromkeys(nullable, null)

    conversion = {
        "value.converter": CONVERTERS[converter],
        "value.converter.schema.registry.url": user.cluster.url("registry"),
        "value.converter.optional.for.nullables": "true",
    }
    worker.put(prefix, source | conversion)
    worker.until_done("copies the table", lambda: len(user.cluster.records(topic)) == 2)
    folder = user.cluster.lab.folder / prefix
    sink = {"connector.class": "DirectorySinkConnector", "topics": topic, "directory": str(folder)} | conversion
    worker.put(f"{prefix}-csv", sink | {"format": "csv", "flatten.changes": "true", "csv.escape.formulas": "false"})
    worker.put(f"{prefix}-parquet", sink | {"format": "parquet", "parquet.delay.ms": "1"})

    answer = user.run("sql", "--json", *user.registry, f"SELECT {', '.join(table)} FROM `{topic}`")
    assert answer.stderr == ""
    assert_rows([exact_json(line) for line in answer.stdout.splitlines()], None)

    # Programs that were written for ksqlDB get its numbers.
    if converter in ("avro", "json_schema"):
        day = next(name for name, it in table.items() if it.type == "date")
        for condition, value in [("id = 1", 20820), (f"after->{day} > '2027-01-01'", "2027-01-02")]:
            assert json.loads(user.run("sql", "--json", *user.registry, f"SELECT after->{day} FROM `{topic}` WHERE {condition}").stdout) == {day: value}

    # In Protobuf, a timestamp with a zone is a plain string.
    zoned = "timestamp" if isinstance(database, MySql) else "timestamptz"
    subjects = {name: f"CAST({name} AS TIMESTAMP)" for name, it in table.items() if converter == "protobuf" and it.type.startswith(zoned)}
    condition = " AND ".join(equality(subjects.get(name, name), it, printed[name]) for name, it in table.items())
    assert user.run("sql", "--json", *user.registry, f"SELECT id FROM `{topic}` WHERE {condition}").stdout == '{"id":1}\n'
    assert user.run("consume", topic, *EVERYTHING, *user.registry, "--where", condition, "-f", "%o").stdout == "0"

    def in_console() -> Any:
        records = json.loads(user.get(f"records?name={topic}&from=oldest"))["records"]
        return len(records) == 2 and [exact_json(record["value"]["change"]["row"]) for record in records]

    shown = until("the console has both rows", in_console)
    for name, it in table.items():
        # Avro's JSON has a character for each byte.
        if converter == "avro" and it.kind.startswith("bytes"):
            shown[0][name] = base64.b64encode(str(plain(it, shown[0][name])).encode("latin-1")).decode()
    assert_rows(shown, None)

    def in_csv() -> list[dict[str, Any]]:
        texts = [file.read_text(encoding="utf-8") for file in sorted(folder.glob("*.csv"))]
        return [row for text in texts if text.endswith("\n") for row in csv.DictReader(text.splitlines())]

    worker.until_done("writes CSV", lambda: len(in_csv()) == 2)
    cells = in_csv()
    cells[0] |= {name: exact_json(cells[0][name]) for name, it in table.items() if not it.kind.isalpha()}
    assert_rows(cells, "")

    parts = [("base64({})" if it.kind.startswith("bytes") else "{}").format(path(name, it, ".")) for name, it in table.items()]
    of_files = f"SELECT {', '.join(parts)} FROM '{folder}/*.parquet' ORDER BY id"
    worker.until_done("writes Parquet", lambda: any(folder.glob("*.parquet")) and len(duckdb.query(of_files)) == 2)
    assert_rows([dict(zip(table, row, strict=True)) for row in duckdb.query(of_files)], "NULL")

    for name in (prefix, f"{prefix}-csv", f"{prefix}-parquet"):
        worker.call("DELETE", f"/connectors/{name}")
