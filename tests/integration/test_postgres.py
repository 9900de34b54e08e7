"""The Postgres source and sink against a real server."""

import json
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus

from harness.postgres import Postgres
from harness.worker import WITH_SCHEMAS, Worker


def test_a_snapshot_and_changes_reach_another_table(postgres: Postgres, worker: Worker) -> None:
    postgres.sql("""
        CREATE TABLE orders (id int PRIMARY KEY, item text);
        INSERT INTO orders VALUES (1, 'tea');
        CREATE DATABASE mirror;
    """)
    topic = "shop.public.orders"
    worker.put("source", postgres.source("shop") | WITH_SCHEMAS)
    worker.values(topic, 1)

    postgres.sql("""
        INSERT INTO orders VALUES (2, 'coffee');
        DELETE FROM orders WHERE id = 1;
        UPDATE orders SET item = 'káva' WHERE id = 2;
    """)
    events = [value and value["payload"] for value in worker.values(topic, 5)]
    assert [event and (event["op"], event["after"]) for event in events] == [
        ("r", {"id": 1, "item": "tea"}),
        ("c", {"id": 2, "item": "coffee"}),
        ("d", None),
        None,
        ("u", {"id": 2, "item": "káva"}),
    ]

    def mirrored() -> str:
        # The table is missing until the sink creates it.
        return postgres.sql("SELECT id, item FROM shop_public_orders", database="mirror", check=False)

    worker.put("sink", postgres.sink(topic, "mirror") | WITH_SCHEMAS)
    worker.until_done("applies the last change", lambda: "káva" in mirrored())
    assert mirrored() == "2\tkáva"


def test_rows_keep_their_key_if_the_table_changes_before_they_are_read(postgres: Postgres, worker: Worker) -> None:
    def create(table: str) -> str:
        return f"CREATE TABLE {table} (note int, id int PRIMARY KEY); ALTER TABLE {table} REPLICA IDENTITY FULL;"

    postgres.sql(create("dropped") + create("rekeyed"))
    worker.put("source", postgres.source("shop"))
    worker.until_done("streams", lambda: postgres.sql("SELECT pid FROM pg_stat_replication WHERE state = 'streaming'"))

    # Nothing of a transaction is read before its end.
    postgres.sql(f"""
        BEGIN;
        INSERT INTO dropped (id) VALUES (7);
        DROP TABLE dropped;

        INSERT INTO rekeyed (id) VALUES (7);
        ALTER TABLE rekeyed DROP note, DROP id, ADD other serial PRIMARY KEY;

        {create("renamed")}
        INSERT INTO renamed (id) VALUES (7);
        ALTER TABLE renamed RENAME id TO other;
        ALTER TABLE renamed ALTER note TYPE text, ALTER note SET DEFAULT '5';
        COMMIT;
    """)
    for table in ("dropped", "rekeyed", "renamed"):
        [event] = worker.values(f"shop.public.{table}", 1)
        [record] = worker.cluster.records(f"shop.public.{table}")
        assert json.loads(record["key"] or "null") == {"id": 7}, table
        assert event["after"] == {"note": None, "id": 7}, table


def test_a_row_has_its_key_if_it_is_sent_before_its_table_is_visible(postgres: Postgres, worker: Worker) -> None:
    worker.put("source", postgres.source("shop"))
    worker.until_done("streams", lambda: postgres.sql("SELECT pid FROM pg_stat_replication WHERE state = 'streaming'"))
    postgres.sql("ALTER SYSTEM SET synchronous_standby_names = 'absent'; SELECT pg_reload_conf()")
    worker.until_done("the setting is read", lambda: postgres.sql("SHOW synchronous_standby_names"))

    # The commit is sent at once. Other sessions see it when it no longer waits for the standby.
    transaction = """
        BEGIN;
        CREATE TABLE late (note int, id int PRIMARY KEY);
        ALTER TABLE late REPLICA IDENTITY FULL;
        INSERT INTO late (id) VALUES (7);
        COMMIT;
    """
    waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND now() > query_start + '2 s'"
    with ThreadPoolExecutor() as pool:
        commit = pool.submit(postgres.sql, transaction)
        worker.until_done("the commit waits", lambda: postgres.sql(f"SELECT pg_cancel_backend(pid) {waiting}"))
        commit.result()

    worker.values("shop.public.late", 1)
    [record] = worker.cluster.records("shop.public.late")
    assert json.loads(record["key"] or "null") == {"id": 7}


