"""The MySQL source against a real server."""

import json
from collections.abc import Iterator
from http import HTTPStatus
from pathlib import Path
from typing import Any

import pytest
from harness.lab import Lab, run
from harness.mysql import MySql
from harness.worker import WITH_SCHEMAS, Worker

TABLES = Path(__file__).parents[2] / "src/connect/connect-mysql/fixtures/tables.sql"
TOPIC = "main.shop.t"


@pytest.fixture(scope="module")
def server() -> Iterator[MySql]:
    with Lab() as lab:
        yield MySql(lab)


@pytest.fixture
def mysql(server: MySql) -> MySql:
    """One server at its defaults for all tests, with two empty databases."""
    server.sql("SET GLOBAL binlog_row_metadata = DEFAULT; FLUSH BINARY LOGS")
    for database in ("shop", "other"):
        server.sql(f"DROP DATABASE IF EXISTS {database}; CREATE DATABASE {database} CHARACTER SET utf8mb4")
    return server


def source(mysql: MySql) -> dict[str, str]:
    return mysql.source("main") | {"database.include.list": "shop"}


def offsets(worker: Worker) -> list[Any]:
    _, body = worker.call("GET", "/connectors/source/offsets")
    return [entry["offset"] for entry in body.get("offsets", [])]


def start(worker: Worker, config: dict[str, str]) -> None:
    worker.put("source", config)
    worker.until_done("ends its snapshot", lambda: any("pos" in it and "snapshot" not in it for it in offsets(worker)))


def stop(worker: Worker) -> None:
    worker.call("PUT", "/connectors/source/stop")
    # The worker accepts this only when the task has ended.
    store(worker, {"server": "unused"}, None)


def store(worker: Worker, partition: object, offset: object) -> None:
    body = {"offsets": [{"partition": partition, "offset": offset}]}
    worker.until("stores an offset", lambda: worker.call("PATCH", "/connectors/source/offsets", body)[0] == HTTPStatus.OK)


def resume(worker: Worker) -> None:
    worker.call("PUT", "/connectors/source/resume")


def start_at(worker: Worker, config: dict[str, str], offset: object) -> None:
    body = {"name": "source", "config": config, "initial_state": "STOPPED"}
    worker.until("stores the source", lambda: worker.call("POST", "/connectors", body)[0] == HTTPStatus.CREATED)
    store(worker, {"server": "main"}, offset)
    resume(worker)


def rows(worker: Worker, count: int) -> list[Any]:
    return [event["after"] for event in worker.values(TOPIC, count)]


def failure(worker: Worker) -> str:
    worker.until("fails", worker.failures)
    return worker.failures()["source"]


def log_end(mysql: MySql) -> dict[str, object]:
    file, position = mysql.sql("SHOW BINARY LOG STATUS").split()
    return {"file": file, "pos": int(position)}


def debezium_offset(mysql: MySql) -> dict[str, object]:
    """What Debezium stores after the last transaction, if that has one row."""
    events = mysql.sql(f"SHOW BINLOG EVENTS IN '{log_end(mysql)['file']}'").splitlines()
    file, position, *_ = [event for event in events if event.endswith("BEGIN")][-1].split()
    return {"ts_sec": 1, "file": file, "pos": int(position), "row": 1, "server_id": 1, "event": 2}


def test_a_snapshot_and_changes_reach_a_topic(mysql: MySql, worker: Worker) -> None:
    mysql.sql("""
        CREATE TABLE shop.orders (id int PRIMARY KEY, item varchar(20), price decimal(6, 2));
        INSERT INTO shop.orders VALUES (1, 'tea', 2.50);
    """)
    topic = "main.shop.orders"
    worker.put("source", mysql.source("main") | {"decimal.handling.mode": "string"})
    worker.values(topic, 1)

    mysql.sql("""
        INSERT INTO shop.orders VALUES (2, 'káva', 3.10);
        UPDATE shop.orders SET price = NULL WHERE id = 2;
        DELETE FROM shop.orders WHERE id = 1;
    """)
    *events, tombstone = worker.values(topic, 5)

    tea = {"id": 1, "item": "tea", "price": "2.50"}
    coffee = {"id": 2, "item": "káva", "price": "3.10"}
    assert [(event["op"], event["before"], event["after"]) for event in events] == [
        ("r", None, tea),
        ("c", None, coffee),
        ("u", coffee, coffee | {"price": None}),
        ("d", tea, None),
    ]
    assert tombstone is None


