"""A Postgres server on 127.0.0.1."""

import os
import shutil
import signal
from typing import Any

from . import programs
from .lab import Lab, Process, free_port, run

PASSWORD = "pass word"


class Postgres(Process):
    """`postgres` needs no password. Connectors log in as `cdc`, with SCRAM. `settings` are KEY=VALUE."""

    LOGIN_METHODS: tuple[tuple[str, str], ...] = (("postgres", "trust"), ("all", "scram-sha-256"))

    def __init__(self, lab: Lab, *settings: str) -> None:
        self.bin = programs.postgres()
        self.port = free_port()
        self.data = lab.folder / f"postgres-{self.port}"
        self.data.mkdir()

        options: dict[str, Any] = {"cwd": "/", "env": {"LC_ALL": "C"}}
        if os.getuid() == 0:
            # Postgres refuses to run as root.
            shutil.chown(self.data, "nobody")
            options["user"] = "nobody"

        run([self.bin / "initdb", "--no-sync", "--username=postgres", "--encoding=UTF8", self.data], **options)
        logins = [f"host all {user} 127.0.0.1/32 {method}\n" for user, method in self.LOGIN_METHODS]
        (self.data / "pg_hba.conf").write_text("".join(logins))

        network = ["listen_addresses=127.0.0.1", f"port={self.port}", "unix_socket_directories="]
        defaults = ["wal_level=logical", "fsync=off", "timezone=UTC", "password_encryption=scram-sha-256"]
        flags = [f"--{setting}" for setting in [*network, *defaults, *settings]]
        super().__init__(lab, self.data.name, [self.bin / "postgres", "-D", self.data, *flags], **options)
        self.sql(f"CREATE ROLE cdc LOGIN SUPERUSER PASSWORD '{PASSWORD}'")

    def is_ready(self) -> bool:
        return self.sql("SELECT 1", check=False) == "1"

    def kill(self, how: signal.Signals = signal.SIGQUIT) -> None:
        """SIGQUIT ends all processes of the server without a checkpoint, like a crash."""
        super().kill(how)

    def sql(self, text: str, check: bool = True, database: str = "postgres") -> str:
        """Runs statements. The result has a line for each row, and tabs between the columns."""
        address = f"postgresql://postgres@127.0.0.1:{self.port}/{database}?client_encoding=UTF8"
        output = ["--quiet", "--no-align", "--tuples-only", "--field-separator=\t"]
        return run([self.bin / "psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", *output, address], text, check).strip()

    def source(self, prefix: str, database: str = "postgres") -> dict[str, str]:
        """The smallest configuration of a source of changes."""
        return {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "database.hostname": "127.0.0.1",
            "database.port": str(self.port),
            "database.dbname": database,
            "database.user": "cdc",
            "database.password": PASSWORD,
            "plugin.name": "pgoutput",
            "slot.name": prefix,
            "topic.prefix": prefix,
        }

    def sink(self, topics: str, database: str = "postgres") -> dict[str, str]:
        """The configuration of a sink that applies change events to tables. The events need schemas."""
        return {
            "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
            "topics": topics,
            "connection.url": f"jdbc:postgresql://127.0.0.1:{self.port}/{database}",
            "connection.username": "cdc",
            "connection.password": PASSWORD,
            "insert.mode": "upsert",
            "primary.key.mode": "record_key",
            "delete.enabled": "true",
            "schema.evolution": "basic",
        }
