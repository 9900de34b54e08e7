"""Milena replaces a running Debezium while a table is written to. No change may be missing or wrong."""

import argparse
import json
import signal
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, TopicPartition
from harness.cluster import Cluster
from harness.debezium import Debezium, group, history
from harness.lab import Lab
from harness.mysql import MySql
from harness.postgres import Postgres
from harness.waiting import until
from harness.worker import Worker

DATABASES = ["postgres", "mysql", "mysql-gtid"]
ROWS_IN_A_STATEMENT = 25
PAUSE_SECONDS = 0.5
# With small batches, most of Debezium's offsets lie within a transaction, and within a statement.
SMALL_BATCHES = {"max.batch.size": "7", "max.queue.size": "14", "poll.interval.ms": "10"}

# The operation, and the new row as JSON or the id of a deleted row.
Change = tuple[str, str]


class Shop:
    """A table, what has been written to it, and what its topic has."""

    def __init__(self, cluster: Cluster, name: str, server: Postgres | MySql) -> None:
        self.name = name
        self.server = server
        self.table = f"{name}.orders"
        self.config = server.source(name) | SMALL_BATCHES | {"table.include.list": self.table, "tombstones.on.delete": "false"}
        if isinstance(server, MySql):
            self.config |= history(cluster, f"{name}-history")

        server.sql(f"""
            CREATE SCHEMA {name};
            CREATE TABLE {self.table} (id int PRIMARY KEY, amount0 int);
            INSERT INTO {self.table} VALUES (0, 0);
        """)
        self.column = "amount0"
        self.next_id = 1
        self.written = [self._change("r", 0, 0)]
        # Positions in `written`.
        self.transaction_starts: list[int] = []
        self.arrived: list[Change] = []
        self.lock = threading.Lock()

        topic = f"{name}.{self.table}"
        cluster.milena("topic", "create", topic, "--partitions", "1")
        self.consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": name, "enable.auto.commit": False})
        self.consumer.assign([TopicPartition(topic, 0, 0)])
        cluster.lab.callback(self.consumer.close)

    def _change(self, operation: str, row: int, amount: int) -> Change:
        return operation, json.dumps({"id": row, self.column: amount})

    def write(self, inserts: int = 1) -> None:
        """One transaction."""
        with self.lock:
            self.transaction_starts.append(len(self.written))
            first = self.next_id
            statements = []
            for _ in range(inserts):
                rows = range(self.next_id, self.next_id + ROWS_IN_A_STATEMENT)
                self.next_id = rows.stop
                statements.append(f"INSERT INTO {self.table} VALUES {', '.join(f'({row}, {2 * row})' for row in rows)};")
                self.written += [self._change("c", row, 2 * row) for row in rows]

                # A change of the key gives two records, between which Debezium may end.
                for row in rows[2:]:
                    statements.append(f"UPDATE {self.table} SET id = -id WHERE id = {row};")
                    self.written += [("d", str(row)), self._change("c", -row, 2 * row)]

            statements.append(f"UPDATE {self.table} SET {self.column} = -1 WHERE id = {first};")
            statements.append(f"DELETE FROM {self.table} WHERE id = {first + 1};")
            self.written += [self._change("u", first, -1), ("d", str(first + 1))]
            self.server.sql(f"BEGIN; {' '.join(statements)} COMMIT;")

    def rename_column(self) -> None:
        with self.lock:
            name = f"amount{len(self.written)}"
            self.server.sql(f"ALTER TABLE {self.table} RENAME COLUMN {self.column} TO {name}")
            self.column = name

    def read(self) -> int:
        """Returns the number of different changes that have arrived."""
        for message in self.consumer.consume(100_000, 0.05):
            assert not message.error(), message.error()
            event = json.loads(message.value() or "")
            self.arrived.append((event["op"], json.dumps(event["after"] or event["before"]["id"])))
        return len(set(self.arrived))


