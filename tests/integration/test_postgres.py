"""The Postgres source and sink against a real server."""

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