def test_a_later_default_does_not_replace_a_null(postgres: Postgres, worker: Worker) -> None:
    alterations = {
        "added": "ALTER status SET DEFAULT 'paid'",
        "required": "ALTER status TYPE text USING 'paid', ALTER status SET DEFAULT 'paid', ALTER status SET NOT NULL",
        "replaced": "DROP status, ADD status text DEFAULT 'paid'",
        "swapped": "DROP status; ALTER TABLE swapped RENAME size TO status",
    }
    columns = "(id int PRIMARY KEY, status text, size text DEFAULT 'm')"
    for table in [*alterations, "overtaken"]:
        postgres.sql(f"CREATE TABLE {table} {columns}")
    postgres.sql("CREATE EXTENSION dblink; CREATE PUBLICATION dbz_publication FOR ALL TABLES")
    postgres.sql("SELECT pg_create_logical_replication_slot('shop', 'pgoutput')")

    for table, alteration in alterations.items():
        postgres.sql(f"INSERT INTO {table} VALUES (1, NULL, NULL); ALTER TABLE {table} {alteration}")
    # This migration has a lower transaction id than the row of `overtaken`, and the same as that of `created`.
    postgres.sql(f"""
        BEGIN;
        CREATE TABLE created {columns};
        INSERT INTO created VALUES (1);
        SELECT dblink_exec('host=127.0.0.1 port={postgres.port} user=postgres', 'INSERT INTO overtaken VALUES (1)');
        ALTER TABLE created ALTER status SET DEFAULT 'paid';
        ALTER TABLE overtaken ALTER status SET DEFAULT 'paid';
        COMMIT;
        INSERT INTO added VALUES (2, NULL, NULL);
    """)

    worker.put("source", postgres.source("shop") | {"snapshot.mode": "never"})
    for table in [*alterations, "overtaken", "created"]:
        assert worker.values(f"shop.public.{table}", 1)[0]["after"]["status"] is None, table

    # As with Debezium, the converter writes a default that is known to be older than the row.
    worker.values("shop.public.added", 2)
    postgres.sql("INSERT INTO added VALUES (3, NULL, NULL)")
    first, _, last = worker.values("shop.public.added", 3)
    assert first["after"] == {"id": 1, "status": None, "size": "m"}
    assert last["after"] == {"id": 3, "status": "paid", "size": "m"}


def test_keys_of_debezium_and_its_driver_work_or_are_refused(postgres: Postgres, worker: Worker) -> None:
    postgres.sql("""
        CREATE SCHEMA maps;
        CREATE TABLE maps.spatial_ref_sys AS SELECT generate_series(1, 3) id;
    """)
    query = "SELECT * FROM spatial_ref_sys WHERE id = current_setting('shop.id')::int"
    config = postgres.source("shop") | {
        "table.ignore.builtin": "false",
        "database.currentSchema": "maps",
        "driver.options": "-c shop.id=2",
        "snapshot.select.statement.overrides": "maps.spatial_ref_sys",
        "snapshot.select.statement.overrides.maps.spatial_ref_sys": query,
        "guardrail.collections.max": "1",
    }

    for key, value in {"database.gssEncMode": "require", "guardrail.collections.limit.action": "fail"}.items():
        status, body = worker.call("PUT", "/connectors/source/config", config | {key: value})
        assert status == HTTPStatus.BAD_REQUEST
        assert key.removeprefix("database.") in body["message"]

    worker.put("source", config)
    [event] = worker.values("shop.maps.spatial_ref_sys", 1)
    assert event["after"] == {"id": 2}


def test_an_update_is_judged_by_the_values_of_its_fields(postgres: Postgres, worker: Worker) -> None:
    postgres.sql("""
        CREATE TABLE gauges (id numeric PRIMARY KEY, level float8);
        ALTER TABLE gauges REPLICA IDENTITY FULL;
        INSERT INTO gauges VALUES (1.0, 'NaN');
    """)
    topic = "shop.public.gauges"
    worker.put("source", postgres.source("shop") | {"skip.messages.without.change": "true"})
    worker.values(topic, 1)

    postgres.sql("""
        UPDATE gauges SET level = 'NaN';
        UPDATE gauges SET level = 0;
        UPDATE gauges SET level = '-0';
        UPDATE gauges SET level = 5, id = 1.00;
    """)
    events = worker.values(topic, 4)
    assert [event and event["op"] for event in events] == ["r", "u", "u", "u"]
    assert [str(event["after"]["level"]) for event in events] == ["NaN", "0.0", "-0.0", "5.0"]


def test_an_array_keeps_the_items_that_fit_its_field(postgres: Postgres, worker: Worker) -> None:
    postgres.sql("CREATE TABLE prices AS SELECT '{1,NaN}'::numeric(3)[] list, 'NaN'::numeric(3) single")
    worker.put("source", postgres.source("shop"))

    [event] = worker.values("shop.public.prices", 1)
    assert event["after"] == {"list": ["AQ==", None], "single": None}
