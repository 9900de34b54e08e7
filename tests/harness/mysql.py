"""A MySQL server on 127.0.0.1."""

import os

from . import programs
from .lab import Lab, Process, free_port, run

SOURCE = "io.debezium.connector.mysql.MySqlConnector"
PASSWORD = "pass word"


class MySql(Process):
    """`root` needs no password, and `cdc` has PASSWORD and the rights that the manual names."""

    def __init__(self, lab: Lab, *flags: str) -> None:
        self.bin = programs.mysql()
        self.port = free_port()
        self.data = lab.folder / f"mysql-{self.port}"

        server = [f"{self.bin}/mysqld", "--no-defaults", f"--datadir={self.data}", "--innodb-redo-log-capacity=32M"]
        if os.getuid() == 0:
            server.append("--user=root")
        # A killed process loses nothing that it has written, so no sync is needed.
        server += ["--sync-binlog=0", "--innodb-flush-log-at-trx-commit=2", "--innodb-doublewrite=OFF"]
        run([*server, "--initialize-insecure"])

        network = ["--bind-address=127.0.0.1", f"--port={self.port}", f"--socket={self.data}.sock", "--mysqlx=OFF"]
        super().__init__(lab, self.data.name, [*server, *network, *flags])
        self.add_user("cdc", PASSWORD)

    def is_ready(self) -> bool:
        return self.sql("SELECT 1", check=False) == "1"

    def add_user(self, name: str, password: str, method: str = "caching_sha2_password") -> None:
        self.sql(f"""
            DROP USER IF EXISTS '{name}'@'%';
            CREATE USER '{name}'@'%' IDENTIFIED WITH {method} BY '{password}';
            GRANT SELECT, RELOAD, SHOW DATABASES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO '{name}'@'%';
        """)

    def client(self) -> list[str]:
        address = ["--host=127.0.0.1", f"--port={self.port}", "--user=root"]
        output = ["--batch", "--skip-column-names", "--unbuffered", "--default-character-set=utf8mb4"]
        return [f"{self.bin}/mysql", "--no-defaults", *address, *output]

    def sql(self, text: str, check: bool = True) -> str:
        """Runs statements. The result has a line for each row, and tabs between the columns."""
        return run(self.client(), text, check).strip()

    def source(self, prefix: str, server_id: int = 5100) -> dict[str, str]:
        """The smallest configuration of a source."""
        return {
            "connector.class": SOURCE,
            "database.hostname": "127.0.0.1",
            "database.port": str(self.port),
            "database.user": "cdc",
            "database.password": PASSWORD,
            "database.server.id": str(server_id),
            "topic.prefix": prefix,
        }

    def readers(self) -> int:
        """The number of connections that read the binary log."""
        return int(self.sql("SELECT count(*) FROM performance_schema.processlist WHERE command LIKE 'Binlog Dump%'"))
