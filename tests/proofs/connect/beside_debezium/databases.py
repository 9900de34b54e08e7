"""One server for many seeds, each of which gets a database on it."""

from abc import ABC, abstractmethod

from harness.cluster import Cluster
from harness.debezium import history
from harness.mysql import PASSWORD, MySql
from harness.postgres import Postgres
from harness.waiting import until

from .mysql_script import SESSION, MySqlScript
from .postgres_script import PostgresScript
from .script import Script
from .values import ALPHABET


class Server(ABC):
    @abstractmethod
    def create(self, seed: int) -> Script:
        """Draws a script, and creates its empty database."""

    @abstractmethod
    def run(self, database: str, sql: str) -> None: ...

    @abstractmethod
    def source(self, database: str, reader: int) -> dict[str, str]:
        """The configuration of a connector. Each one of a database has its own number."""

    @abstractmethod
    def readers(self, database: str) -> int:
        """The number of connectors that read changes."""

    @abstractmethod
    def drop(self, database: str) -> None: ...


class PostgresServer(Server):
    def __init__(self, cluster: Cluster) -> None:
        self.postgres = Postgres(cluster.lab, "autovacuum=off")

    def create(self, seed: int) -> Script:
        script = PostgresScript(seed)
        self.postgres.sql(f"CREATE DATABASE {script.name} TEMPLATE template0 ENCODING {script.encoding}")
        return script

    def run(self, database: str, sql: str) -> None:
        self.postgres.sql(sql, database=database)

    def source(self, database: str, reader: int) -> dict[str, str]:
        return self.postgres.source("main", database) | {"slot.name": f"{database}_{reader}"}

    def readers(self, database: str) -> int:
        slots = "pg_stat_replication JOIN pg_replication_slots ON pid = active_pid"
        return int(self.postgres.sql(f"SELECT count(*) FROM {slots} WHERE database = '{database}' AND state <> 'startup'"))

    def drop(self, database: str) -> None:
        until("the slots are free", lambda: self.readers(database) == 0)
        self.postgres.sql(f"DROP DATABASE {database} WITH (FORCE)")


class MySqlServer(Server):
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.mysql = MySql(cluster.lab)

        names = self.mysql.sql("SELECT character_set_name FROM information_schema.character_sets ORDER BY 1").split()
        self.alphabets = {name: self._alphabet(name) for name in names if name != "binary"}

    def _alphabet(self, character_set: str) -> str:
        stored = f"CONVERT(_utf8mb4 x'{ALPHABET.encode().hex()}' USING {character_set})"
        returned = bytes.fromhex(self.mysql.sql(f"SELECT hex(CONVERT({stored} USING utf8mb4))")).decode()
        return "".join(character for character in ALPHABET if character in returned)

    def create(self, seed: int) -> Script:
        script = MySqlScript(seed, self.alphabets)
        self.mysql.sql(f"CREATE DATABASE {script.name}")
        # The user tells the connections of this seed from those that earlier seeds have left.
        self.mysql.add_user(script.name, PASSWORD)
        return script

    def run(self, database: str, sql: str) -> None:
        self.mysql.sql(f"USE {database}; {SESSION} {sql}")

    def source(self, database: str, reader: int) -> dict[str, str]:
        own = {"database.user": database, "database.include.list": database}
        return self.mysql.source("main", 100 + reader) | history(self.cluster, f"history-{database}-{reader}") | own

    def readers(self, database: str) -> int:
        condition = f"command LIKE 'Binlog Dump%' AND user = '{database}'"
        return int(self.mysql.sql(f"SELECT count(*) FROM performance_schema.processlist WHERE {condition}"))

    def drop(self, database: str) -> None:
        self.mysql.sql(f"DROP DATABASE {database}")