def until_arrived(worker: Worker, shops: list[Shop], goal: Callable[[Shop], Change]) -> None:
    goals = [(shop, goal(shop)) for shop in shops]
    worker.until_done("delivers changes", lambda: all(shop.read() and change in shop.arrived for shop, change in goals))


def catch_up(worker: Worker, shops: list[Shop]) -> None:
    until_arrived(worker, shops, lambda shop: shop.written[-1])


def keep_writing(shops: list[Shop], done: threading.Event) -> None:
    while not done.wait(PAUSE_SECONDS):
        for shop in shops:
            shop.write()


def replace(cluster: Cluster, servers: dict[str, Postgres | MySql], how: signal.Signals, exactly_once: str) -> None:
    name = how.name.lower()
    settings = {**group(name), "exactly.once.source.support": exactly_once, "scheduled.rebalance.max.delay.ms": 0}
    shops = [Shop(cluster, f"{database.replace('-', '_')}_{name}", server) for database, server in servers.items()]

    debezium = Debezium(cluster, settings)
    for shop in shops:
        debezium.put(shop.name, shop.config)
    catch_up(debezium, shops)

    done = threading.Event()
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(keep_writing, shops, done)
        try:
            # Debezium reads the first new name of the column. It ends while it works on a large transaction.
            for shop in shops:
                shop.rename_column()
                shop.write()
            catch_up(debezium, shops)
            for shop in shops:
                shop.write(inserts=80)
            until_arrived(debezium, shops, lambda shop: shop.written[-5000])
            debezium.kill(how)

            # The rows after Debezium's offset now have a column that the table has no longer.
            for shop in shops:
                shop.write()
                shop.rename_column()
            until("Debezium leaves its group", lambda: "Empty" in cluster.milena("group", "describe", name))
            by_debezium = [shop.read() for shop in shops]

            milena = Worker(cluster, settings)
            catch_up(milena, shops)
        finally:
            done.set()
        writer.result()

    catch_up(milena, shops)
    for shop, count in zip(shops, by_debezium, strict=True):
        check(shop, count, exactly_once == "enabled")
    milena.kill()


def check(shop: Shop, by_debezium: int, is_exactly_once: bool) -> None:
    missing = sorted(set(shop.written) - set(shop.arrived))
    wrong = sorted(set(shop.arrived) - set(shop.written))
    assert not missing, f"{shop.name}: {len(missing)} changes are missing, such as {missing[:3]}"
    assert not wrong, f"{shop.name}: {len(wrong)} changes were never made, such as {wrong[:3]}"
    assert list(dict.fromkeys(shop.arrived)) == shop.written, f"{shop.name}: the changes are out of order"

    repeated = len(shop.arrived) - len(shop.written)
    print(f"{shop.name}: {len(shop.written)} changes, {by_debezium} by Debezium; none missing, {repeated} repeated")

    # On MySQL, the transaction at the offset is written again. On Postgres, only the `c` of a changed key may be.
    last_start = max(start for start in shop.transaction_starts if start < by_debezium)
    most = by_debezium - last_start if isinstance(shop.server, MySql) else 1
    assert not is_exactly_once or repeated <= most, f"{shop.name}: changes are repeated in spite of transactions"


def start(lab: Lab, database: str) -> Postgres | MySql:
    if database == "postgres":
        return Postgres(lab)
    gtids = ["--gtid-mode=ON", "--enforce-gtid-consistency=ON"] if database == "mysql-gtid" else []
    return MySql(lab, *gtids)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=DATABASES, action="append")
    databases = parser.parse_args().only or DATABASES

    with Lab() as lab:
        cluster = Cluster(lab)
        servers = {database: start(lab, database) for database in databases}
        replace(cluster, servers, signal.SIGTERM, exactly_once="disabled")
        replace(cluster, servers, signal.SIGKILL, exactly_once="enabled")


if __name__ == "__main__":
    main()
