"""The MySQL source against a real server."""

from harness.mysql import MySql
from harness.worker import Worker


def test_a_snapshot_and_changes_reach_a_topic(mysql: MySql, worker: Worker) -> None:
    mysql.sql("""
        CREATE DATABASE shop;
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