@pytest.mark.parametrize("release", ["this", "earlier"])
def test_a_later_default_does_not_replace_a_null(mysql: MySql, worker: Worker, release: str) -> None:
    mysql.sql("CREATE TABLE shop.t (id int PRIMARY KEY, status varchar(9))")
    start(worker, source(mysql))
    stop(worker)

    # Earlier releases needed names in the log, and stored no tables.
    if release == "earlier":
        mysql.sql("SET GLOBAL binlog_row_metadata = FULL")
        position = offsets(worker)[0]
        position.pop("tables", None)
        store(worker, {"server": "main"}, position)

    mysql.sql("""
        INSERT INTO shop.t VALUES (1, NULL);
        ALTER TABLE shop.t ALTER status SET DEFAULT 'paid';
        INSERT INTO shop.t VALUES (2, NULL);
    """)
    resume(worker)

    # The converter writes the default of the schema for a null.
    assert rows(worker, 2) == [{"id": 1, "status": None}, {"id": 2, "status": "paid"}]
    worker.until_done("removes the old tables", lambda: sum("zstd" in offset for offset in offsets(worker)) == 1)


def test_each_row_has_the_table_that_the_server_had(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE other.early (id int PRIMARY KEY DEFAULT 1, size enum('s', 'm') DEFAULT 'm')")
    settings = {"tombstones.on.delete": "false", "value.converter.replace.null.with.default": "false"}
    start(worker, source(mysql) | WITH_SCHEMAS | settings)
    stop(worker)

    # The insert is read with what the statements declare, and the delete with the server's own
    # names, labels and key.
    _, *steps = TABLES.read_text(encoding="utf-8").splitlines()
    for step in steps:
        mysql.sql(f"""USE shop; {step}
            ; SET GLOBAL binlog_row_metadata = MINIMAL; INSERT IGNORE INTO t () VALUES ()
            ; SET GLOBAL binlog_row_metadata = FULL; DELETE FROM t""")
    mysql.sql("DROP DATABASE shop; DROP DATABASE other")
    resume(worker)

    worker.values(TOPIC, 2 * len(steps))
    records = worker.cluster.records(TOPIC)
    without_literal = set()
    for step, insert, delete in zip(steps, records[::2], records[1::2], strict=True):
        inserted = json.loads(insert["value"])
        deleted = json.loads(delete["value"])
        row = inserted["payload"]["after"]
        assert insert["key"] == delete["key"], step
        assert inserted["schema"] == deleted["schema"], step
        assert row == deleted["payload"]["before"], step

        for field in inserted["schema"]["fields"][1]["fields"]:
            if field["field"].startswith(("computed", "my_row_id")):
                without_literal.add(field.get("default"))
            else:
                assert field.get("default") == row[field["field"]], f"{field['field']} after {step}"

    # The current time stands as 1970.
    assert without_literal == {None, 0}


def test_a_table_that_was_altered_without_the_log_is_read_again(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (id int)")
    start(worker, source(mysql))
    mysql.sql("SET sql_log_bin = 0; ALTER TABLE shop.t ADD a int; SET sql_log_bin = 1; INSERT INTO shop.t VALUES (1, 2)")
    assert rows(worker, 1) == [{"id": 1, "a": 2}]

    stop(worker)
    mysql.sql("SET sql_log_bin = 0; ALTER TABLE shop.t DROP a; SET sql_log_bin = 1; INSERT INTO shop.t VALUES (3)")
    mysql.sql("ALTER TABLE shop.t RENAME COLUMN id TO later")
    resume(worker)
    assert "The columns that shop.t had" in failure(worker)


def test_a_temporary_table_does_not_change_the_table_that_it_hides(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (id int)")
    start(worker, source(mysql))
    mysql.sql("""
        SET binlog_format = STATEMENT;
        CREATE TEMPORARY TABLE shop.t (id int); ALTER TABLE shop.t RENAME COLUMN id TO wrong; DROP TABLE shop.t;
    """)
    mysql.sql("INSERT INTO shop.t VALUES (1)")
    assert rows(worker, 1) == [{"id": 1}]


def test_the_servers_own_sql_is_read_in_any_mode(mysql: MySql, worker: Worker) -> None:
    mysql.sql(r"CREATE TABLE shop.t (`a\b` enum('c\\d'))")
    start(worker, source(mysql) | {"database.initial.statements": "SET sql_mode = ANSI"})
    mysql.sql("""
        INSERT INTO shop.t VALUES (1);
        SET sql_mode = NO_BACKSLASH_ESCAPES; RENAME TABLE shop.t TO other.t; CREATE TABLE shop.t SELECT * FROM other.t;
    """)
    assert rows(worker, 2) == [{r"a\b": r"c\d"}] * 2


def test_a_label_that_the_catalog_cannot_show_needs_names_in_the_log(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (mood enum('😀'))")
    worker.put("source", source(mysql))
    assert "binlog_row_metadata = 'FULL'" in failure(worker)


@pytest.mark.parametrize("origin", ["catalog", "copy"])
def test_a_row_never_gets_a_question_mark_for_an_emoji(mysql: MySql, worker: Worker, origin: str) -> None:
    mysql.sql("CREATE TABLE shop.t (mood enum('calm', '😀'))")
    offset = log_end(mysql)
    if origin == "copy":
        mysql.sql("RENAME TABLE shop.t TO other.t; CREATE TABLE shop.t SELECT * FROM other.t")
    mysql.sql("INSERT INTO shop.t VALUES ('calm'); SET GLOBAL binlog_row_metadata = FULL; INSERT INTO shop.t VALUES ('😀')")
    start_at(worker, source(mysql), offset)
    assert rows(worker, 2) == [{"mood": "calm"}, {"mood": "😀"}]

    mysql.sql("SET GLOBAL binlog_row_metadata = MINIMAL; ALTER TABLE shop.t ADD asked set('why?') DEFAULT 'why?'")
    mysql.sql("INSERT INTO shop.t (mood) VALUES ('calm')")
    assert rows(worker, 3)[2] == {"mood": "calm", "asked": "why?"}

    mysql.sql("INSERT INTO shop.t (mood) VALUES ('😀')")
    assert "shop.t.mood whose question mark" in failure(worker)


def test_debezium_is_replaced_with_the_current_tables(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (id int PRIMARY KEY); INSERT INTO shop.t VALUES (1); INSERT INTO shop.t VALUES (2)")
    offset = debezium_offset(mysql)
    mysql.sql("INSERT INTO shop.t VALUES (3); CREATE INDEX harmless ON shop.t (id)")

    start_at(worker, source(mysql), offset)
    assert rows(worker, 2) == [{"id": 2}, {"id": 3}]


def test_debezium_is_replaced_before_a_schema_change_only_with_its_history(mysql: MySql, worker: Worker) -> None:
    history = []

    def change(ddl: str) -> None:
        mysql.sql(f"USE shop; {ddl}")
        record = {"source": {"server": "main"}, "position": log_end(mysql), "databaseName": "shop", "ddl": ddl}
        history.append(json.dumps(record) + "\n")

    change("CREATE TABLE t (id int PRIMARY KEY)")
    change("ALTER TABLE t ADD old int")
    mysql.sql("INSERT INTO shop.t VALUES (1, 1)")
    offset = debezium_offset(mysql)
    change("ALTER TABLE t RENAME COLUMN old TO new")
    mysql.sql("INSERT INTO shop.t VALUES (2, 2)")

    start_at(worker, source(mysql) | {"schema.history.internal.kafka.topic": "history"}, offset)
    assert "shop.t was altered after" in failure(worker)
    assert offsets(worker) == [offset]

    # After a crash, Debezium writes some statements again.
    worker.cluster.milena("topic", "create", "history", "--partitions", "1")
    worker.cluster.milena("produce", "history", stdin="".join(history + history[1:]))
    worker.call("POST", "/connectors/source/tasks/0/restart")
    worker.until("starts again", lambda: not worker.failures())
    assert rows(worker, 2) == [{"id": 1, "old": 1}, {"id": 2, "new": 2}]


def test_only_statements_on_captured_tables_stop_the_task(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (id int PRIMARY KEY)")
    start(worker, source(mysql))

    mysql.sql(r"""
        CREATE TABLE other.sums (n int COMMENT "either \"input\" or \"select\"");
        USE shop; SET binlog_format = STATEMENT;
        REPLACE INTO other.sums SELECT count(*) FROM t;
        UPDATE t RIGHT JOIN other.sums s ON TRUE SET s.n = 5;
        CREATE TABLE other.copy SELECT * FROM t;
    """)
    file = worker.cluster.lab.folder / "rows"
    file.write_text("1\n")
    load = f"SET GLOBAL local_infile = ON, SESSION binlog_format = STATEMENT; LOAD DATA LOCAL INFILE '{file}' INTO TABLE other.sums"
    run([*mysql.client(), "--local-infile"], load)

    mysql.sql("INSERT INTO shop.t VALUES (1)")
    assert rows(worker, 1) == [{"id": 1}]

    mysql.sql("SET binlog_format = STATEMENT; UPDATE other.sums, shop.t x SET x.id = 2")
    assert "a change of shop.t" in failure(worker)


def test_a_statement_that_reaches_a_captured_table_stops_the_task(mysql: MySql, worker: Worker) -> None:
    mysql.sql("""
        USE shop;
        CREATE TABLE t (id int); CREATE TABLE writer (id int); CREATE TABLE reader (id int);
        CREATE TABLE other.sums (n int); CREATE TABLE other.gone (id int);
        CREATE VIEW other.v AS SELECT * FROM t;
        CREATE PROCEDURE Put() INSERT INTO other.v VALUES (0);
        CREATE TRIGGER Writes AFTER INSERT ON writer FOR EACH ROW CALL put;
        CREATE TRIGGER counts AFTER INSERT ON reader FOR EACH ROW INSERT INTO other.sums SELECT count(*) FROM t;
        DELIMITER //
        CREATE FUNCTION f() RETURNS int DETERMINISTIC BEGIN SET @a = 'it''s'; DELETE FROM t; RETURN 1; END //
    """)
    only_t = source(mysql) | {"table.include.list": "shop.t"}
    as_root = only_t | {"database.user": "root", "database.password": ""}

    start(worker, as_root)
    mysql.sql("SET binlog_format = STATEMENT; INSERT INTO shop.reader SELECT count(*) FROM other.v")
    mysql.sql("INSERT INTO shop.t VALUES (1)")
    assert rows(worker, 1) == [{"id": 1}]

    trigger = "CREATE TRIGGER other.g AFTER INSERT ON other.gone FOR EACH ROW DELETE FROM shop.t"
    for config, statement, reason in [
        (as_root, "INSERT INTO shop.writer VALUES (1)", "reaches shop.t"),
        (only_t, "INSERT INTO shop.writer VALUES (1)", "privilege TRIGGER"),
        (only_t, "UPDATE other.v SET id = 2", "privilege SHOW VIEW"),
        (only_t, "INSERT INTO other.sums VALUES (shop.F())", "reaches shop.t"),
        (only_t, f"{trigger}; INSERT INTO other.gone VALUES (1); DROP TRIGGER other.g", "reaches the database shop"),
    ]:
        stop(worker)
        worker.until("forgets the failure", lambda: not worker.failures())
        worker.put("source", config)
        store(worker, {"server": "main"}, log_end(mysql))

        mysql.sql(f"SET binlog_format = STATEMENT; {statement}")
        resume(worker)
        assert reason in failure(worker), statement


def test_every_character_set_gives_the_text_of_a_query(mysql: MySql, worker: Worker) -> None:
    names = [line.split()[0] for line in mysql.sql("SHOW CHARACTER SET WHERE charset != 'binary'").splitlines()]
    codes = [*range(0x2700), *range(0x3000, 0x3100), *range(0x3100, 0xD800, 23), *range(0xE000, 0x110000, 997)]
    text = "".join(map(chr, codes))
    columns = ", ".join(f"{name} mediumtext CHARACTER SET {name}" for name in names)
    values = ", ".join(f"CONVERT(@text USING {name})" for name in names)
    mysql.sql(f"""
        CREATE TABLE shop.t ({columns});
        SET sql_mode = '', @text = _utf8mb4 x'{text.encode().hex()}';
        INSERT INTO shop.t VALUES ({values});
    """)

    start(worker, source(mysql) | {"tombstones.on.delete": "false"})
    mysql.sql("DELETE FROM shop.t")
    read, deleted = worker.values(TOPIC, 2)

    assert [name for name in names if deleted["before"][name] != read["after"][name]] == []
    assert deleted["before"]["gb18030"] == text
    assert "\N{WAVE DASH}" in deleted["before"]["sjis"]


def test_a_null_timestamp_stays_null_beside_a_default_of_the_current_time(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (seen timestamp NULL DEFAULT CURRENT_TIMESTAMP); INSERT INTO shop.t VALUES (NULL)")
    start(worker, source(mysql))
    mysql.sql("INSERT INTO shop.t VALUES (NULL)")

    assert [event["after"] for event in worker.values(TOPIC, 2)] == [{"seen": None}, {"seen": None}]


def test_a_new_key_arrives_although_inserts_and_deletes_are_skipped(mysql: MySql, worker: Worker) -> None:
    mysql.sql("CREATE TABLE shop.t (id int PRIMARY KEY)")
    start(worker, source(mysql) | {"skipped.operations": "c,d", "tombstones.on.delete": "false"})
    mysql.sql("USE shop; INSERT INTO t VALUES (1), (2); DELETE FROM t WHERE id = 1; UPDATE t SET id = 3")

    events = worker.values(TOPIC, 2)
    assert [(event["before"], event["after"]) for event in events] == [({"id": 2}, None), (None, {"id": 3})]
